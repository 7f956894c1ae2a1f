package perkey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

// Command is what an operator runs in a key's directory. Its words can have {data}, {key}, {release} and {secret}, except after $.
type Command struct {
	Argv, Env             []string
	Stdin, Stdout, Stderr *os.File // if Stdin is a terminal, it becomes the command's controlling one
	// IsShell says that the command may wait for its operator. So other jobs for the key do not wait for it: they end it, or fail.
	IsShell bool
	// IsLive says that it runs beside the key's program, which keeps serving. Other jobs for the key then end it, and nothing is undone.
	IsLive      bool
	UsesRelease func(number int) // is called before the command starts, if the key has a release
	Started     func()           // is called after that; it must not block
}

func (c Command) streams() program.Streams {
	return program.Streams{Stdin: c.Stdin, Stdout: c.Stdout, Stderr: c.Stderr, Env: c.Env}
}

var errShell = api.NewProblem(api.CodeConflict, "an operator has a shell in the key; nothing was changed").
	WithNext("wait for its end, or end it and undo its writes with: stead keys restart KEY")

// Commands runs the commands of operators in the directories of keys.
type Commands struct {
	config   *Config
	roster   *roster
	holder   *holder
	runner   *runner
	requests *Requests
}

// Exec upgrades a key if that is due. It then stops the key's program, runs a command in its directory, and replicates the result. It returns
// the command's exit status. If the command is killed, for example because ctx ends or the slot moves, what it has written is undone.
// After a signal, the status is that of a shell: 128 and the signal's number. For a live command, see execLive.
func (c *Commands) Exec(ctx context.Context, key []byte, command Command) (status int, err error) {
	if !c.config.AllowExec {
		return 0, api.NewProblem(api.CodeForbidden, "node %s runs no commands", c.config.Node.ID()).WithNext("start the sidecars with --allow-exec")
	}
	command.Argv = releasecall.KeepShellVariables(command.Argv)
	if err := (program.Recipe{Command: command.Argv, Env: c.config.Env}).CheckKey(key); err != nil {
		return 0, err
	}
	if command.IsLive {
		return c.execLive(ctx, key, command)
	}
	c.upgradeIfDue(ctx, key)
	err = c.holder.exclusive(ctx, key, func(a *activation) (err error) {
		status, err = c.exec(ctx, a, command)
		return err
	})
	return status, err
}

// upgradeIfDue starts the key's program, which tries the releases that are due. It ignores errors: the command may be meant to mend them.
func (c *Commands) upgradeIfDue(ctx context.Context, key []byte) {
	slot, err := c.config.slotOf(key)
	if err != nil {
		return
	}
	settings, _ := c.config.Releases.Describe(slot, key)
	isDue := settings != nil && settings.Next > 0 && settings.Release > 0
	if !isDue {
		return
	}
	a, err := c.requests.joinReady(ctx, key, true)
	if err == nil {
		c.roster.leave(a, false)
	}
}

func (c *Commands) exec(ctx context.Context, a *activation, command Command) (status int, err error) {
	if command.IsShell {
		close(a.hasShell)
	}
	if err := c.runner.place(a, false); err != nil {
		return 0, err
	}
	recipe, err := c.runner.chooseRelease(a, command.Argv)
	if err != nil {
		return 0, err
	}
	defer a.release.End()
	if a.release.Release.Number > 0 {
		command.UsesRelease(a.release.Release.Number)
	}
	p, err := c.runner.programs.StartCommand(a.stopping, c.runner.spec(a, recipe), command.streams())
	a.files.program = p
	if err != nil {
		return 0, errors.Join(api.NewProblem(api.CodeInvalid, "%v", err), a.files.finish(true))
	}
	a.note(api.KeyLogStarted, "an operator runs %q on node %s", command.Argv[0], a.config.Node.ID()) // the other words may be secrets
	defer func() { noteExit(a, status, err) }()
	command.Started()
	select {
	case <-p.Ended():
		exit, _ := errors.AsType[process.ExitError](p.Exit())
		if cause := p.Cause(); cause != nil {
			a.files.fail(cause, true)
			break
		}
		status = exit.ExitCode()
		if status < 0 {
			a.files.fail(p.Exit(), true)
			return 128 + int(syscall.WaitStatus(exit).Signal()), problemOf(a.files.finish(true))
		}
	case <-a.stopping.Done():
		cause := *cmp.Or(a.stopReason.Load(), new("the node stops"))
		if ctx.Err() != nil {
			cause = reasonOf(ctx)
		}
		a.files.fail(fmt.Errorf("the command was killed: %v", cause), true)
	}
	if err := a.files.dir.FollowOutside(p.Outside); err != nil {
		a.files.fail(err, true)
	}
	if err := a.files.finish(true); errors.As(err, new(*localdirs.Refusal)) {
		return 0, problemOf(fmt.Errorf("all writes of the command are undone, because %w", err))
	} else if err != nil {
		return 0, problemOf(err)
	}
	c.roster.forgive(a.key)
	return status, nil
}

// reasonOf says why the context of an operator's command has ended.
func reasonOf(ctx context.Context) string {
	if err := context.Cause(ctx); !errors.Is(err, context.Canceled) {
		return err.Error()
	}
	return "the operator has gone"
}

// noteExit says how an operator's command has ended.
func noteExit(a *activation, status int, err error) {
	if err != nil {
		a.note(api.KeyLogStopped, "the operator's command has failed: %v", err)
		return
	}
	a.note(api.KeyLogStopped, "the operator's command has ended with status %d", status)
}

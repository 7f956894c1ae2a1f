package perkey

import (
	"context"
	"errors"
	"io"
	"os/exec"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/process"
)

// Command is what an operator runs in a key's directory. Its words can have {data}, {key}, {release} and {secret}.
type Command struct {
	Argv           []string
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	UsesRelease    func(number int) // is called before the command starts, if the key has a release
}

// Exec upgrades a key if that is due. It then stops the key's program, runs a command in its directory, and replicates the result. It returns
// the command's exit status. If the command is killed, for example because ctx ends or the slot moves, what it has written is undone.
func (k *Keeper) Exec(ctx context.Context, key []byte, command Command) (status int, err error) {
	if !k.config.AllowExec {
		return 0, api.NewProblem(api.CodeForbidden, "node %s runs no commands", k.config.Node.ID()).WithNext("start the sidecars with --allow-exec")
	}
	if err := (recipe{command: command.Argv, env: k.config.Env}).checkKey(key); err != nil {
		return 0, err
	}
	if slot, err := k.slotOf(key); err == nil {
		if settings, _ := k.config.Releases.Describe(slot, key); settings != nil && settings.Next > 0 && settings.Release > 0 {
			_ = k.Start(ctx, key) // the command may be meant to mend what fails
		}
	}
	err = k.exclusive(ctx, key, func(a *activation) (err error) {
		status, err = a.exec(command)
		return err
	})
	return status, err
}

func (a *activation) exec(command Command) (status int, err error) {
	if err := a.place(false); err != nil {
		return 0, err
	}
	if err := a.chooseRelease(command.Argv); err != nil {
		return 0, err
	}
	defer a.run.End()
	if a.run.Release.Number > 0 {
		command.UsesRelease(a.run.Release.Number)
	}
	err = a.launch(0, func(child *exec.Cmd) {
		child.Dir, child.Stdin, child.Stdout, child.Stderr = a.pathsOf(&program{}).data, command.Stdin, command.Stdout, command.Stderr
	})
	if err != nil {
		return 0, errors.Join(api.NewProblem(api.CodeInvalid, "%v", err), a.finish(true))
	}
	select {
	case <-a.program.Ended():
		if exit, isExit := errors.AsType[process.ExitError](a.program.Exit()); isExit {
			status = exit.ExitCode()
		}
		if status < 0 {
			a.fail(a.program.Exit(), true)
		}
	case <-a.stopping.Done():
		a.fail(errors.New("the command was killed, because the key's slot moves, the node stops, or the operator has gone"), true)
	}
	if err := a.finish(true); err != nil {
		return 0, problemOf(err)
	}
	a.forget()
	return status, nil
}

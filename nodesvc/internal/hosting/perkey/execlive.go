package perkey

import (
	"cmp"
	"context"
	"errors"
	"syscall"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

// execLive wakes a key, and runs a command as a part of its program. Like a request, it keeps the key awake, and ends with a cut.
func (c *Commands) execLive(ctx context.Context, key []byte, command Command) (status int, err error) {
	a, err := c.requests.joinReady(ctx, key, false)
	if err != nil {
		return 0, err
	}
	defer c.roster.leave(a, false)
	a.files.guests.Add(1)
	defer a.files.guests.Add(-1)
	guest, err := startGuest(ctx, a.run, command)
	if err != nil {
		return 0, err
	}
	a.note(api.KeyLogStarted, "an operator runs %q beside the program", command.Argv[0]) // the other words may be secrets
	defer func() { noteExit(a, status, err) }()
	command.Started()
	var killedFor string
	select {
	case <-guest.Ended():
	case <-ctx.Done():
		killedFor = reasonOf(ctx)
	case <-a.stopping.Done():
		killedFor = *cmp.Or(a.stopReason.Load(), new("the program stops"))
	}
	guest.Kill()
	if err := settleGuest(a); err != nil {
		return 0, err
	}
	exit, _ := errors.AsType[process.ExitError](guest.Err())
	switch {
	case exit.ExitCode() >= 0:
		return exit.ExitCode(), nil
	case killedFor != "":
		return 0, api.NewProblem(api.CodeConflict, "the command was killed, because %s; what it has written is kept", killedFor)
	default:
		return 128 + int(syscall.WaitStatus(exit).Signal()), nil
	}
}

func startGuest(ctx context.Context, r *run, command Command) (*process.Guest, error) {
	recipe, err := guestRecipe(r, command.Argv)
	if err != nil {
		return nil, err
	}
	if r.release.Release.Number > 0 {
		command.UsesRelease(r.release.Release.Number)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.stopping, cancel)()
	guest, err := r.program.StartBeside(ctx, recipe, command.streams())
	if errors.Is(err, process.ErrMayHaveRun) {
		return nil, api.NewProblem(api.CodeOutcomeUnknown, "%v", err)
	}
	if err != nil {
		return nil, api.NewProblem(api.CodeInvalid, "%v", err)
	}
	return guest, nil
}

// guestRecipe returns that of the program, with another command.
func guestRecipe(r *run, argv []string) (recipe program.Recipe, err error) {
	recipe = r.recipe
	recipe.Command = argv
	if recipe.Secret == "" && recipe.Mentions(releases.SecretPart) {
		r.files.betweenCuts(func() { recipe.Secret, err = r.release.Secret() }) // a cut reads the settings
	}
	return recipe, err
}

// settleGuest returns nil once the replicas have what a guest has written, and have confirmed what it has read. No error asks for another
// attempt, because the command has run.
func settleGuest(a *activation) error {
	isReplicated, err := a.files.confirm(false)
	if err == nil && !isReplicated {
		err = a.config.Node.Read(a.held, a.key, a.files.dir.Check)
	}
	switch {
	case err == nil:
		return nil
	case errors.As(err, new(*localdirs.Refusal)):
		return api.NewProblem(api.CodeStateUnusable, "the key's program was killed, and the last writes are undone, because %v", err)
	default:
		return api.NewProblem(api.CodeOutcomeUnknown, "the last writes of the command may be lost: %v", err)
	}
}

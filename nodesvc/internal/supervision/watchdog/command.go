package watchdog

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/sticky"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

// Command runs the command of the service. The command may be stopped and started again; any other end of it is final.
type Command struct {
	launch Launch
	logger *slog.Logger

	failure *sticky.Error // why the command has ended by itself, or could not be started again

	current *process.Process // Start and Stop are never called at the same time
}

// Launch says how a command is started.
type Launch struct {
	Argv           []string
	Environment    []string  // besides that of the sidecar
	Stdout, Stderr io.Writer // nil: those of the sidecar
}

// NewCommand returns a Command that has not started.
func NewCommand(launch Launch, logger *slog.Logger) *Command {
	return &Command{launch: launch, logger: logger, failure: sticky.New()}
}

func (l Launch) child() *exec.Cmd {
	child := exec.Command(l.Argv[0], l.Argv[1:]...)
	child.Stdout, child.Stderr = cmp.Or[io.Writer](l.Stdout, os.Stdout), cmp.Or[io.Writer](l.Stderr, os.Stderr)
	child.Env = slices.Concat([]string{process.Unbuffered}, os.Environ(), l.Environment)
	return child
}

// Start starts the command, for the first time or after Stop.
func (c *Command) Start() error {
	started, err := process.Start(c.launch.child())
	if err != nil {
		c.failure.Set(err)
		return err
	}
	c.current = started
	c.logger.Info("started the command", "command", c.launch.Argv[0], "pid", started.PID())
	go func() {
		if <-started.Ended(); !started.WasTerminated() {
			c.failure.Set(started.Exit())
		}
	}()
	return nil
}

// Ended returns a channel that is closed when the command has ended for good.
func (c *Command) Ended() <-chan struct{} { return c.failure.Failed() }

// Exit returns why the command has ended for good, or nil.
func (c *Command) Exit() error { return c.failure.Err() }

// Terminate asks the command to end, see process.Process.Terminate. That does not count as an end for good.
func (c *Command) Terminate(ctx context.Context, grace time.Duration) {
	c.current.Terminate(ctx, grace)
}

// Stop ends the command, see process.Process.Stop. That does not count as an end for good.
func (c *Command) Stop(ctx context.Context, grace time.Duration) { c.current.Stop(ctx, grace) }

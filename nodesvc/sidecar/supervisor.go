package sidecar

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

// supervisor runs the command of the service. The command may be stopped and started again; any other end of it is final.
type supervisor struct {
	launch func() *exec.Cmd
	logger *slog.Logger
	name   string

	failure *sticky.Error // why the command has ended by itself, or could not be started again

	current *process.Process // start and stop are never called at the same time
}

// newSupervisor returns a supervisor that has not started its command.
func newSupervisor(config Config, environment []string, logger *slog.Logger) *supervisor {
	return &supervisor{
		launch: func() *exec.Cmd {
			child := exec.Command(config.Command[0], config.Command[1:]...)
			child.Stdout, child.Stderr = cmp.Or[io.Writer](config.Stdout, os.Stdout), cmp.Or[io.Writer](config.Stderr, os.Stderr)
			child.Env = slices.Concat([]string{process.Unbuffered}, os.Environ(), environment)
			return child
		},
		logger: logger, name: config.Command[0], failure: sticky.New(),
	}
}

// start starts the command, for the first time or after stop.
func (s *supervisor) start() error {
	started, err := process.Start(s.launch())
	if err != nil {
		s.failure.Set(err)
		return err
	}
	s.current = started
	s.logger.Info("started the command", "command", s.name, "pid", started.PID())
	go func() {
		if <-started.Ended(); !started.WasTerminated() {
			s.failure.Set(started.Exit())
		}
	}()
	return nil
}

// hasEnded reports whether the command has ended for good.
func (s *supervisor) hasEnded() bool { return s.failure.Err() != nil }

// exit returns why the command has ended for good. It must have ended.
func (s *supervisor) exit() error { return s.failure.Err() }

// stop ends the command, see process.Process.Stop. That does not count as an end for good.
func (s *supervisor) stop(ctx context.Context, grace time.Duration) { s.current.Stop(ctx, grace) }

package sidecar

import (
	"context"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/keyfiles"
	"github.com/stead-io/stead/nodesvc/internal/supervision/watchdog"
)

// endDelay is how long the end of a command may stay unnoticed after its port was closed.
const endDelay = 200 * time.Millisecond

// service is the one service that has all keys. It owns the service's command, and the watch on its failures.
type service struct {
	env     *environment
	command *watchdog.Command // nil: the service runs by itself
	ended   <-chan struct{}   // closed when the command has ended for good; nil without one
	watch   *watchdog.FailureWatch
	onEnd   func() // is called after each end of the service's process
	// files is told of each stop of that process. It is nil without --files.
	files *keyfiles.Keeper
}

func newService(env *environment) *service { return &service{env: env, onEnd: func() {}} }

// start starts the command, if there is one, and has the requests to the service tracked.
func (s *service) start(node *node.Node, variables []string) error {
	if config := s.env.config; len(config.Command) > 0 {
		launch := watchdog.Launch{Argv: config.Command, Environment: variables, Stdout: config.Stdout, Stderr: config.Stderr}
		s.command = watchdog.NewCommand(launch, s.env.logger)
		s.ended = s.command.Ended()
		if err := s.command.Start(); err != nil {
			return err
		}
	}
	s.watch = watchdog.WatchFailures(node, s.env.checker, s.command, s.env.stopping)
	s.env.forwarder.Tracker = s.watch.Tracker()
	return nil
}

// run starts the health checks. The forwarder, which they use, is complete.
func (s *service) run(ctx context.Context) {
	s.env.running.Go(func() { s.watch.Run(ctx) })
	s.env.running.Go(func() { s.env.checker.Run(ctx) })
}

func (s *service) failures() failures { return failures{commandEnded: s.ended, awaitExit: s.awaitExit} }

func (s *service) awaitExit() error {
	s.env.checker.SetProblem(s.command.Exit())
	s.onEnd()
	s.watch.Wait() // the next nodes learn of the suspects before they get the slots
	return s.command.Exit()
}

// hasEnded reports whether the command has ended for good.
func (s *service) hasEnded() bool { return s.command != nil && s.command.Exit() != nil }

// endsNow is hasEnded for a request that the command has not accepted: it may have ended just before.
func (s *service) endsNow() bool {
	if s.command == nil {
		return false
	}
	select {
	case <-s.ended:
	case <-time.After(endDelay):
	}
	return s.hasEnded()
}

func (s *service) stop(ctx context.Context) {
	if s.command != nil {
		s.terminate(ctx)
		s.kill(ctx)
	}
}

// terminate gives the command its stop signal, and its time.
func (s *service) terminate(ctx context.Context) {
	if s.files != nil {
		s.files.BeforeSignal(ctx)
	}
	s.command.Terminate(ctx, s.env.config.StopTimeout)
}

// kill ends what terminate has left.
func (s *service) kill(ctx context.Context) {
	if s.files != nil {
		s.files.BeforeSignal(ctx)
		defer s.files.AfterEnd()
	}
	s.command.Stop(ctx, 0)
}

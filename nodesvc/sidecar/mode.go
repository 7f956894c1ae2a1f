package sidecar

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/forward"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
	"github.com/stead-io/stead/nodesvc/internal/supervision/watchdog"
)

// A mode is what a sidecar does with the state of its service. A sidecar has one mode for its whole life. It calls the methods in the
// order in which they stand here.
type mode interface {
	// attachment returns what the node needs of the mode.
	attachment() attachment
	// start is called when the node is open, and has locked the data directory. It starts the service, and returns the handler for the
	// sidecar's port. If it fails, only close is called after it.
	start(node *node.Node) (http.Handler, error)
	// run starts the goroutines of the mode. They end with ctx, and count in environment.running.
	run(ctx context.Context)
	failures() failures
	meters() meters

	// abandon ends everything that waits for replicas. It is called at any step of a stop, if the stop has run out of time.
	abandon()
	// beforeLeave and afterLeave are called before and after the node leaves the ring. The sidecar's port is open.
	beforeLeave(ctx context.Context)
	afterLeave(ctx context.Context)
	// afterRequests is called when the sidecar's port is closed. began is when the stop began.
	afterRequests(ctx context.Context, began time.Time) error
	// stopService is called when all goroutines have ended. The node is still open.
	stopService(ctx context.Context)
	// close is called last. If the node has failed to close, it may still use the state, which then stays open.
	close(isNodeClosed bool) error
}

// openMode chooses the mode, and opens the state that its node needs from the start. The Config is valid.
func openMode(env *environment) (mode, error) {
	switch config := env.config; {
	case config.PerKey != nil:
		return openPerKeyMode(env)
	case config.SQLite != "":
		return openSQLiteMode(env)
	case config.MemoryState:
		return openMemoryMode(env)
	case config.Hooks:
		return openHooksMode(env)
	case config.movesWhenIdle():
		return newRoomsMode(env), nil
	default:
		return newPlainMode(env), nil
	}
}

// environment has what a sidecar shares with its mode.
type environment struct {
	config    Config
	logger    *slog.Logger
	forwarder *forward.Forwarder // has the connections to the service
	tunnels   *forward.Tunnels
	checker   *watchdog.Checker

	running  sync.WaitGroup
	stopping chan struct{} // closed by Close
	failure  *sticky.Error // of the sidecar
}

func newEnvironment(config Config) *environment {
	env := &environment{
		config: config, logger: cmp.Or(config.Logger, slog.New(slog.DiscardHandler)), forwarder: forward.New(config.Upstream),
		stopping: make(chan struct{}), failure: sticky.New(),
	}
	env.tunnels = &forward.Tunnels{Forwarder: env.forwarder, Idle: config.TunnelIdle, Running: &env.running}
	checks := watchdog.Checks{Path: config.HealthPath, Interval: config.HealthInterval, Failures: config.HealthFailures}
	env.checker = watchdog.NewChecker(env.forwarder, checks, env.logger)
	return env
}

// failures are the events of a mode that make the sidecar fail. A nil channel stands for an event that cannot happen.
type failures struct {
	storeFailed <-chan struct{}
	storeErr    func() error

	commandEnded <-chan struct{}
	awaitExit    func() error // returns why the command has ended, as soon as the sidecar may fail
}

// noReplicas has the steps of a stop for a mode that replicates nothing.
type noReplicas struct{}

func (noReplicas) abandon()                    {}
func (noReplicas) beforeLeave(context.Context) {}
func (noReplicas) afterLeave(context.Context)  {}
func (noReplicas) close(bool) error            { return nil }

package program

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/nodesvc/internal/hosting/backlog"
	"github.com/stead-io/stead/nodesvc/internal/hosting/network"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/outside"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

// EndDelay is the usual time between the end of a program and the end of its connections, in either order.
const EndDelay = 100 * time.Millisecond

// Program is a process that runs in a key's directory.
type Program struct {
	*process.Process        // nil until Owner.Launched
	Token            string // is a part of its variable STEAD_SIDECAR, and the node of its Target
	Target           upstream.Target
	Started          time.Time // zero until Owner.Launched
	Resolver         process.Resolver
	Outside          *outside.Files // what it writes outside of its image's volumes; nil: it has no volumes

	launcher *launcher
	run      string // its directory below runDir
	port     int    // 0: it listens on its socket, or not at all
	backlog  *backlog.Queue
	network  *network.Network // nil: it is in the machine's
	image    *image           // nil: it has the machine's files
	output   *output          // nil: it goes to an operator
}

// HasDied reports whether the program has ended unasked, and not with status 0.
func (p *Program) HasDied() bool {
	return p.HasEnded() && !p.WasTerminated() && !errors.Is(p.Exit(), process.ErrEndedWell)
}

// WasTerminated reports whether the program was told to end, and was not killed at a limit while it did.
func (p *Program) WasTerminated() bool { return p.Process.WasTerminated() && p.Cause() == nil }

// AwaitEnd returns when the program has ended, or after a time.
func (p *Program) AwaitEnd(limit time.Duration) {
	select {
	case <-p.Ended():
	case <-time.After(limit):
	}
}

// Dial connects to the program when its listener has room, unless check returns an error by then. It calls dial, unless the port is in the
// program's own network.
func (p *Program) Dial(ctx context.Context, address string, check func() error, dial func() (net.Conn, error)) (net.Conn, error) {
	return p.backlog.Dial(ctx, func() (net.Conn, error) {
		if err := check(); err != nil {
			return nil, err
		}
		if p.hasOwnPort() {
			return p.network.Dial(ctx, address)
		}
		return dial()
	})
}

// PreferNewest is called when a request has timed out. See backlog.Queue.PreferNewest.
func (p *Program) PreferNewest() { p.backlog.PreferNewest() }

// End kills what is left of the program, returns when that has ended, and frees all that the program had.
func (p *Program) End() {
	p.Halt()
	p.Discard()
}

// Discard throws away what the program has written outside of the key's directory.
func (p *Program) Discard() { p.launcher.host.Discard(p.run, p.launcher.Key) }

// Halt is End without Discard, for a caller that has yet to copy some of those files.
func (p *Program) Halt() {
	l := p.launcher
	p.Kill()
	if !p.IsGone() {
		l.host.config.Logger.Warn("a key's program was killed and has not ended; the key waits for it. Check whether a disk or a network file system hangs",
			"key", string(l.Key), "pid", p.PID())
		l.Owner.AwaitStuck(p)
	}
	if p.output != nil {
		p.output.close()
		l.Recorder.WatchCPU(nil)
	}
	l.release(p)
}

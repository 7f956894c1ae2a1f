package dataplane

import (
	"context"
	"errors"
	"os"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/ports"
)

// errNoRing keeps a proxy that could not route requests from replacing one that can.
var errNoRing = errors.New("cannot replace the running proxy: there is no ring, neither from the control plane nor on disk")

// Predecessor is the proxy of another process, which this one replaces.
type Predecessor struct {
	// ID of the predecessor. This proxy uses it, too.
	ID api.ProxyID
	// Clients and Admin are its listening sockets. Open closes the files.
	Clients, Admin *os.File
	// HTTPS and TCP are its sockets for Config.HTTPSListen and Config.TCP, or nil.
	HTTPS, TCP *os.File
}

// ListenerFiles returns copies of the listening sockets for a process that replaces this one, and stops writing the
// rings and routes to disk. FinishRestart or AbortRestart must follow.
func (p *Proxy) ListenerFiles() (clients, admin *os.File, err error) {
	if clients, err = ports.File(p.ports.Clients); err != nil {
		return nil, nil, err
	}
	if admin, err = ports.File(p.ports.Admin); err != nil {
		_ = clients.Close()
		return nil, nil, err
	}
	p.services.releaseDisk()
	return clients, admin, nil
}

// HTTPSListenerFile returns a copy of the socket for Config.HTTPSListen, or nil if there is none.
func (p *Proxy) HTTPSListenerFile() (*os.File, error) { return ports.File(p.ports.HTTPS) }

// TCPListenerFile returns a copy of the socket for Config.TCP, or nil if there is none.
func (p *Proxy) TCPListenerFile() (*os.File, error) { return ports.File(p.ports.TCP) }

// AbortRestart continues as before ListenerFiles, because the other process could not start.
func (p *Proxy) AbortRestart() { p.services.reclaimDisk() }

// FinishRestart is called when the other process serves the copied sockets. This proxy stops its beats, which the other
// one now sends with the same id. Close then accepts no more connections, and waits for those that it has. Its
// tunnels still end when their slots move.
func (p *Proxy) FinishRestart() {
	p.replaced.Store(true)
	p.floating.leave()
	p.stopTasks()
	for _, s := range p.services.all() {
		s.stopReports()
	}
}

// closeAfterRestart drains a proxy that was replaced. It closes the admin port at once, because the other process
// serves it, too.
func (p *Proxy) closeAfterRestart(ctx context.Context) error {
	stop := context.AfterFunc(ctx, p.abort)
	defer stop()
	defer p.endBeforeDeadline(ctx)()
	var closing sync.WaitGroup
	closing.Go(func() { p.admin.Close(ctx) })
	defer closing.Wait()
	return p.server.DrainShared(ctx)
}

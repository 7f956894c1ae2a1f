//go:build linux && (amd64 || arm64)

package poller

import (
	"errors"
	"fmt"
	"net"
	"runtime"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// coresPerLoop is how many cores share a loop. One can read for it while another writes, and more loops would mean smaller batches.
const coresPerLoop = 2

var errTurnedOff = errors.New("it is turned off")

// Poller spreads connections over its loops.
type Poller struct {
	loops  []*loop
	next   atomic.Uint32
	noRing error // why some or all loops make single calls
}

// New starts a poller. If the kernel refuses io_uring, the poller works without it; see Way.
func New(useIOUring bool) (*Poller, error) {
	p := new(Poller)
	if !useIOUring {
		p.noRing = errTurnedOff
	}
	for range (runtime.GOMAXPROCS(0) + coresPerLoop - 1) / coresPerLoop {
		l, err := newLoop()
		if err != nil {
			p.Close()
			return nil, err
		}
		if p.noRing == nil {
			p.noRing = l.openRings()
		}
		l.start()
		p.loops = append(p.loops, l)
	}
	return p, nil
}

// Way says how connections are read and written.
func (p *Poller) Way() string {
	if p.noRing != nil {
		return fmt.Sprintf("single calls, without io_uring: %v", p.noRing)
	}
	return "batches, with io_uring"
}

// add serves a socket that does not block. If that fails, it closes the descriptor.
func (p *Poller) add(fd int, local, remote net.Addr) (*Conn, error) {
	c := &Conn{fd: int32(fd), local: local, remote: remote, loop: p.loops[p.next.Add(1)%uint32(len(p.loops))]}
	c.in.changed.L, c.out.changed.L = &c.in.mu, &c.out.mu
	if err := c.loop.add(c); err != nil {
		_ = unix.Close(fd)
		return nil, err
	}
	return c, nil
}

// Close closes the connections that are left, and ends the loops.
func (p *Poller) Close() {
	for _, l := range p.loops {
		l.close()
	}
}

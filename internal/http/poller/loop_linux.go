//go:build linux && (amd64 || arm64)

package poller

import (
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Events of epoll. All are edge-triggered.
const (
	// eventsFinal are those after which a short read does not prove that the socket is empty: an end, an error or urgent data follows.
	eventsFinal = unix.EPOLLRDHUP | unix.EPOLLHUP | unix.EPOLLERR | unix.EPOLLPRI
	eventsIn    = unix.EPOLLIN | eventsFinal
	eventsOut   = unix.EPOLLOUT | unix.EPOLLHUP | unix.EPOLLERR
)

// loop tells connections what epoll reports, and reads for them. Its goroutine waits in Go's poller, so it occupies no thread.
//
// Locks are taken in this order: writeQueue.flushing, loop.mu, the connections' in.mu, their out.mu.
type loop struct {
	epoll   int
	file    *os.File // owns epoll
	running sync.WaitGroup
	writes  writeQueue

	mu      sync.Mutex
	conns   map[int32]*Conn // by descriptor. An event of an earlier socket with that number only causes an empty read
	closed  bool
	reads   batch
	events  [batchMax]unix.EpollEvent
	readers []*side // of the batch in progress
}

func newLoop() (*loop, error) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("cannot create an epoll instance: %w", err)
	}
	_ = unix.SetNonblock(epoll, true) // so that Go's own poller waits for it
	return &loop{epoll: epoll, file: os.NewFile(uintptr(epoll), "epoll"), conns: make(map[int32]*Conn)}, nil
}

// openRings makes the loop use io_uring. It must be called before start.
func (l *loop) openRings() error {
	reads, err := newRing()
	if err != nil {
		return err
	}
	writes, err := newRing()
	if err != nil {
		reads.close()
		return err
	}
	l.reads.ring, l.writes.batch.ring = reads, writes
	return nil
}

func (l *loop) start() {
	raw, _ := l.file.SyscallConn() // the file is open
	l.running.Go(func() {
		_ = raw.Read(func(uintptr) bool { // it fails when the file is closed
			l.poll()
			return false
		})
	})
}

func (l *loop) add(c *Conn) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return net.ErrClosed
	}
	if err := l.watch(c, unix.EPOLL_CTL_ADD, eventsIn); err != nil {
		return err
	}
	l.conns[c.fd] = c
	return nil
}

// watch sets the events that epoll reports of a connection. That must be open, and so the loop is, too.
func (l *loop) watch(c *Conn, operation int, events uint32) error {
	event := unix.EpollEvent{Events: events | unix.EPOLLET, Fd: c.fd}
	return os.NewSyscallError("epoll_ctl", unix.EpollCtl(l.epoll, operation, int(c.fd), &event))
}

// remove forgets a connection before its descriptor is closed, which removes the socket from epoll.
func (l *loop) remove(c *Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.conns, c.fd)
}

// poll handles all events that have occurred before the call.
func (l *loop) poll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for !l.closed {
		count, _, errno := syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(l.epoll), uintptr(unsafe.Pointer(&l.events)), batchMax, 0, 0, 0)
		if errno != 0 {
			panic(os.NewSyscallError("epoll_pwait", errno)) // it does not wait, so only a wrong descriptor can make it fail
		}
		for _, event := range l.events[:count] {
			if c := l.conns[event.Fd]; c != nil {
				l.handle(c, event.Events)
			}
		}
		l.readBatch()
		if count < batchMax {
			return
		}
	}
}

// handle passes events on. If a goroutine waits to read, the connection joins the batch, and stays locked until readBatch.
func (l *loop) handle(c *Conn, events uint32) {
	if events&eventsOut != 0 {
		c.out.mu.Lock()
		c.out.isReady = true
		c.out.notify()
		c.out.mu.Unlock()
	}
	if events&eventsIn == 0 {
		return
	}
	in := &c.in
	if slices.Contains(l.readers, in) { // one of the two events is that of an earlier socket
		l.readBatch()
	}
	in.mu.Lock()
	in.isReady = true
	in.isFinal = in.isFinal || events&eventsFinal != 0
	if in.isOffered {
		l.reads.add(opReceive, c.fd, in.readTarget())
		l.readers = append(l.readers, in)
		return
	}
	in.notify()
	in.mu.Unlock()
}

func (l *loop) readBatch() {
	if len(l.readers) == 0 {
		return
	}
	for i, result := range l.reads.run() {
		in := l.readers[i]
		in.finishRead(result)
		if in.isDone {
			in.notify()
		}
		in.mu.Unlock()
	}
	clear(l.readers)
	l.readers = l.readers[:0]
}

func (l *loop) close() {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return
	}
	l.closed = true
	left := slices.Collect(maps.Values(l.conns))
	l.mu.Unlock()
	for _, c := range left {
		_ = c.Close()
	}
	_ = l.file.Close()
	l.running.Wait()
	if l.reads.ring != nil {
		l.reads.ring.close()
		l.writes.batch.ring.close()
	}
}

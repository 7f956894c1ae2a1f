//go:build linux && (amd64 || arm64)

package socket

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
)

// Limits of pipes.
const (
	// pipeSize is the preferred capacity in bytes, pipeSizeMin the smallest useful one. Users who have many pipes get
	// small ones from the kernel.
	pipeSize    = 256 << 10
	pipeSizeMin = 64 << 10
	// pipesIdleMax is how many unused pipes are kept.
	pipesIdleMax = 32
)

// Constants of splice(2) and fcntl(2) that package syscall does not have.
const (
	spliceMove     = 0x1
	spliceNonblock = 0x2
	setPipeSize    = 1031
)

// ErrSpliceUnsupported means that the kernel cannot move data between sockets. No data was moved.
var ErrSpliceUnsupported = errors.New("the kernel does not splice sockets")

// PipePool is a pool of pipes, through which the kernel moves data from socket to socket without copying it.
type PipePool struct {
	// Bytes counts the bytes that were moved.
	Bytes atomic.Uint64

	mu     sync.Mutex
	idle   []*Pipe
	closed bool // also if the kernel does not splice sockets
}

// NewPipePool returns an empty pool.
func NewPipePool() *PipePool { return new(PipePool) }

// Get returns a pipe, or nil if none is available. The caller must Put it back.
func (p *PipePool) Get() *Pipe {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil
	}
	if last := len(p.idle) - 1; last >= 0 {
		pipe := p.idle[last]
		p.idle = p.idle[:last]
		return pipe
	}
	pipe, err := newPipe(p)
	if err != nil {
		return nil
	}
	return pipe
}

// Put returns a pipe to the pool. If the pipe still has data, Put closes it.
func (p *PipePool) Put(pipe *Pipe) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if pipe.held > 0 || p.closed || len(p.idle) == pipesIdleMax {
		pipe.close()
		return
	}
	p.idle = append(p.idle, pipe)
}

// Close closes the unused pipes. The others are closed when they are returned.
func (p *PipePool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, pipe := range p.idle {
		pipe.close()
	}
	p.idle = nil
}

// Pipe buffers data between two sockets. It must be used by one goroutine at a time.
type Pipe struct {
	pool    *PipePool
	out, in int // file descriptors of its ends
	held    int // bytes in the pipe

	// Argument and result of Fill and Drain.
	left int // bytes to move at most
	err  error

	fill, drain func(fd uintptr) bool // created once, because method values allocate
}

func newPipe(pool *PipePool) (*Pipe, error) {
	var ends [2]int
	if err := syscall.Pipe2(ends[:], syscall.O_CLOEXEC|syscall.O_NONBLOCK); err != nil {
		return nil, fmt.Errorf("cannot create a pipe: %w", os.NewSyscallError("pipe2", err))
	}
	p := &Pipe{pool: pool, out: ends[0], in: ends[1]}
	p.fill, p.drain = p.tryFill, p.tryDrain
	if p.grow() < pipeSizeMin {
		p.close()
		return nil, errors.New("cannot create a pipe: its capacity is too small")
	}
	return p, nil
}

// grow requests the preferred capacity and returns the actual one.
func (p *Pipe) grow() int {
	for _, want := range []uintptr{pipeSize, pipeSizeMin} {
		if got, _, errno := syscall.Syscall(syscall.SYS_FCNTL, uintptr(p.in), setPipeSize, want); errno == 0 {
			return int(got)
		}
	}
	return 0
}

func (p *Pipe) close() {
	_ = syscall.Close(p.out)
	_ = syscall.Close(p.in)
}

// Held returns how many bytes are in the pipe.
func (p *Pipe) Held() int { return p.held }

// Fill waits for data on a socket and moves at most limit bytes into the pipe, which must be empty. The errors are
// those of net.Conn, and ErrSpliceUnsupported.
func (p *Pipe) Fill(from Socket, limit int64) (int, error) {
	p.left, p.err = int(min(limit, pipeSize)), nil
	raw, err := from.SyscallConn()
	if err == nil {
		err = raw.Read(p.fill)
	}
	return p.held, cmp.Or(err, p.err)
}

func (p *Pipe) tryFill(fd uintptr) bool {
	n, errno := splice(int(fd), p.in, p.left)
	switch {
	case errno == syscall.EAGAIN:
		return false
	case errno == syscall.EINVAL, errno == syscall.ENOSYS, errno == syscall.EPERM:
		p.err = ErrSpliceUnsupported
		p.pool.Close()
	case errno != 0:
		p.err = &net.OpError{Op: "read", Net: "tcp", Err: errno}
	case n == 0:
		p.err = io.EOF
	}
	p.held = n
	return true
}

// Drain moves at most limit bytes from the pipe to a socket. The errors are those of net.Conn.
func (p *Pipe) Drain(to Socket, limit int) error {
	p.left, p.err = min(limit, p.held), nil
	raw, err := to.SyscallConn()
	if err == nil {
		err = raw.Write(p.drain)
	}
	return cmp.Or(err, p.err)
}

func (p *Pipe) tryDrain(fd uintptr) bool {
	for p.left > 0 {
		n, errno := splice(p.out, int(fd), p.left)
		if errno == syscall.EAGAIN {
			return false
		}
		if errno != 0 {
			p.err = &net.OpError{Op: "write", Net: "tcp", Err: errno}
			return true
		}
		p.left -= n
		p.held -= n
		p.pool.Bytes.Add(uint64(n))
	}
	return true
}

// splice moves at most limit bytes. Because it never blocks, the call need not be announced to Go's scheduler.
func splice(from, to, limit int) (int, syscall.Errno) {
	for {
		n, _, errno := syscall.RawSyscall6(syscall.SYS_SPLICE, uintptr(from), 0, uintptr(to), 0, uintptr(limit), spliceMove|spliceNonblock)
		switch errno {
		case syscall.EINTR:
		case 0:
			return int(n), 0
		default:
			return 0, errno
		}
	}
}

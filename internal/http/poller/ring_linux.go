//go:build linux && (amd64 || arm64)

package poller

import (
	"os"
	"sync/atomic"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// batchMax is how many operations one system call performs at most. It bounds how long others wait for the connections of a batch, and
// the time between the check of an idle connection and its request. It must be a power of two.
const batchMax = 64

// Constants of linux/io_uring.h.
const (
	opSend    = 26
	opReceive = 27

	setupSubmitAll    = 1 << 7 // from Linux 5.18 on, so older kernels refuse the ring
	enterGetEvents    = 1
	offsetSubmissions = 0x10000000
)

// callFlags make an operation fail if it would have to wait, and keep it from raising SIGPIPE.
const callFlags = unix.MSG_DONTWAIT | unix.MSG_NOSIGNAL

// result is that of a system call: a count of bytes, or a negative error number.
type result int32

func (r result) errno() syscall.Errno { return syscall.Errno(max(0, -r)) }

// call performs one operation without a ring. Because it never blocks, it need not be announced to Go's scheduler.
func call(op uint8, fd int32, p []byte, flags uintptr) result {
	number := uintptr(unix.SYS_RECVFROM)
	if op == opSend {
		number = unix.SYS_SENDTO
	}
	n, _, errno := syscall.RawSyscall6(number, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)), flags|callFlags, 0, 0)
	if errno != 0 {
		return -result(errno)
	}
	return result(n) // the kernel moves less than 2 GiB at once
}

// ring performs several reads or writes in one system call, by io_uring(7). Go's libraries for that are built around operations that stay
// in the kernel; here none does. One goroutine may use a ring at a time.
type ring struct {
	fd      int
	mapped  [2][]byte
	waiting []ringOperation
	results [batchMax]result

	submissions                  *[batchMax]submission
	completions                  *[2 * batchMax]completion
	submittedTail                *uint32
	completedHead, completedTail *uint32
}

type ringOperation struct {
	op   uint8
	fd   int32
	data []byte // on the heap, so it does not move
}

// submission is struct io_uring_sqe.
type submission struct {
	op            uint8
	_             [3]byte
	fd            int32
	_, address    uint64
	length, flags uint32
	index         uint64
	_             [3]uint64
}

// completion is struct io_uring_cqe.
type completion struct {
	index  uint64
	result result
	_      uint32
}

// parameters is struct io_uring_params.
type parameters struct {
	_, _, flags uint32
	_           [7]uint32
	submissions struct {
		_, tail, _, _, _, _, order uint32 // offsets
		_                          [3]uint32
	}
	completions struct {
		head, tail, _, _, _, entries uint32 // offsets
		_                            [4]uint32
	}
}

func newRing() (*ring, error) {
	p := parameters{flags: setupSubmitAll}
	fd, _, errno := unix.Syscall(unix.SYS_IO_URING_SETUP, batchMax, uintptr(unsafe.Pointer(&p)), 0)
	if errno != 0 {
		return nil, os.NewSyscallError("io_uring_setup", errno)
	}
	r := &ring{fd: int(fd)}
	const readWrite = unix.PROT_READ | unix.PROT_WRITE
	var err error
	r.mapped[0], err = unix.Mmap(r.fd, 0, int(p.submissions.order)+4*batchMax, readWrite, unix.MAP_SHARED)
	if err == nil {
		r.mapped[1], err = unix.Mmap(r.fd, offsetSubmissions, int(unsafe.Sizeof(*r.submissions)), readWrite, unix.MAP_SHARED)
	}
	if err != nil {
		r.close()
		return nil, os.NewSyscallError("mmap", err)
	}
	at := func(offset uint32) unsafe.Pointer { return unsafe.Pointer(&r.mapped[0][offset]) }
	r.submissions, r.completions = (*[batchMax]submission)(unsafe.Pointer(&r.mapped[1][0])), (*[2 * batchMax]completion)(at(p.completions.entries))
	r.submittedTail, r.completedHead, r.completedTail = (*uint32)(at(p.submissions.tail)), (*uint32)(at(p.completions.head)), (*uint32)(at(p.completions.tail))
	order := (*[batchMax]uint32)(at(p.submissions.order))
	for i := range order {
		order[i] = uint32(i)
	}
	return r, nil
}

// add adds an operation to the next run, which has at most batchMax.
func (r *ring) add(op uint8, fd int32, data []byte) {
	r.waiting = append(r.waiting, ringOperation{op, fd, data})
}

// run performs each operation that was added exactly once. The results are in the same order, and valid until the next run.
func (r *ring) run() []result {
	taken := 0
	if len(r.waiting) > 1 {
		taken = r.submit()
		r.collect(taken)
	}
	for i := taken; i < len(r.waiting); i++ {
		o := &r.waiting[i]
		r.results[i] = call(o.op, o.fd, o.data, 0)
	}
	results := r.results[:len(r.waiting)]
	clear(r.waiting)
	r.waiting = r.waiting[:0]
	return results
}

// submit returns how many operations the kernel has taken, and takes the others back. The kernel takes fewer if it lacks memory, or if
// io_uring has been forbidden meanwhile.
func (r *ring) submit() int {
	tail := *r.submittedTail
	for i, o := range r.waiting {
		r.submissions[(tail+uint32(i))%batchMax] = submission{
			op: o.op, fd: o.fd, address: uint64(uintptr(unsafe.Pointer(unsafe.SliceData(o.data)))), length: uint32(min(len(o.data), 1<<30)),
			flags: callFlags, index: uint64(i),
		}
	}
	atomic.StoreUint32(r.submittedTail, tail+uint32(len(r.waiting)))
	taken, _, errno := syscall.RawSyscall6(unix.SYS_IO_URING_ENTER, uintptr(r.fd), uintptr(len(r.waiting)), 0, 0, 0, 0)
	if errno != 0 {
		taken = 0
	}
	atomic.StoreUint32(r.submittedTail, tail+uint32(taken))
	return int(taken)
}

// collect stores the results of count operations. With callFlags, all have ended when submit returns; but the kernel does not promise that.
func (r *ring) collect(count int) {
	head := *r.completedHead
	for atomic.LoadUint32(r.completedTail)-head < uint32(count) {
		_, _, _ = unix.Syscall6(unix.SYS_IO_URING_ENTER, uintptr(r.fd), 0, uintptr(count), enterGetEvents, 0, 0)
	}
	for i := range uint32(count) {
		done := &r.completions[(head+i)%uint32(len(r.completions))]
		r.results[done.index] = done.result
	}
	atomic.StoreUint32(r.completedHead, head+uint32(count))
}

func (r *ring) close() {
	for _, mapped := range r.mapped {
		_ = unix.Munmap(mapped) // it fails for nil
	}
	_ = unix.Close(r.fd)
}

//go:build linux && (amd64 || arm64)

package poller

import (
	"os"
	"sync/atomic"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Constants of linux/io_uring.h.
const (
	opSend    = 26
	opReceive = 27

	setupSubmitAll    = 1 << 7 // from Linux 5.18 on, so older kernels refuse the ring
	enterGetEvents    = 1
	offsetSubmissions = 0x10000000
)

// ring performs several reads or writes in one system call, by io_uring(7). Go's libraries for that are built around operations that stay
// in the kernel; here none does. One goroutine may use a ring at a time.
type ring struct {
	fd     int
	mapped [2][]byte

	submissions                  *[batchMax]submission
	completions                  *[2 * batchMax]completion
	submittedTail                *uint32
	completedHead, completedTail *uint32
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

// run performs the first operations, stores their results, and returns how many these are. They are fewer than all if the kernel lacks memory,
// or has forbidden io_uring meanwhile.
func (r *ring) run(calls []socketCall, results []result) int {
	taken := r.submit(calls)
	r.collect(results[:taken])
	return taken
}

// submit returns how many operations the kernel has taken, and takes the others back.
func (r *ring) submit(calls []socketCall) int {
	tail := *r.submittedTail
	for i, o := range calls {
		r.submissions[(tail+uint32(i))%batchMax] = submission{
			op: o.op, fd: o.fd, address: uint64(uintptr(unsafe.Pointer(unsafe.SliceData(o.data)))), length: uint32(min(len(o.data), 1<<30)),
			flags: callFlags, index: uint64(i),
		}
	}
	atomic.StoreUint32(r.submittedTail, tail+uint32(len(calls)))
	taken, _, errno := syscall.RawSyscall6(unix.SYS_IO_URING_ENTER, uintptr(r.fd), uintptr(len(calls)), 0, 0, 0, 0)
	if errno != 0 {
		taken = 0
	}
	atomic.StoreUint32(r.submittedTail, tail+uint32(taken))
	return int(taken)
}

// collect stores the results. With callFlags, all operations have ended when submit returns; but the kernel does not promise that.
func (r *ring) collect(results []result) {
	head, count := *r.completedHead, len(results)
	for atomic.LoadUint32(r.completedTail)-head < uint32(count) {
		_, _, _ = unix.Syscall6(unix.SYS_IO_URING_ENTER, uintptr(r.fd), 0, uintptr(count), enterGetEvents, 0, 0)
	}
	for i := range uint32(count) {
		done := &r.completions[(head+i)%uint32(len(r.completions))]
		results[done.index] = done.result
	}
	atomic.StoreUint32(r.completedHead, head+uint32(count))
}

func (r *ring) close() {
	for _, mapped := range r.mapped {
		_ = unix.Munmap(mapped) // it fails for nil
	}
	_ = unix.Close(r.fd)
}

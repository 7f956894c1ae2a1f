//go:build linux && (amd64 || arm64)

package poller

import (
	"math/rand/v2"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// batchMax is how many operations one system call performs at most. It bounds how long others wait for the connections of a batch, and
// the time between the check of an idle connection and its request. It must be a power of two.
const batchMax = 64

// callFlags make an operation fail if it would have to wait, and keep it from raising SIGPIPE.
const callFlags = unix.MSG_DONTWAIT | unix.MSG_NOSIGNAL

// result is that of a system call: a count of bytes, or a negative error number.
type result int32

func (r result) errno() syscall.Errno { return syscall.Errno(max(0, -r)) }

// call performs one operation without a ring. Because it never blocks, it need not be announced to Go's scheduler.
func call(op uint8, fd int32, p []byte, flags uintptr) result {
	sometimesWakeMonitor()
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

// sometimesWakeMonitor announces a system call to Go's scheduler, once in 256 times. Its monitor thread sleeps while the process is idle, and
// only such a call or a timer wakes it. Without the monitor, a connection that never waits would keep a core from all other goroutines.
func sometimesWakeMonitor() {
	if rand.N(256) == 0 {
		_, _, _ = syscall.Syscall(unix.SYS_GETPID, 0, 0, 0)
	}
}

// batch collects reads or writes, and performs them together. Even without a ring that is cheaper than one at a time, because the kernel's code
// stays in the processor's cache. One goroutine may use a batch at a time.
type batch struct {
	ring    *ring // nil: a system call for each
	calls   []socketCall
	results [batchMax]result
}

type socketCall struct {
	op   uint8
	fd   int32
	data []byte // on the heap, so it does not move
}

// add adds an operation to the next run, which has at most batchMax.
func (b *batch) add(op uint8, fd int32, data []byte) {
	b.calls = append(b.calls, socketCall{op, fd, data})
}

// run performs each operation that was added exactly once. The results are in the same order, and valid until the next run.
func (b *batch) run() []result {
	results, done := b.results[:len(b.calls)], 0
	if b.ring != nil && len(b.calls) > 1 {
		done = b.ring.run(b.calls, results)
	}
	for i, c := range b.calls[done:] {
		results[done+i] = call(c.op, c.fd, c.data, 0)
	}
	clear(b.calls)
	b.calls = b.calls[:0]
	return results
}

//go:build linux && (amd64 || arm64)

package keydir

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"sync"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Linux counts only the calls that read or write. So a test that counts all of them runs again in a child, whose thread it traces. The
// child asks with two calls that nothing else makes.
const (
	tracedVariable = "STEAD_TEST_IS_TRACED"
	callForCount   = unix.SYS_GETPPID
	callForEnd     = unix.SYS_GETSID
)

// runtimeCalls depend on the scheduler and the garbage collector.
var runtimeCalls = []uint64{
	unix.SYS_FUTEX, unix.SYS_SCHED_YIELD, unix.SYS_NANOSLEEP, unix.SYS_MMAP, unix.SYS_MUNMAP, unix.SYS_MADVISE, unix.SYS_MPROTECT, unix.SYS_BRK,
	unix.SYS_RT_SIGRETURN, unix.SYS_RT_SIGPROCMASK, unix.SYS_TGKILL, unix.SYS_GETPID, unix.SYS_CLOCK_GETTIME, unix.SYS_EPOLL_PWAIT,
}

// effort is the system calls of a thread, and the bytes that they have read and written.
type effort struct{ calls, bytes int }

// traced runs a test, whose function effortOf returns what some work has cost the test's own goroutine.
func traced(t *testing.T, test func(effortOf func(work func()) effort)) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if os.Getenv(tracedVariable) == "" {
		traceChild(t)
		return
	}
	begin := sync.OnceFunc(func() { // no sooner, because a traced call is slow
		_, err := fmt.Fprintln(os.NewFile(3, "thread"), unix.Gettid())
		_, readErr := fmt.Scanln(new(int))
		check(t, err, readErr)
	})
	defer func() { _, _ = unix.Getsid(0) }()
	soFar := func() (e effort) {
		var read, written int
		unix.Getppid()
		_, err := fmt.Scanln(&e.calls)
		counts, readErr := os.ReadFile("/proc/thread-self/io")
		_, scanErr := fmt.Sscanf(string(counts), "rchar: %d\nwchar: %d", &read, &written)
		check(t, err, readErr, scanErr)
		return effort{e.calls, read + written}
	}
	test(func(work func()) effort {
		begin()
		before := soFar()
		work()
		after := soFar()
		return effort{after.calls - before.calls, after.bytes - before.bytes}
	})
}

func traceChild(t *testing.T) {
	var output bytes.Buffer
	var thread int
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	counts, err := child.StdinPipe()
	from, to, pipeErr := os.Pipe()
	check(t, err, pipeErr)
	defer from.Close()
	child.Env, child.ExtraFiles, child.Stdout, child.Stderr = append(os.Environ(), tracedVariable+"=1"), []*os.File{to}, &output, &output
	check(t, child.Start(), to.Close())
	if _, err := fmt.Fscanln(from, &thread); err != nil {
		t.Fatal(child.Wait(), output.String())
	}
	if _, _, errno := unix.Syscall6(unix.SYS_PTRACE, unix.PTRACE_SEIZE, uintptr(thread), 0, unix.PTRACE_O_TRACESYSGOOD, 0, 0); errno != 0 {
		_, _ = child.Process.Kill(), child.Wait()
		t.Skip("a process cannot trace its child here:", errno)
	}
	check(t, unix.PtraceInterrupt(thread))
	followThread(thread, func(calls int) { _, _ = fmt.Fprintln(counts, calls) })
	err = child.Wait()
	t.Log(output.String())
	check(t, err)
}

// followThread counts the calls of a thread until it ends or says so. It tells the count at first, and whenever the thread asks.
func followThread(thread int, tell func(calls int)) {
	for calls, isFirst := 0, true; ; isFirst = false {
		var status unix.WaitStatus
		_, err := unix.Wait4(thread, &status, unix.WALL, nil)
		for err == unix.EINTR {
			_, err = unix.Wait4(thread, &status, unix.WALL, nil)
		}
		if err != nil || !status.Stopped() {
			return
		}
		var info struct { // the beginning of struct ptrace_syscall_info
			op     uint8
			_      [23]byte
			number uint64
		}
		_, _, _ = unix.Syscall6(unix.SYS_PTRACE, unix.PTRACE_GET_SYSCALL_INFO, uintptr(thread), unsafe.Sizeof(info), uintptr(unsafe.Pointer(&info)), 0, 0)
		switch isEntry := info.op == unix.PTRACE_SYSCALL_INFO_ENTRY; {
		case isFirst || isEntry && info.number == callForCount:
			tell(calls)
		case isEntry && info.number == callForEnd:
			_ = unix.PtraceDetach(thread)
			return
		case isEntry && !slices.Contains(runtimeCalls, info.number):
			calls++
		}
		signal := status.StopSignal()
		if signal&^0x80 == unix.SIGTRAP { // the tracer's own
			signal = 0
		}
		_ = unix.PtraceSyscall(thread, int(signal)) // after an error, the thread has ended
	}
}

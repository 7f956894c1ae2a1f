package reaper

import (
	"os"
	"runtime"
	"strconv"
	"syscall"
	"unsafe"
)

// Landlock checks bind, but listen gives a socket without a port one on all addresses. So the kernel passes each listen of a confined
// program to its reaper, which looks at the socket and then makes the call itself: no other thread can exchange the socket in between.

// AnyPort lets a confined program listen on each port that it can bind.
const AnyPort = -1

// Numbers of Linux, which package syscall lacks.
const (
	callPidfdOpen, callPidfdGetfd = 434, 438
	pidfdThread                   = syscall.O_EXCL
	setFilter, newListener        = 1, 1 << 3
	waitKillable                  = 1 << 5 // a signal does not interrupt a call that the reaper has begun
	continueCall                  = 1
	returnNotify, returnAllow     = 0x7fc00000, 0x7fff0000
	receiveCall, answerCall       = 0xc0502100, 0xc0182101
)

// callNumbers returns those of seccomp, listen and connect. Programs are confined only on amd64 and arm64.
func callNumbers() (seccomp uintptr, listen, connect uint32) {
	if runtime.GOARCH == "arm64" {
		return 277, 201, 203
	}
	return 317, 50, 42
}

// call is a struct seccomp_notif, and answer a struct seccomp_notif_resp.
type (
	call struct {
		id            uint64
		thread, flags uint32
		number, _     uint32
		_             uint64
		arguments     [6]uint64
	}
	answer struct {
		id, value uint64
		errno     int32
		flags     uint32
	}
)

// guardPorts lets this thread's children listen on no other TCP port than the first, and explains why they cannot connect to others than
// the rest. It does not guard listen where the reaper may not look at descriptors, as under the default filter of Docker, or with Yama's
// scopes 2 and 3.
func guardPorts(ports []string) {
	port, _ := strconv.Atoi(ports[0])
	if port == AnyPort {
		return
	}
	runtime.LockOSThread() // so that no other thread of the reaper descends from this one, and gets its filter
	seccompCall, listenCall, connectCall := callNumbers()
	scope, _ := os.ReadFile("/proc/sys/kernel/yama/ptrace_scope") // the kernel may have no Yama
	if string(scope) >= "2" || onSocket(uint32(syscall.Getpid()), Descriptor, func(int) error { return nil }) != nil {
		listenCall = connectCall
	}
	code := []syscall.SockFilter{
		{Code: syscall.BPF_LD | syscall.BPF_W | syscall.BPF_ABS},
		{Code: syscall.BPF_JMP | syscall.BPF_JEQ | syscall.BPF_K, K: connectCall, Jt: 1},
		{Code: syscall.BPF_JMP | syscall.BPF_JEQ | syscall.BPF_K, K: listenCall, Jf: 1},
		{Code: syscall.BPF_RET | syscall.BPF_K, K: returnNotify},
		{Code: syscall.BPF_RET | syscall.BPF_K, K: returnAllow},
	}
	program := syscall.SockFprog{Len: uint16(len(code)), Filter: &code[0]}
	_, _, _ = syscall.RawSyscall6(syscall.SYS_PRCTL, noNewPrivileges, 1, 0, 0, 0, 0) // otherwise the next call fails
	calls, _, errno := syscall.RawSyscall(seccompCall, setFilter, newListener|waitKillable, uintptr(unsafe.Pointer(&program)))
	if errno == 0 {
		go answerCalls(calls, port, &refusals{quiet: ports[1:]})
	}
}

func answerCalls(calls uintptr, port int, refused *refusals) {
	_, _, connectCall := callNumbers()
	for {
		var c call
		if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, calls, receiveCall, uintptr(unsafe.Pointer(&c))); errno == syscall.EINTR || errno == syscall.ENOENT {
			continue
		} else if errno != 0 {
			_ = syscall.Close(int(calls)) // the program's calls fail from now on, and do not wait
			return
		}
		reply := answer{id: c.id}
		if c.number == connectCall {
			refused.explain(c)
			reply.flags = continueCall
		} else {
			err := onSocket(c.thread, int(int32(c.arguments[0])), func(socket int) error { return listen(socket, int(int32(c.arguments[1])), port) })
			errno, _ := err.(syscall.Errno)
			reply.errno = -int32(errno)
		}
		_, _, _ = syscall.Syscall(syscall.SYS_IOCTL, calls, answerCall, uintptr(unsafe.Pointer(&reply))) // it may have ended
	}
}

// onSocket calls use with a copy of a thread's descriptor.
func onSocket(thread uint32, descriptor int, use func(socket int) error) error {
	owner, _, errno := syscall.RawSyscall(callPidfdOpen, uintptr(thread), pidfdThread, 0)
	if errno != 0 {
		return errno
	}
	defer syscall.Close(int(owner))
	socket, _, errno := syscall.RawSyscall(callPidfdGetfd, owner, uintptr(descriptor), 0)
	if errno != 0 {
		return errno
	}
	defer syscall.Close(int(socket))
	return use(int(socket))
}

func listen(socket, backlog, allowed int) error {
	port := -1
	switch address, _ := syscall.Getsockname(socket); address := address.(type) { // after an error, Listen fails too
	case *syscall.SockaddrInet4:
		port = address.Port
	case *syscall.SockaddrInet6:
		port = address.Port
	}
	if port == 0 || port > 0 && port != allowed {
		return syscall.EACCES
	}
	return syscall.Listen(socket, backlog)
}

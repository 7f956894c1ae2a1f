package reaper

import (
	"runtime"
	"syscall"
	"unsafe"
)

// An image's program can be process 1 of a namespace below the reaper's. Only a process of that namespace can mount its /proc, and
// syscall.ForkExec runs no code between the fork and the execution. Starting this binary once more would add milliseconds to each wake.
// So the reaper lists the system calls, and a bare fork makes them.

const (
	// wholeProc is where the image has Root.Proc until its own /proc is mounted.
	wholeProc  = "/dev/proc"
	lastIDPath = "/proc/sys/kernel/ns_last_pid"
	procFlags  = syscall.MS_NOSUID | syscall.MS_NODEV | syscall.MS_NOEXEC
)

// machineSettings are read-only, because the program of a sidecar that runs as root could change the machine there.
var machineSettings = []string{"/proc/sys", "/proc/sysrq-trigger", "/proc/irq", "/proc/bus", "/proc/fs", "/proc/acpi", "/proc/scsi"}

// step is a system call before the execution.
type step struct {
	purpose   string // follows the word "cannot"
	harmless  syscall.Errno
	call      uintptr
	arguments [5]uintptr
}

// steps is a list, with the memory to which its arguments point.
type steps struct {
	list []step
	kept []unsafe.Pointer
}

// openLastID is called before the change of root. It returns -1 if the kernel has no such setting, which leaves the ids small.
func openLastID() int {
	descriptor, _ := syscall.Open(lastIDPath, syscall.O_WRONLY|syscall.O_CLOEXEC, 0)
	return descriptor
}

// spawnFirst starts a plan as process 1. This thread has entered the root, and still has its capabilities. Its later children join the
// program's namespace. lastID is from openLastID.
func spawnFirst(plan Plan, lastID int) (pid int, err error) {
	defer syscall.Close(lastID)
	path, err := plan.executable()
	if err != nil {
		return 0, err
	}
	s := new(steps)
	s.mountProc()
	s.add("set the next process id", syscall.EBADF, syscall.SYS_WRITE, uintptr(lastID), s.text(plan.Root.LastID), uintptr(len(plan.Root.LastID)))
	s.dropPrivileges([]byte(plan.Root.Filter))
	s.add("begin a session", 0, syscall.SYS_SETSID)
	s.add("enter "+plan.Dir, 0, syscall.SYS_CHDIR, s.text(plan.Dir))
	if err := s.execute(path, plan); err != nil {
		return 0, err
	}
	if err := syscall.Unshare(syscall.CLONE_NEWPID); err != nil {
		return 0, failed("make a namespace for processes", err)
	}
	return s.run()
}

func (s *steps) mountProc() {
	proc := s.text("proc")
	s.add("mount /proc", 0, syscall.SYS_MOUNT, proc, s.text("/proc"), proc, procFlags)
	s.add("unmount "+wholeProc, 0, syscall.SYS_UMOUNT2, s.text(wholeProc), syscall.MNT_DETACH)
	const removeDirectory = 0x200
	s.add("remove "+wholeProc, 0, syscall.SYS_UNLINKAT, workingDirectory, s.text(wholeProc), removeDirectory)
	for _, name := range machineSettings {
		path := s.text(name)
		s.add("protect "+name, syscall.ENOENT, syscall.SYS_MOUNT, path, path, 0, syscall.MS_BIND)
		s.add("protect "+name, syscall.ENOENT, syscall.SYS_MOUNT, 0, path, 0, syscall.MS_BIND|syscall.MS_REMOUNT|syscall.MS_RDONLY|procFlags)
	}
}

// dropPrivileges adds the calls that the function of that name makes.
func (s *steps) dropPrivileges(filter []byte) {
	header, none := &[2]uint32{capabilitiesVersion}, new([6]uint32)
	s.add("drop capabilities", 0, syscall.SYS_CAPSET, s.keep(unsafe.Pointer(header)), s.keep(unsafe.Pointer(none)))
	s.add("install a filter with seccomp", 0, syscall.SYS_PRCTL, setSeccomp, modeFilter, s.keep(unsafe.Pointer(filterProgram(filter))))
}

func (s *steps) execute(path string, plan Plan) error {
	args, err := syscall.SlicePtrFromStrings(plan.Args)
	if err != nil {
		return err
	}
	env, err := syscall.SlicePtrFromStrings(plan.Env)
	if err != nil {
		return err
	}
	s.add("", 0, syscall.SYS_EXECVE, s.text(path), s.keep(unsafe.Pointer(&args[0])), s.keep(unsafe.Pointer(&env[0])))
	return nil
}

func (s *steps) add(purpose string, harmless syscall.Errno, call uintptr, arguments ...uintptr) {
	next := step{purpose: purpose, harmless: harmless, call: call}
	copy(next.arguments[:], arguments)
	s.list = append(s.list, next)
}

// keep returns an address that stays valid: storing the pointer puts its memory on the heap, where nothing moves.
func (s *steps) keep(pointer unsafe.Pointer) uintptr {
	s.kept = append(s.kept, pointer)
	return uintptr(pointer)
}

func (s *steps) text(text string) uintptr {
	terminated := append([]byte(text), 0)
	return s.keep(unsafe.Pointer(&terminated[0]))
}

// stepFailure is what the child writes to its pipe. An execution closes the pipe instead.
type stepFailure struct {
	index int
	errno syscall.Errno
}

// run returns when a child has made all calls, of which the last is the execution.
func (s *steps) run() (pid int, err error) {
	var pipe [2]int
	if err := syscall.Pipe2(pipe[:], syscall.O_CLOEXEC); err != nil {
		return 0, err
	}
	defer syscall.Close(pipe[0])
	result := new(stepFailure)
	child, errno := fork(s.list, uintptr(pipe[1]), result)
	runtime.KeepAlive(s)
	_ = syscall.Close(pipe[1])
	if errno != 0 {
		return 0, failed("start process 1", errno)
	}
	for errno = syscall.EINTR; errno == syscall.EINTR; {
		_, _, errno = syscall.Syscall(syscall.SYS_READ, uintptr(pipe[0]), uintptr(unsafe.Pointer(result)), unsafe.Sizeof(*result))
	}
	if result.errno != 0 {
		return 0, failed(s.list[result.index].purpose, result.errno)
	}
	return int(child), nil
}

// fork does not return in the child. That has one thread of Go's runtime, so it must not allocate, grow its stack, or be rescheduled.
//
//go:nosplit
//go:norace
//go:nocheckptr
func fork(list []step, pipe uintptr, result *stepFailure) (child uintptr, errno syscall.Errno) {
	child, _, errno = syscall.RawSyscall6(syscall.SYS_CLONE, uintptr(syscall.SIGCHLD), 0, 0, 0, 0, 0)
	if child != 0 || errno != 0 {
		return child, errno
	}
	for i := range list {
		s := &list[i]
		_, _, errno = syscall.RawSyscall6(s.call, s.arguments[0], s.arguments[1], s.arguments[2], s.arguments[3], s.arguments[4], 0)
		if errno != 0 && errno != s.harmless {
			result.index, result.errno = i, errno
			break
		}
	}
	_, _, _ = syscall.RawSyscall6(syscall.SYS_WRITE, pipe, uintptr(unsafe.Pointer(result)), unsafe.Sizeof(*result), 0, 0, 0)
	for {
		_, _, _ = syscall.RawSyscall6(syscall.SYS_EXIT_GROUP, 1, 0, 0, 0, 0, 0)
	}
}

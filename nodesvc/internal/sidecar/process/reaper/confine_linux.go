package reaper

import (
	"os"
	"strconv"
	"syscall"
	"unsafe"
)

// Numbers of Linux for prctl and capset.
const (
	noNewPrivileges        = 38
	setSeccomp, modeFilter = 22, 2
	capabilitiesVersion    = 0x20080522
)

// confine restricts this thread, and has it execute a program. filter is a seccomp filter, with two letters from a to p for each byte.
func confine(filter, path string, argv []string) error {
	const restrictSelf = 446
	code := make([]byte, len(filter)/2)
	for i := range code {
		code[i] = (filter[2*i]-'a')<<4 | (filter[2*i+1] - 'a')
	}
	_, _, errno := syscall.RawSyscall6(syscall.SYS_PRCTL, noNewPrivileges, 1, 0, 0, 0, 0)
	if errno == 0 {
		errno = dropCapabilities() // with those of root, the variables of other processes stay readable
	}
	if errno == 0 {
		_, _, errno = syscall.RawSyscall(restrictSelf, Descriptor, 0, 0)
	}
	if errno == 0 {
		errno = installFilter(code)
	}
	if errno != 0 {
		return errno
	}
	syscall.CloseOnExec(Descriptor)
	return syscall.Exec(path, argv, os.Environ())
}

// installFilter gives this thread a seccomp filter. The thread must have given up new privileges, as in each sandbox.
func installFilter(code []byte) syscall.Errno {
	_, _, errno := syscall.RawSyscall(syscall.SYS_PRCTL, setSeccomp, modeFilter, uintptr(unsafe.Pointer(filterProgram(code))))
	return errno
}

func filterProgram(code []byte) *syscall.SockFprog {
	const instructionSize = 8
	return &syscall.SockFprog{Len: uint16(len(code) / instructionSize), Filter: (*syscall.SockFilter)(unsafe.Pointer(&code[0]))}
}

// dropCapabilities drops those of this thread.
func dropCapabilities() syscall.Errno {
	header, none := [2]uint32{capabilitiesVersion}, [6]uint32{}
	_, _, errno := syscall.RawSyscall(syscall.SYS_CAPSET, uintptr(unsafe.Pointer(&header)), uintptr(unsafe.Pointer(&none)), 0)
	return errno
}

// ConfinedArguments returns the argv with which the sidecar's binary confines itself and becomes a program. It finds the rules of Landlock
// at Descriptor. port is the one on which the program may listen, 0 or AnyPort.
func ConfinedArguments(filter []byte, port int, path string, argv []string) []string {
	var letters []byte
	for _, b := range filter {
		letters = append(letters, 'a'+b>>4, 'a'+b&0xf)
	}
	return append([]string{confineName, string(letters), strconv.Itoa(port), path}, argv...)
}

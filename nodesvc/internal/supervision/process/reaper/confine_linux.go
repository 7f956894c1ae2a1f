package reaper

import (
	"os"
	"strconv"
	"strings"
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
// Without a filter, the thread keeps its capabilities, and its right to new privileges if Landlock allows that.
func confine(filter, path string, argv []string) error {
	code := make([]byte, len(filter)/2)
	for i := range code {
		code[i] = (filter[2*i]-'a')<<4 | (filter[2*i+1] - 'a')
	}
	var errno syscall.Errno
	if filter != "" || restrict() != 0 {
		errno = giveUpPrivileges(code)
	}
	if errno != 0 {
		return errno
	}
	syscall.CloseOnExec(Descriptor)
	return syscall.Exec(path, argv, os.Environ())
}

// giveUpPrivileges restricts this thread as one without privileges must. With a filter, it also drops its capabilities.
func giveUpPrivileges(filter []byte) syscall.Errno {
	_, _, errno := syscall.RawSyscall6(syscall.SYS_PRCTL, noNewPrivileges, 1, 0, 0, 0, 0)
	if errno == 0 {
		errno = restrict()
	}
	if errno != 0 || len(filter) == 0 {
		return errno
	}
	if errno := dropCapabilities(); errno != 0 { // with those of root, the variables of other processes stay readable
		return errno
	}
	return installFilter(filter)
}

// restrict gives this thread the rules of Landlock at Descriptor.
func restrict() syscall.Errno {
	const restrictSelf = 446
	_, _, errno := syscall.RawSyscall(restrictSelf, Descriptor, 0, 0)
	return errno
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
// at Descriptor. The first of ports is the one on which the program may listen, 0 or AnyPort. It may connect to the others.
func ConfinedArguments(filter []byte, ports []int, path string, argv []string) []string {
	var letters []byte
	for _, b := range filter {
		letters = append(letters, 'a'+b>>4, 'a'+b&0xf)
	}
	var numbers []string
	for _, port := range ports {
		numbers = append(numbers, strconv.Itoa(port))
	}
	return append([]string{confineName, string(letters), strings.Join(numbers, " "), path}, argv...)
}

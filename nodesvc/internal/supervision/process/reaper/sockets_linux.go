package reaper

import "syscall"

const (
	portSettingPath = "/proc/sys/net/ipv4/ip_unprivileged_port_start"
	pathOnly        = 0x200000 // O_PATH
)

// awaitNetwork returns when the sidecar has set up the sandbox's network, if it has one. It serves further requests in the background.
func awaitNetwork() error {
	// The runtime may have opened a file with that number, but none that would be inherited.
	flags, _, errno := syscall.RawSyscall(syscall.SYS_FCNTL, SocketsDescriptor, syscall.F_GETFD, 0)
	if errno != 0 || flags != 0 {
		return nil
	}
	syscall.CloseOnExec(SocketsDescriptor)
	if !serveSockets() {
		return syscall.ENETDOWN
	}
	go serveSockets()
	return nil
}

// serveSockets replies to requests until the network is ready, or the sidecar has closed its end.
func serveSockets() (isReady bool) {
	var request [RequestSize]byte
	for {
		size, err := syscall.Read(SocketsDescriptor, request[:])
		switch {
		case err == syscall.EINTR:
		case size != RequestSize:
			return false
		case request[0] == NetworkIsReady:
			return true
		case request[0] == AskPortSetting:
			pass(syscall.Open(portSettingPath, pathOnly|syscall.O_CLOEXEC, 0))
		default:
			pass(syscall.Socket(int(request[0]), int(request[1])|syscall.SOCK_CLOEXEC|syscall.SOCK_NONBLOCK, int(request[2])))
		}
	}
}

// pass gives the sidecar a descriptor, or the reason why there is none.
func pass(descriptor int, err error) {
	var rights []byte
	errno, _ := err.(syscall.Errno)
	if err == nil {
		rights = syscall.UnixRights(descriptor)
		defer syscall.Close(descriptor)
	}
	_ = syscall.Sendmsg(SocketsDescriptor, []byte{byte(errno)}, rights, nil, syscall.MSG_NOSIGNAL) // the sidecar may be gone
}

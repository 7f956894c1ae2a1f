package reaper

import (
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// guests are the commands that the reaper has started beside the program. Each leads a session, and has a socket to the sidecar.
type guests struct {
	score score

	mu      sync.Mutex
	sockets map[int]int // by the id of a guest that has not ended
}

// serve starts the guests that the sidecar asks for, until the sidecar shuts its end of the socket down. It runs on the main thread, which
// has the program's root, filters and priority.
func (g *guests) serve() {
	const descriptorSize = 4
	control := make([]byte, syscall.CmsgSpace(GuestDescriptorsMax*descriptorSize))
	var watch sync.Once
	for {
		n, controlSize, _, _, err := syscall.Recvmsg(Descriptor, make([]byte, 1), control, syscall.MSG_CMSG_CLOEXEC)
		if err == syscall.EINTR {
			continue
		} else if n <= 0 {
			return
		}
		watch.Do(func() { go killAfterHangUp() })
		messages, _ := syscall.ParseSocketControlMessage(control[:controlSize])
		for _, message := range messages {
			descriptors, _ := syscall.ParseUnixRights(&message)
			g.admit(descriptors)
		}
	}
}

// killAfterHangUp does not depend on the main thread, which waits if the program pauses a guest that is just starting.
func killAfterHangUp() {
	const peerHasShutDown = 0x2000
	poll := struct {
		descriptor    int32
		wanted, found int16
	}{descriptor: Descriptor, wanted: peerHasShutDown}
	for errno := syscall.EINTR; errno == syscall.EINTR; {
		_, _, errno = syscall.Syscall6(syscall.SYS_PPOLL, uintptr(unsafe.Pointer(&poll)), 1, 0, 0, 0, 0)
	}
	killAll()
}

// admit starts a guest, and closes its descriptors. Some are missing if the reaper has had no room for them.
func (g *guests) admit(descriptors []int) {
	const descriptorsMin = 5
	if len(descriptors) < descriptorsMin {
		for _, descriptor := range descriptors {
			_ = syscall.Close(descriptor)
		}
		return
	}
	socket := descriptors[0]
	var files []uintptr
	for _, descriptor := range descriptors[2:] {
		defer syscall.Close(descriptor)
		files = append(files, uintptr(descriptor))
	}
	plan, err := readPlan(descriptors[1])
	if err == nil {
		err = g.start(plan, files, socket)
	}
	if err != nil {
		tellFailure(socket, err)
		_ = syscall.Close(socket)
	}
}

func (g *guests) start(plan Plan, files []uintptr, socket int) error {
	g.mu.Lock() // so that its end is not collected before it is known
	defer g.mu.Unlock()
	defer g.score.raise()()
	pid, err := spawn(plan, files, true)
	if err != nil {
		return err
	}
	g.sockets[pid] = socket
	tell(socket, int32(pid))
	go g.dismiss(pid, socket)
	return nil
}

// ended tells the sidecar of a process's end, if that was a guest.
func (g *guests) ended(pid int, status syscall.WaitStatus) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if socket, isGuest := g.sockets[pid]; isGuest {
		tell(socket, int32(status))
		delete(g.sockets, pid)
	}
}

// dismiss kills a guest's session once the sidecar has shut its end of the socket down. It then closes the socket.
func (g *guests) dismiss(pid, socket int) {
	for err := error(syscall.EINTR); err == syscall.EINTR; {
		_, err = syscall.Read(socket, make([]byte, 1))
	}
	killSession(pid)
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.sockets, pid)
	_ = syscall.Close(socket)
}

// killSession looks again until it finds nothing new, because a process may have forked meanwhile.
func killSession(leader int) {
	killed := make(map[int]bool)
	for before := -1; before < len(killed); {
		before = len(killed)
		for _, pid := range Below(os.Getpid()) {
			if session, _, _ := syscall.RawSyscall(syscall.SYS_GETSID, uintptr(pid), 0, 0); int(session) == leader {
				killed[pid] = true
				_ = syscall.Kill(pid, syscall.SIGKILL)
			}
		}
	}
}

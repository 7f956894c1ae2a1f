package reaper

import (
	"os"
	"slices"
	"strconv"
	"syscall"
	"unsafe"
)

// refusalsMax is for how many ports a reaper explains a refusal.
const refusalsMax = 10

// refusals tells the key's log why a confined program cannot connect. It decides nothing: Landlock does, and says only EACCES.
type refusals struct {
	quiet     []string // ports that are allowed, or were explained
	explained int
}

// explain looks at a call of connect.
func (r *refusals) explain(c call) {
	thread := "/proc/" + strconv.Itoa(int(c.thread))
	if r.explained == refusalsMax || !isTCP(thread+"/fd/"+strconv.Itoa(int(int32(c.arguments[0])))) {
		return
	}
	memory, err := os.Open(thread + "/mem")
	if err != nil {
		return
	}
	defer memory.Close()
	var head [4]byte // of a struct sockaddr_in or sockaddr_in6
	if _, err := memory.ReadAt(head[:], int64(c.arguments[1])); err != nil || *(*uint16)(unsafe.Pointer(&head)) == syscall.AF_UNSPEC {
		return
	}
	if port := strconv.Itoa(int(head[2])<<8 | int(head[3])); !slices.Contains(r.quiet, port) {
		r.quiet = append(r.quiet, port)
		r.explained++
		_, _ = os.Stderr.WriteString("stead: a connection to port " + port + " was refused: the nodes' flag --allow-port " + port + " would allow it\n")
	}
}

// isTCP reports whether a descriptor in /proc is such a socket.
func isTCP(descriptor string) bool {
	var protocol [32]byte
	_, err := syscall.Getxattr(descriptor, "system.sockprotoname", protocol[:])
	return err == nil && string(protocol[:3]) == "TCP"
}

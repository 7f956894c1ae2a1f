package process

import (
	"syscall"
	"time"
)

// groupInterval is the time between two checks for processes that the command has left. Their end causes no event here.
const groupInterval = 20 * time.Millisecond

// group is the members of a Process that has only its process group.
type group int

func (g group) Signal(signal syscall.Signal) { _ = syscall.Kill(-int(g), signal) }

func (g group) Kill() { g.Signal(syscall.SIGKILL) }

func (g group) Await(done <-chan struct{}) (haveEnded bool) {
	for syscall.Kill(-int(g), 0) == nil && len(g.List()) > 0 {
		select {
		case <-time.After(groupInterval):
		case <-done:
			return false
		}
	}
	return true
}

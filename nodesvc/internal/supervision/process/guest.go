package process

import (
	"errors"
	"io"
	"net"
	"time"
)

// Guest is a command that runs beside a Process of a Family, with the same files, network and limits. It is a member of that Process.
type Guest struct {
	socket *net.UnixConn // to the reaper
	ended  chan struct{}
	err    error // written before ended is closed
}

// Ended returns a channel that is closed when the command itself has ended.
func (g *Guest) Ended() <-chan struct{} { return g.ended }

// Err returns nil if the command has ended with status 0, and otherwise an ExitError. It must have ended.
func (g *Guest) Err() error { return g.err }

// Kill kills what is left of the command's session. A process that has begun a session of its own stays a member.
func (g *Guest) Kill() {
	_ = g.socket.CloseWrite() // it fails if the reaper is gone
	_ = g.socket.SetReadDeadline(time.Now().Add(killDelay))
	<-g.ended
	_, _ = io.Copy(io.Discard, g.socket)
	_ = g.socket.Close()
}

// ErrMayHaveRun says that the reaper was asked to start a guest, and has not responded.
var ErrMayHaveRun = errors.New("the command may have run")

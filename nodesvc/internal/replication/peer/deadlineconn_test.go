package peer

import (
	"net"
	"os"
	"testing"
	"time"
)

// lateConn is a connection of a process that was suspended: reads fail as often as late says, and then find what has arrived.
type lateConn struct {
	net.Conn
	late int
}

func (c *lateConn) SetReadDeadline(time.Time) error { return nil }

func (c *lateConn) Read(p []byte) (int, error) {
	if c.late > 0 {
		c.late--
		return 0, os.ErrDeadlineExceeded
	}
	return copy(p, "beat"), nil
}

// What has arrived while this process was suspended is read, although the deadline has passed. A silent connection fails.
func TestReadAfterSuspension(t *testing.T) {
	f := func(late int, want string) {
		t.Helper()
		in, p := &deadlineReader{conn: &lateConn{late: late}, timeout: time.Second, counters: &counters{}}, make([]byte, 9)
		if n, err := in.Read(p); string(p[:n]) != want || (err == nil) != (want != "") {
			t.Errorf("after %d deadlines: %q, %v", late, p[:n], err)
		}
	}
	f(0, "beat")
	f(1, "beat")
	f(2, "")
}

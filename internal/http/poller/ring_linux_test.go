//go:build linux && (amd64 || arm64)

package poller

import (
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
)

// Each operation is performed once, also if the kernel refuses the ring after it has allowed it, or has refused it from the start.
func TestRingPerformsEachOperationOnce(t *testing.T) {
	ring, err := newRing()
	if err != nil {
		p, _ := New(true)
		defer p.Close()
		if want := "single calls, without io_uring: " + err.Error(); p.Way() != want {
			t.Errorf("the way is %q, want %q", p.Way(), want)
		}
		return
	}
	defer ring.close()
	r, allowed := newRig(t, false, "127.0.0.1:0"), ring.fd
	conn, peer := r.connect(t)
	empty, _ := r.connect(t)
	b := batch{ring: ring}
	for round, fd := range []int{allowed, -1, allowed, allowed, -1, allowed} { // together they go round the queues more than once
		ring.fd = fd
		before, want := *ring.completedHead, ""
		for i := range batchMax - 2 {
			piece := strconv.Itoa(100*round+i+1000) + " "
			b.add(opSend, conn.fd, []byte(piece))
			want += piece
		}
		b.add(opReceive, empty.fd, make([]byte, 1))
		results := b.run()
		if results[0] != result(len("1000 ")) || results[batchMax-2].errno() != unix.EAGAIN {
			t.Errorf("round %d: the results are %v", round, results)
		}
		if usedRing := *ring.completedHead != before; usedRing != (fd == allowed) {
			t.Errorf("round %d: the ring was used: %t", round, usedRing)
		}
		wantRead(t, peer, want)
	}
}

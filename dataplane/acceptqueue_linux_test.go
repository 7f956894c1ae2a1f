package dataplane

import (
	"net"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/tests/tier"
)

// busyServer returns a listener that takes no connection, and whose queue has room for two.
func busyServer(t *testing.T) *net.TCPListener {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	raw, err := listener.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var listenErr error
	err = raw.Control(func(fd uintptr) { listenErr = unix.Listen(int(fd), 1) })
	if err != nil || listenErr != nil {
		t.Fatal(err, listenErr)
	}
	return listener
}

// TestBusyServerPassesTheChecks checks a server for longer than a verdict takes, and than its first acknowledgement counts.
func TestBusyServerPassesTheChecks(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := func(name string, requests, wantQueued int) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := busyServer(t)
			proxy, fake := start(t, ringOf(t, 1, 1, up("n1", server.Addr().String())))
			for range requests {
				conn, err := proxy.first.transports.DialNode(t.Context(), upstream.Target{Node: "n1", Address: server.Addr().String()})
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
			}
			fake.order(api.ProxyBeatResponse{Check: &api.CheckOrder{Nodes: []api.NodeID{"n1"}}})
			began := time.Now()
			fake.awaitBeat(t, func(beat api.ProxyBeat) bool {
				isReached := beat.Checks != nil && slices.Contains(beat.Checks.Reached, "n1")
				return isReached && time.Since(began) > 5*time.Second
			})
			if queued := queueLength(t, server); queued != wantQueued {
				t.Errorf("%d connections wait, want %d", queued, wantQueued)
			}
		})
	}
	f("checks do not fill the queue", 0, 1)
	f("requests have filled it", 2, 2)
}

// TestSilentServerFailsTheChecks has a full queue too, but the proxy has no connection that would show it. So it looks like a firewall.
func TestSilentServerFailsTheChecks(t *testing.T) {
	t.Parallel()
	server := busyServer(t)
	for range 2 {
		conn, err := net.Dial("tcp", server.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	_, fake := start(t, ringOf(t, 1, 1, up("n1", server.Addr().String())))
	fake.order(api.ProxyBeatResponse{Check: &api.CheckOrder{Nodes: []api.NodeID{"n1"}}})
	fake.awaitBeat(t, func(beat api.ProxyBeat) bool {
		return beat.Checks != nil && slices.Contains(beat.Checks.Unreached, "n1")
	})
}

func queueLength(t *testing.T, listener *net.TCPListener) int {
	raw, err := listener.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var info *unix.TCPInfo
	var getErr error
	err = raw.Control(func(fd uintptr) { info, getErr = unix.GetsockoptTCPInfo(int(fd), unix.SOL_TCP, unix.TCP_INFO) })
	if err != nil || getErr != nil {
		t.Fatal(err, getErr)
	}
	return int(info.Unacked)
}

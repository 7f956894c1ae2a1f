//go:build linux

package hosts

import (
	"net"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const (
	testRoundTrip = 40 * time.Millisecond
	testJitter    = 4 * time.Millisecond
	testTimeout   = 30 * time.Second
)

// Packets between two hosts take their time, and those of a host that is cut off are lost.
func TestNetwork(t *testing.T) {
	if !Isolated() {
		code, err := RunIsolated("-test.run=^TestNetwork$")
		if err != nil {
			t.Skip(err)
		}
		if code != 0 {
			t.Fail()
		}
		return
	}
	if err := MakeMounts(); err != nil {
		t.Skip(err)
	}
	n, err := NewNetwork(1, testRoundTrip, testJitter, "a", "b")
	if err != nil {
		t.Skip(err)
	}
	address := n.Address("b") + ":80"
	on(t, n, "b", func() {
		listener, err := net.Listen("tcp", address)
		if err != nil {
			t.Error(err)
			return
		}
		t.Cleanup(func() { listener.Close() })
	})
	connect := func(timeout time.Duration) (took time.Duration, err error) {
		start := time.Now()
		conn, err := net.DialTimeout("tcp", address, timeout)
		if err == nil {
			err = conn.Close()
		}
		return time.Since(start), err
	}
	on(t, n, "a", func() {
		if took, err := connect(testTimeout); err != nil || took < testRoundTrip-testJitter {
			t.Errorf("connected after %v: %v", took, err)
		}
		n.Cut("b")
		if took, err := connect(5 * testRoundTrip); err == nil {
			t.Errorf("connected to a host without a network after %v", took)
		}
		n.Heal("b")
		if _, err := connect(testTimeout); err != nil {
			t.Error(err)
		}
	})
	if _, err := connect(testTimeout); err != nil {
		t.Errorf("from the test itself: %v", err)
	}
}

// on runs f on a host.
func on(t *testing.T, n *Network, name string, f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // and never unlocked, so the thread ends with the goroutine
		namespace, err := os.Open(filepath.Join(namespacesDir, n.Namespace(name)))
		if err != nil {
			t.Error(err)
			return
		}
		defer namespace.Close()
		if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
			t.Error(err)
			return
		}
		f()
	}()
	<-done
}

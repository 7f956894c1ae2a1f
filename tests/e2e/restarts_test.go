//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

// The load of these tests, of which no request may fail.
const (
	restartKeys     = 24
	restartInterval = 50 * time.Millisecond
)

// TestRollingRestart: every process is restarted under load, one after the other. No request fails and no write is
// lost.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	c := startManaged(t, 2, 3, 256)
	load := startSteadyLoad(t, c, sendWithRetry, keysOf(t, c, "", restartKeys), restartInterval)
	for i, member := range c.Members {
		member.Stop()
		member.Start()
		c.Await(fmt.Sprintf("member %d to be ready", i+1), readyAt(c.APIs[i]))
	}
	for i, proxy := range c.Proxies {
		proxy.Stop()
		proxy.Start()
		c.AwaitProxy(i)
	}
	for i, node := range c.Nodes {
		node.Stop()
		node.Start()
		c.Await(fmt.Sprintf("node %d to be ready", i+1), readyAt(c.NodeAddrs[i]))
		c.Settle()
	}
	load.end()
	load.checkNoFailures(t, 100)
	c.CheckNoCutOff()
}

// readyAt returns whether the process at an address is ready.
func readyAt(address string) func(context.Context) bool {
	return func(ctx context.Context) bool {
		got, err := try(ctx, http.MethodGet, "http://"+address+"/readyz", nil)
		return err == nil && got.status == http.StatusOK
	}
}

// TestOwnersOutliveControlPlane: while the control plane is down, no read or write fails.
func TestOwnersOutliveControlPlane(t *testing.T) {
	t.Parallel()
	c := startWithRealTimers(t, 2, 3, 256)
	load := startSteadyLoad(t, c, sendWithRetry, keysOf(t, c, "", restartKeys), restartInterval)
	for _, member := range c.Members {
		member.Kill()
	}
	pause(4 * time.Second) // longer than a session lasts
	for _, member := range c.Members {
		member.Start()
	}
	c.Leader()
	c.Settle()
	load.end()
	load.checkNoFailures(t, 100)
}

// TestWipedWhileMoving: a node loses its disk while another is drained. Every acknowledged write can be read.
func TestWipedWhileMoving(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := startManaged(t, 2, 4, 256)
	keys := keysOf(t, c, "", 200)
	for _, key := range keys {
		if got := must(t, http.MethodPut, kvURL(c.ProxyAddrs[0], key), key); got.status != http.StatusCreated {
			t.Fatalf("PUT %s: %d %s", key, got.status, got.body)
		}
	}
	if _, err := c.Client.Drain(t.Context(), "n1"); err != nil {
		t.Fatal(err)
	}
	c.Nodes[1].Kill()
	if err := os.RemoveAll(c.Dir("n2")); err != nil {
		t.Fatal(err)
	}
	c.Nodes[1].Start(append(c.Nodes[1].Args(), "--replace")...)
	awaitMoved(t, c, "n1", func(slots int) bool { return slots == 0 })
	c.Settle()
	for i, key := range keys {
		if got := must(t, http.MethodGet, kvURL(c.ProxyAddrs[i%2], key), nil); got.status != http.StatusOK || string(got.body) != string(key) {
			t.Errorf("%s was acknowledged and is %d %s", key, got.status, got.body)
		}
	}
}

// residentKB is the resident memory of a process in kB.
func residentKB(t *testing.T, process *cluster.Process) (kB int) {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", process.PID()))
	if err != nil {
		t.Skipf("cannot determine the memory of a process here: %v", err)
	}
	for line := range strings.Lines(string(status)) {
		if _, err := fmt.Sscanf(line, "VmRSS: %d kB", &kB); err == nil {
			return kB
		}
	}
	t.Fatalf("no VmRSS in %s", status)
	return 0
}

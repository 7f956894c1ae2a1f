package node

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/testring"
)

// TestHeartbeatsReportTheDisk checks that heartbeats report a disk that hangs or fails, and that the node
// recovers automatically.
func TestHeartbeatsReportTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		control := newFakeControl(testring.View(t, 7, 5, "n0"))
		var hung, broken atomic.Bool
		release := make(chan struct{})
		var notes bytes.Buffer
		config := testConfig(control)
		config.DataDir = t.TempDir()
		config.Logger = slog.New(slog.NewTextHandler(&notes, nil))
		config.canaryWrite = func() error {
			if hung.Load() {
				<-release
			}
			if broken.Load() {
				return syscall.EROFS
			}
			return nil
		}
		node := openNode(t, config)
		defer closeNode(t, node)
		last := func() api.Beat { beats := control.beaten(); return beats[len(beats)-1] }

		pass(10 * time.Second)
		if got := control.history(); got != "register beat" || node.Ready() != nil {
			t.Fatalf("with a working disk: %s, %v", got, node.Ready())
		}
		hung.Store(true)
		pass(api.TTLDefault - 100*time.Millisecond)
		if last().Unhealthy != "" {
			t.Errorf("too early, the heartbeat says %q", last().Unhealthy)
		}
		pass(api.TTLDefault)
		if got := last().Unhealthy; !strings.HasPrefix(got, "the store's canary write has taken ") {
			t.Errorf("with a hung disk the heartbeat says %q", got)
		}
		if problem := node.Ready(); problem == nil || problem.Code != api.CodeServiceUnhealthy || node.Stats().Canary < api.TTLDefault {
			t.Errorf("with a hung disk Ready returns %v, the write takes %v", problem, node.Stats().Canary)
		}
		healthy := control.count("beat")
		pass(time.Minute)
		if control.count("beat") != healthy || strings.Count(notes.String(), "canary write has taken") != 1 {
			t.Errorf("%d healthy beats in a minute of a hung disk; logged\n%s", control.count("beat")-healthy, notes.String())
		}
		hung.Store(false)
		close(release)
		pass(time.Second)
		if last().Unhealthy != "" || node.Ready() != nil {
			t.Errorf("when the disk works again: %q, %v", last().Unhealthy, node.Ready())
		}
		broken.Store(true)
		pass(time.Second)
		if got := last().Unhealthy; got != "the store's canary write failed: "+syscall.EROFS.Error() {
			t.Errorf("with a read-only disk the heartbeat says %q", got)
		}
		broken.Store(false)
		pass(time.Second)
		if got := control.history(); got != "register beat unhealthy beat unhealthy beat" {
			t.Errorf("at the end: %s", got)
		}
	})
}

// TestNoCanaryInMemory checks that a node without a data directory writes no canary.
func TestNoCanaryInMemory(t *testing.T) {
	node := openNode(t, testConfig(newFakeControl(testring.View(t, 7, 5, "n0"))))
	defer closeNode(t, node)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if node.canary.Run(ctx); node.canary.Duration(time.Now()) != 0 || node.canary.FailureReason(time.Now()) != "" {
		t.Error("a memory store writes to a disk")
	}
}

// pass sleeps, and then waits until everything that was due is done.
func pass(duration time.Duration) {
	time.Sleep(duration)
	synctest.Wait()
}

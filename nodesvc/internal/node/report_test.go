package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/testkit/testring"
)

// inGeneration returns a ring of the given generation.
func inGeneration(t testing.TB, generation, version uint64, epoch api.Epoch, owner api.NodeID) *ring.View {
	view := testring.View(t, version, epoch, owner)
	view.Table.Version.Generation = generation
	return view
}

// TestNodeReportsItsRing checks that after a restore of the control plane the node registers at once and reports the
// ring of the previous generation, which stays on its disk until the report has been accepted.
func TestNodeReportsItsRing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := testring.View(t, 7, 5, "n0")
		control := newFakeControl(first)
		config := testConfig(control)
		config.DataDir = t.TempDir()
		node := openNode(t, config)
		time.Sleep(1100 * time.Millisecond) // between two heartbeats
		refusals := 2
		control.script(func() {
			control.wantsReport = true
			control.onBeat = func(beat api.Beat) error {
				if beat.Session == "s1" {
					return api.NewProblem(api.CodeUnknownSession, "")
				}
				return nil
			}
			control.onReport = func() error {
				if refusals > 0 {
					refusals--
					return errUnreachable
				}
				return nil
			}
		})
		control.publish(inGeneration(t, 2, 9, 1<<32+1, ""))
		time.Sleep(40 * time.Millisecond)
		if calls := control.history(); calls != "register beat" {
			t.Errorf("before the pause: %s", calls)
		}
		if kept := node.rings.SavedRing(); kept == nil || kept.Table.Version.Generation != 1 {
			t.Errorf("on disk before the report: %v", kept)
		}
		time.Sleep(2 * time.Second)
		control.mu.Lock()
		reports := control.reports
		control.mu.Unlock()
		if len(reports) != 3 || reports[2] == nil || reports[2].Table.Version != first.Table.Version {
			t.Fatalf("reported %v", reports)
		}
		if kept := node.rings.SavedRing(); kept == nil || kept.Table.Version.Generation != 2 {
			t.Errorf("on disk after the report: %v", kept)
		}
		closeNode(t, node)
	})
}

// TestNodeReportsTheRingOfItsPreviousRun covers a process that ended between the restore and its report.
func TestNodeReportsTheRingOfItsPreviousRun(t *testing.T) {
	dir := t.TempDir()
	run := func(view *ring.View, wantsReport bool) []*ring.View {
		var reports []*ring.View
		synctest.Test(t, func(t *testing.T) {
			control := newFakeControl(view)
			control.wantsReport = wantsReport
			config := testConfig(control)
			config.DataDir = dir
			node := openNode(t, config)
			time.Sleep(time.Second)
			closeNode(t, node)
			reports = control.reports
		})
		return reports
	}
	run(testring.View(t, 7, 5, "n0"), false)
	reports := run(inGeneration(t, 2, 9, 1<<32+1, ""), true)
	if len(reports) != 1 || reports[0] == nil || reports[0].Table.Version.String() != "1-7" {
		t.Errorf("reported %v", reports)
	}
	if reports = run(inGeneration(t, 2, 10, 1<<32+2, "n0"), true); len(reports) != 1 || reports[0] != nil {
		t.Errorf("reported twice: %v", reports)
	}
}

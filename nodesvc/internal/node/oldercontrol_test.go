package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/testring"
)

// lostRing returns the version that the node's reports name as lost, or "".
func lostRing(node *Node) string {
	if lost := node.Membership.WithLostRing(&api.StoreReport{}).LostRing; lost != nil {
		return lost.String()
	}
	return ""
}

// TestOlderControlPlaneAtStart: the node has saved ring 7.
func TestOlderControlPlaneAtStart(t *testing.T) {
	f := func(version uint64, want string) {
		synctest.Test(t, func(t *testing.T) {
			dir, got := t.TempDir(), ""
			for _, version := range []uint64{7, version} {
				config := testConfig(newFakeControl(testring.View(t, version, 5, "n0")))
				config.DataDir = dir
				node := openNode(t, config)
				time.Sleep(2 * time.Second)
				got = lostRing(node)
				closeNode(t, node)
			}
			if got != want {
				t.Errorf("with ring %d: %q, want %q", version, got, want)
			}
		})
	}
	f(6, "1-7")
	f(7, "")
	f(8, "")
}

// TestOlderControlPlaneWhileRunning: a beat's response is no proof, and a new generation ends the report.
func TestOlderControlPlaneWhileRunning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		control := newFakeControl(testring.View(t, 7, 5, "n0"))
		node := openNode(t, testConfig(control))
		defer closeNode(t, node)
		f := func(name string, change func(), want string) {
			t.Helper()
			control.script(change)
			time.Sleep(2 * time.Second)
			if got := lostRing(node); got != want {
				t.Errorf("%s: %q, want %q", name, got, want)
			}
		}
		f("a former leader", func() { control.beatVersion = api.Version{Generation: 1, Number: 3} }, "")
		f("an older disk", func() { control.view = testring.View(t, 3, 5, "n0") }, "1-7")
		before := len(control.registered())
		f("it has caught up", func() { control.view = testring.View(t, 9, 5, "n0") }, "1-7")
		if after := len(control.registered()); after != before {
			t.Errorf("%d further registrations", after-before)
		}
		restored := testring.View(t, 10, 5, "n0")
		restored.Table.Version.Generation = 2
		control.publish(restored)
		f("a new generation", func() {}, "")
	})
}

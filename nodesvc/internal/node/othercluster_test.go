package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/testkit/testring"
	"github.com/stead-io/stead/nodesvc/internal/node/membership"
)

// TestRegisteredNodeSurvivesAnotherCluster checks that a running node does not end when the addresses of the control plane
// lead to another cluster for a while.
func TestRegisteredNodeSurvivesAnotherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		control := newFakeControl(testring.View(t, 7, 5, "n0"))
		node := openNode(t, testConfig(control))
		defer closeNode(t, node)
		time.Sleep(time.Second)
		control.script(func() {
			control.onBeat = func(api.Beat) error { return api.NewProblem(api.CodeUnknownSession, "") }
			control.onRegister = func(api.Registration) error { return api.NewProblem(api.CodeWrongCluster, "") }
		})
		time.Sleep(time.Minute)
		if node.Err() != nil || !node.Owns(0) {
			t.Fatalf("the node has ended: %v", node.Err())
		}
		control.script(func() { control.onBeat, control.onRegister = nil, nil })
		time.Sleep(2 * membership.RegisterDelayMax)
		if err := node.Ready(); err != nil {
			t.Errorf("back in its cluster, the node is not ready: %v", err)
		}
	})
}

// TestNodeWaitsForRestore checks that a node whose control plane was founded again waits until its cluster is restored.
func TestNodeWaitsForRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := testConfig(newFakeControl(testring.View(t, 1, 1, "n0")))
		config.DataDir = t.TempDir()
		first := openNode(t, config)
		synctest.Wait()
		closeNode(t, first)

		founded, err := ring.NewView(testring.Settings(), ring.NewTable(testring.OtherCluster, api.SlotBitsMin, testring.Settings().Replicas))
		if err != nil {
			t.Fatal(err)
		}
		control := newFakeControl(founded)
		config.ControlPlane = control
		node := openNode(t, config)
		defer closeNode(t, node)
		time.Sleep(time.Minute)
		if node.Err() != nil || control.history() != "" {
			t.Fatalf("before the restore: %v after %q", node.Err(), control.history())
		}
		control.publish(testring.View(t, 2, 1, "n0"))
		time.Sleep(time.Second)
		if err := node.Ready(); err != nil || control.count("register") != 1 {
			t.Errorf("after the restore: %v after %q", err, control.history())
		}
	})
}

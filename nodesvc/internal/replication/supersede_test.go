package replication

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// loneNode is the node n1 of a cluster of state none.
type loneNode struct {
	testNode
	t   *testing.T
	dir string
}

func openLoneNode(t *testing.T) *loneNode {
	n := &loneNode{t: t, dir: t.TempDir()}
	n.self = api.Replica{Node: "n1", Store: storeID("n1")}
	n.open()
	t.Cleanup(n.close)
	return n
}

func (n *loneNode) open() {
	log, err := slotlog.OpenDisk(n.dir, slotlog.DiskOptions{})
	if err != nil {
		n.t.Fatal(err)
	}
	n.log, n.service = log, newMapService()
	n.Engine, err = Open(Config{Self: n.self, Bits: testBits, Service: n.service, Log: log})
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *loneNode) close() {
	if err := errors.Join(n.Engine.Close(), n.log.Close()); err != nil {
		n.t.Error(err)
	}
}

// play takes steps in slot 7. A step is put, restart, or a ring: "1.5:n2" says that n2 is primary in the fifth epoch of generation 1.
func (n *loneNode) play(steps string) {
	for step := range strings.FieldsSeq(steps) {
		switch step {
		case "put":
			n.put(n.t, 7, "a", "first")
		case "restart":
			n.close()
			n.open()
		default:
			n.applyRing(step)
		}
		synctest.Wait()
	}
}

func (n *loneNode) applyRing(step string) {
	var generation, number uint64
	epoch, primary, _ := strings.Cut(step, ":")
	if _, err := fmt.Sscanf(epoch, "%d.%d", &generation, &number); err != nil {
		n.t.Fatal(err)
	}
	config := api.SlotConfig{Slot: 7, Epoch: api.EpochFloor(generation) + api.Epoch(number), Primary: api.NodeID(primary)}
	if config.Primary == n.self.Node {
		config.ISR = []api.Replica{n.self}
	} else if primary != "" {
		config.ISR = []api.Replica{{Node: config.Primary}}
	}
	n.ApplyConfigs(api.SlotFeed{Cursor: api.SlotCursor{Generation: generation, Index: number}, Slots: []api.SlotConfig{config}})
}

// With state none, a store keeps a value exactly as long as no other store has served its slot.
func TestStateThatAnotherStoreSupersedes(t *testing.T) {
	f := func(name, steps, want string) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := openLoneNode(t)
				n.play("1.1:n1 put " + steps)
				n.get(t, 7, "a", want)
				n.put(t, 7, "b", "later")
				n.play("restart " + steps[strings.LastIndex(steps, " ")+1:])
				n.get(t, 7, "a", want)
				n.get(t, 7, "b", "later")
			})
		})
	}
	f("moved and back", "1.2:n2 1.3:n1", "")
	f("moved and back between two rings", "1.3:n1", "")
	f("lent while down", "restart 1.2:n2 1.3:n1", "")
	f("restarted while lent", "1.2:n2 restart 1.3:n1", "")
	f("restarted with the saved ring", "1.2:n2 restart 1.1:n1 1.3:n1", "")
	f("served by a node that was removed", "restart 1.3: 1.4:n1", "")
	f("served by another store of the node", "restart 1.2:n1 1.3:n1", "")
	f("moved after a restore", "2.1: 2.2:n2 2.3:n1", "")
	f("moved and back after a restore", "2.2:n1 2.4:n1", "")

	f("restarted", "restart 1.1:n1", "first")
	f("an older ring", "restart 1.0:n2 1.1:n1", "first")
	f("registered after it began to serve", "1.2:n1", "first")
	f("removed and registered again", "restart 1.2: 1.3:n1", "first")
	f("a restore", "2.1: 2.3:n1", "first")
	f("two restores while down", "restart 3.2:n1", "first")
}

// A slot that returns while its state is being deleted is served only afterwards.
func TestSlotReturnsDuringDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, release := openLoneNode(t), make(chan struct{})
		n.service.onDrop = func() { <-release }
		n.play("1.1:n1 put 1.2:n2 1.3:n1")
		if state := n.SlotStatus(7).State; state != ServingSoon {
			t.Errorf("the slot is %v", state)
		}
		close(release)
		n.get(t, 7, "a", "")
	})
}

// An erasure that another node has made succeeds as soon as this store has deleted its state, also if the slot has returned since.
func TestCutLogsWithStateNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := openLoneNode(t)
		f := func(steps string, want error) {
			t.Helper()
			n.play(steps)
			if err := n.cutLog(7, api.LogPosition{Epoch: api.EpochFloor(1) + 2, Seq: 1}); err != want {
				t.Errorf("after %s: %v, want %v", steps, err, want)
			}
		}
		f("1.1:n1 put", errCutBehind)
		f("1.2:n2", nil)
		f("1.3:n1 put", nil)
	})
}

package node

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// writtenEngine has one slot, whose log ends with a record.
type writtenEngine struct {
	*fakeEngine
	last ownership.Seq
}

func (e writtenEngine) Slots() []ownership.Holding {
	return []ownership.Holding{{Slot: 1, Last: e.last}}
}

// rebuiltView returns a node's ring with another hash key.
func rebuiltView(t *testing.T, node *Node) *ring.View {
	t.Helper()
	settings := node.View().Settings
	settings.HashKey = strings.Repeat("77", 16)
	rebuilt, err := ring.NewView(settings, node.View().Table)
	if err != nil {
		t.Fatal(err)
	}
	return rebuilt
}

// TestRebuiltCluster: only a node without writes leaves its directory to a cluster that has got another hash key.
func TestRebuiltCluster(t *testing.T) {
	f := func(last ownership.Seq, want error) {
		t.Helper()
		dir := t.TempDir()
		node, _ := serveEngine(t, newFakeEngine(replication.Serving), func(config *Config) {
			config.DataDir = dir
			config.openEngine = func(replication.Config) (nodeslots.Engine, error) {
				return writtenEngine{newFakeEngine(replication.Serving), last}, nil
			}
		})
		rebuilt := rebuiltView(t, node)
		node.rings.Update(rebuilt)
		if err := node.Close(t.Context()); !errors.Is(node.Err(), datadir.ErrRebuilt) || !errors.Is(err, want) {
			t.Errorf("with %d records: %v, and Close returns %v", last, node.Err(), err)
		}
		node.closeErr = nil // for the cleanup
		again, err := datadir.Open(dir, node.ID(), datadir.LayoutSlots)
		if err != nil {
			t.Fatal(err)
		}
		defer again.Close()
		if err := again.BindCluster(rebuilt); !errors.Is(err, want) {
			t.Errorf("with %d records, the next start: %v", last, err)
		}
	}
	f(0, nil)
	f(1, datadir.ErrForeignDirectory)
}

// TestRebuiltBeforeRegistration: a new node may be refused for its number of slots before it gets the ring that says why.
func TestRebuiltBeforeRegistration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config, control := engineConfig(t, newFakeEngine(replication.Serving))
		control.onRegister = func(api.Registration) error { return api.NewProblem(api.CodeRingGeometry, "no") }
		node := openNode(t, config)
		defer closeNode(t, node)
		time.Sleep(time.Second)
		if node.rings.Update(rebuiltView(t, node)); !errors.Is(node.Err(), datadir.ErrRebuilt) {
			t.Errorf("the node has failed with %v", node.Err())
		}
	})
}

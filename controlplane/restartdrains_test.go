package controlplane

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/planner"
	"github.com/stead-io/stead/tests/wait"
)

func roomsNode(id api.NodeID, number int) api.Registration {
	node := managed(id, number).WithKind(api.KindRooms)
	node.State = api.StateHooks
	return node
}

// roomsCluster has two nodes of rooms, whose slots never become idle.
type roomsCluster struct{ lone }

func newRoomsCluster(t *testing.T) roomsCluster {
	l := newLone(t, func(config *Config) {
		config.Settings.State, config.Settings.Replicas, config.Settings.SlotBits = api.StateHooks, 1, api.SlotBitsMin
	})
	l.registerTogether(roomsNode("n1", 1), roomsNode("n2", 2))
	wait.For(t, "slots on both nodes", func() bool { return len(l.first.local.State().Slots.Held()) == 2 })
	return roomsCluster{l}
}

func (c roomsCluster) post(path, want string) {
	c.t.Helper()
	if response, body := c.send("POST", "/v1/nodes/"+path, ""); response.StatusCode != http.StatusOK || !strings.Contains(string(body), want) {
		c.t.Fatalf("%s: %d %s, want %q", path, response.StatusCode, body, want)
	}
}

func (c roomsCluster) expectDrain(id api.NodeID, isDraining, isForRestart bool) {
	c.t.Helper()
	state := c.first.local.State()
	if draining, forRestart := state.Nodes.Get(id).Draining, planner.DrainsForRestart(state, id); draining != isDraining || forRestart != isForRestart {
		c.t.Fatalf("%s: draining %v, for a restart %v", id, draining, forRestart)
	}
}

// endLeases lets the leases of all drains run out, and returns when the leader has acted on that.
func (c roomsCluster) endLeases() {
	leases := &c.first.local.leading.Load().drains
	expire := func() bool {
		leases.mu.Lock()
		defer leases.mu.Unlock()
		for id, lease := range leases.byNode {
			leases.byNode[id] = drainLease{session: lease.session}
		}
		return len(leases.byNode) > 0
	}
	wait.For(c.t, "a lease", expire)
	wait.For(c.t, "the end of the lease", func() bool {
		leases.mu.Lock()
		defer leases.mu.Unlock()
		return !c.first.local.State().Nodes.Get("n1").Draining || !leases.byNode["n1"].end.IsZero()
	})
}

func TestLeaderEndsDrainOfAbandonedRestart(t *testing.T) {
	t.Parallel()
	c := newRoomsCluster(t)
	c.post("n1/drain?reason=restart", "")
	c.post("n1/drain?reason=restart", "nothing to change")
	c.expectDrain("n1", true, true)
	c.post("n2/drain?reason=restart", "until the other nodes have restarted")
	c.expectDrain("n2", false, false)
	c.endLeases()
	c.expectDrain("n1", false, false)
	wait.For(t, "no more moves", func() bool {
		history := c.first.local.State().History()
		return len(history.Pending())+len(history.RunningChanges()) == 0
	})
}

func TestRestartLeavesDrainOfOperator(t *testing.T) {
	t.Parallel()
	c := newRoomsCluster(t)
	for _, requests := range [][]string{{"drain", "drain?reason=restart"}, {"drain?reason=restart", "drain"}, {"drain?reason=restart", "evict"}} {
		for _, request := range requests {
			c.post("n1/"+request, "")
		}
		c.endLeases()
		c.expectDrain("n1", true, false)
		c.post("n1/undrain", "")
	}
}

func TestDrainLeases(t *testing.T) {
	var leases drainLeases
	node, now, isStopping := &ringstate.Node{Registration: api.Registration{ID: "n1"}, Session: "1", Draining: true}, time.Now(), false
	f := func(after time.Duration, wantEnded int) {
		t.Helper()
		now = now.Add(after)
		if ended := leases.ended([]*ringstate.Node{node}, func(*ringstate.Node) bool { return isStopping }, now); len(ended) != wantEnded {
			t.Fatalf("%d leases have ended, want %d", len(ended), wantEnded)
		}
	}
	f(0, 0)
	f(api.RestartDrainLease-1, 0)
	leases.renew("n1")
	f(1, 0)
	f(api.RestartDrainLease, 1)
	f(0, 0)
	isStopping = true
	f(api.RestartDrainLease, 0)
	node.Session = "2"
	f(0, 1)
}

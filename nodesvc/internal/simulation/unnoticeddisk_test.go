package simulation

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/testkit/history"
)

// unnoticedDisk is a cluster whose nodes report no marks. The primary of slot 0 has lost the value "new" with its disk, and serves
// the slot while all other nodes are down.
type unnoticedDisk struct {
	*nemesis
	older, other *node // the replicas of the slot
}

func withUnnoticedDisk(t *testing.T, test func(unnoticedDisk)) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, scenario{Seed: 300, Replicas: 2, Length: shortLength, TrustsDisks: true})
		defer c.start()()
		u := unnoticedDisk{nemesis: &nemesis{cluster: c, random: rand.New(rand.NewPCG(300, 10))}}
		isr := c.controlPlane.newest().Ring().SlotConfig(0).ISR
		for _, at := range c.nodes {
			switch at.id {
			case isr[0].Node:
				u.older = at
			case isr[1].Node:
				u.other = at
			}
		}
		u.put("old")
		snapshot := u.older.snapshotDisk()
		u.put("new")
		time.Sleep(500 * time.Millisecond)
		for _, at := range c.nodes {
			u.crash(at)
		}
		u.older.restoreDisk(snapshot)
		u.restart(u.older)
		u.awaitValue("old")
		test(u)
	})
}

func (u unnoticedDisk) put(value string) {
	u.Helper()
	_, outcome := send(u.cluster, 0, nil, func(ctx context.Context, p *process) (any, error) {
		return p.engine.Update(ctx, 0, []byte("k"), func() ([]byte, error) { return json.Marshal(change{Key: "k", Value: value}) })
	})
	if outcome != answered {
		u.Fatalf("cannot put %q: %s", value, u.state())
	}
}

func (u unnoticedDisk) awaitValue(want string) {
	u.Helper()
	if !until(time.Minute, func() bool {
		response, outcome := send(u.cluster, 0, nil, func(ctx context.Context, p *process) (history.Response, error) {
			return p.serve(ctx, 0, history.Operation{Kind: history.Get, Key: "k"})
		})
		return outcome == answered && response.Value == want
	}) {
		u.Fatalf("the value is not %q: %s", want, u.state())
	}
}

// startOthers starts the nodes that are down.
func (u unnoticedDisk) startOthers() {
	for _, at := range u.nodes {
		if at != u.older {
			u.restart(at)
		}
	}
}

// expectEverywhere checks that all replicas get a value.
func (u unnoticedDisk) expectEverywhere(want string) {
	u.Helper()
	u.awaitValue(want)
	if !until(time.Minute, func() bool { return u.settled() && u.replicaDifference() == "" }) {
		u.Fatalf("the replicas do not agree: %s %s", u.replicaDifference(), u.state())
	}
	u.awaitValue(want)
	for _, violation := range u.checker.violations {
		u.Error(violation)
	}
}

// TestReplicaKeepsCommittedRecords: the replica with the lost write does not follow the primary, and the slot gets that write back.
func TestReplicaKeepsCommittedRecords(t *testing.T) {
	withUnnoticedDisk(t, func(u unnoticedDisk) {
		u.startOthers()
		u.expectEverywhere("new")
	})
}

// TestOperatorChoosesBetweenDivergedReplicas: after another write, the slot is not served until an operator keeps one of the two.
func TestOperatorChoosesBetweenDivergedReplicas(t *testing.T) {
	for _, want := range []string{"new", "newer"} {
		withUnnoticedDisk(t, func(u unnoticedDisk) {
			u.put("newer")
			u.startOthers()
			isDiverged := func() bool { return u.controlPlane.newest().Slots.At(0).Undecided() == api.StoreDiverged }
			if !until(time.Minute, isDiverged) || until(3*time.Second, func() bool { return !isDiverged() }) {
				u.Fatalf("the slot does not wait for an operator: %s", u.state())
			}
			u.mustPropose(ringstate.Force{Slot: 0, Node: map[string]*node{"new": u.other, "newer": u.older}[want].id})
			u.expectEverywhere(want)
		})
	}
}

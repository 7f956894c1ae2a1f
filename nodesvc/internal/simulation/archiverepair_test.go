package simulation

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/tests/tier"
)

// TestRepairGoesBeforeArchive: while the bucket is away, a slot moves twice, so its first node has the only copy of a record. Then the slot
// lacks a replica, and needs that node. The node takes a copy after some seconds, and the archive reports the gap. Only if repairs wait, as
// with archiveKept, is there none.
func TestRepairGoesBeforeArchive(t *testing.T) {
	tier.Long(t)
	for mode, renewed := range map[archiveMode]int{archiveLossy: 1, archiveKept: 0} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, scenario{Seed: 400, Replicas: 1, Length: shortLength, Archive: mode})
			defer c.start()()
			for id := range 8 { // more than the log keeps
				c.putArchived(id)
			}
			time.Sleep(2 * archiveRound)
			c.archive.isAway.Store(true)
			first := c.writeAndDrain(10)
			second := c.writeAndDrain(11)
			for _, at := range c.nodes {
				if !slices.Contains([]api.NodeID{first, second, c.ownerOf(0, nil).id}, at.id) {
					c.mustPropose(ringstate.Drain{Node: at.id, On: true})
				}
			}
			c.mustPropose(ringstate.Drain{Node: first, On: false})
			if !c.setReplicas(2) {
				t.Fatal("cannot change the number of replicas")
			}
			if isRepaired := until(10*time.Second, c.settled); isRepaired != (mode == archiveLossy) {
				t.Errorf("%s: the slot is repaired without the bucket: %v", mode, isRepaired)
			}
			c.archive.isAway.Store(false)
			if !until(settleMax, c.settled) {
				t.Fatalf("%s: the slots do not settle: %s", mode, c.state())
			}
			if c.checkArchive(); !c.checker.ok() || c.checker.counts.Renewed != renewed {
				t.Errorf("%s: %d slots have begun another line, want %d; %q", mode, c.checker.counts.Renewed, renewed, c.checker.violations)
			}
		})
	}
}

// putArchived writes to slot 0, and has checkArchive look for the write.
func (c *cluster) putArchived(id int) {
	c.Helper()
	_, outcome := send(c, 0, nil, func(ctx context.Context, p *process) (any, error) {
		return p.engine.Update(context.WithValue(ctx, requestIDKey{}, strconv.Itoa(id)), 0, []byte("k"), func() ([]byte, error) {
			return json.Marshal(change{ID: id, Key: "k", Value: strconv.Itoa(id), Fill: strings.Repeat("x", 1000)})
		})
	})
	if outcome != answered {
		c.Fatalf("cannot write: %s", c.state())
	}
	c.archive.noteAcked(0, "k", ackedWrite{strconv.Itoa(id), time.Now()})
}

// writeAndDrain writes to slot 0, drains the node that has it, and returns that node.
func (c *cluster) writeAndDrain(id int) api.NodeID {
	c.Helper()
	c.putArchived(id)
	drained := c.ownerOf(0, nil).id
	c.mustPropose(ringstate.Drain{Node: drained, On: true})
	if !until(time.Minute, func() bool { return c.settled() && c.ownerOf(0, nil).id != drained }) {
		c.Fatalf("the slot does not move: %s", c.state())
	}
	return drained
}

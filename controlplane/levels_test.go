package controlplane

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/tests/wait"
)

// previous is the level of a cluster that waits for the highest one.
const previous = api.LevelSupported - 1

// clusterAt returns a cluster that an earlier release has left at a level, after its first election. Its leaders raise it to oldest at once.
func clusterAt(t *testing.T, level, oldest int, delay time.Duration, hold bool) *cluster {
	c := &cluster{t: t, dir: t.TempDir(), edit: func(config *Config) { config.LevelDelay, config.levelsBelow = delay, api.LevelOldest-oldest }}
	c.open()
	c.setLevel(api.SettingsPatch{HoldLevel: &hold})
	newest := c.leading().first.local.State().Index
	for _, member := range c.members {
		wait.For(t, "the log", func() bool { return member.first.local.State().Index >= newest })
		earlier := *member.first.local.State()
		earlier.Level = level
		member.first.local.machine.setCluster(fsm.NewCluster(&earlier))
	}
	c.electAnother()
	return c
}

func (c *cluster) electAnother() {
	term := c.leading().first.local.Term()
	wait.For(c.t, "another leader", func() bool {
		leader := c.leading()
		return leader.first.local.Term() > term || leader.first.members.Transfer("") == nil && c.leading().first.local.Term() > term
	})
}

func (c *cluster) setLevel(patch api.SettingsPatch) {
	c.t.Helper()
	if status := c.send("PATCH", "/v1/cluster", patch, nil); status != http.StatusOK {
		c.t.Fatalf("status %d", status)
	}
}

// awaitCluster returns the first description of the cluster that fits.
func (c *cluster) awaitCluster(what string, fits func(api.Cluster) bool) (shown api.Cluster) {
	c.t.Helper()
	wait.For(c.t, what, func() bool {
		shown = api.Cluster{}
		return c.send("GET", "/v1/cluster", nil, &shown) == http.StatusOK && fits(shown)
	})
	return shown
}

func awaits(want ...api.AwaitedProcess) func(api.Cluster) bool {
	return func(shown api.Cluster) bool {
		return shown.NextLevel != nil && slices.Equal(shown.NextLevel.Awaited, want)
	}
}

// A hold keeps no way back to a release that cannot run beside this one. It still counts for the next level.
func TestHeldLevelRisesToTheOldest(t *testing.T) {
	t.Parallel()
	c := clusterAt(t, api.LevelLowest, api.LevelOldest, 24*time.Hour, true)
	c.awaitCluster("the oldest level", func(shown api.Cluster) bool { return shown.Level == api.LevelOldest && shown.LevelHeld })
}

func TestLevelRisesWhenAllProcessesFit(t *testing.T) {
	t.Parallel()
	c := clusterAt(t, 13, previous, 0, true)
	if shown := c.awaitCluster("no process to be awaited", awaits()); shown.Level != previous || !shown.LevelHeld || !shown.NextLevel.Due.IsZero() {
		t.Fatalf("a cluster of level 13 whose level is held: %+v, %+v", shown, shown.NextLevel)
	}
	byHand, node := registration("server", 1001), registration("n1", 1002)
	node.Reports, node.TTL = true, api.Duration(api.TTLMax)
	c.send("POST", "/v1/nodes", byHand, nil)
	c.send("POST", "/v1/nodes", node, nil)
	c.setLevel(api.SettingsPatch{HoldLevel: new(false)})
	c.awaitCluster("the silent node", awaits(api.AwaitedProcess{Role: "node", Name: "n1", Silent: true}))
	beating := func(level int, fits func(api.Cluster) bool) func(api.Cluster) bool {
		return func(shown api.Cluster) bool {
			c.send("POST", "/v1/nodes/n1/beat", api.Beat{Load: &api.Load{}, Time: time.Now(), Level: level}, nil)
			return fits(shown)
		}
	}
	c.awaitCluster("the node of the earlier build", beating(previous, awaits(api.AwaitedProcess{Role: "node", Name: "n1"})))
	c.awaitCluster("the next level", beating(api.LevelSupported, func(shown api.Cluster) bool {
		return shown.Level == api.LevelSupported && shown.NextLevel == nil
	}))
}

func TestElectionDoesNotBeginTheDayAgain(t *testing.T) {
	t.Parallel()
	c := clusterAt(t, previous, previous, 24*time.Hour, false)
	c.awaitCluster("the day to begin", awaits())
	for _, member := range c.members {
		wait.For(t, "the roster", func() bool {
			known, _ := member.first.roster.upgrade()
			return !known.FitSince.IsZero()
		})
	}
	elected := time.Now()
	c.electAnother()
	shown := c.awaitCluster("the new leader's plan", awaits())
	if due := shown.NextLevel.Due; shown.Level != previous || due.After(elected.Add(24*time.Hour)) || due.Before(elected.Add(23*time.Hour)) {
		t.Errorf("level %d, and the next one at %v; the election was at %v", shown.Level, due, elected)
	}
}

func TestRaiseEndsTheHold(t *testing.T) {
	t.Parallel()
	c := clusterAt(t, previous, previous, 0, true)
	f := func(level int, isHeld bool) {
		t.Helper()
		c.setLevel(api.SettingsPatch{Level: &level})
		c.awaitCluster(fmt.Sprint("level ", level), func(shown api.Cluster) bool { return shown.Level == level && shown.LevelHeld == isHeld })
	}
	f(previous, true)
	f(api.LevelSupported, false)
}

func TestGroupsNeedNodesThatKnowThem(t *testing.T) {
	watch := buildWatch{oldest: api.LevelOldest}
	f := func(level int, groups api.Groups, isRefused bool) {
		t.Helper()
		if problem := watch.checkLevel("n1", level, api.Settings{Groups: groups}); (problem != nil) != isRefused {
			t.Errorf("level %d with %d groups: %v", level, groups, problem)
		}
	}
	f(api.GroupsLevel-1, 0, false)
	f(api.GroupsLevel-1, 8, true)
	f(api.GroupsLevel, 8, false)
}

func TestOldNodeIsRefused(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	node := registration("n1", 1001)
	node.Reports, node.Nonce = true, "old"
	var problem api.Problem
	wait.For(t, "the refusal", func() bool { // a new leader needs a beat, too
		c.send("POST", "/v1/nodes/n1/beat", api.Beat{Load: &api.Load{}, Time: time.Now()}, nil)
		return c.send("POST", "/v1/nodes", node, nil) == http.StatusNotImplemented && c.send("POST", "/v1/nodes", node, &problem) == http.StatusNotImplemented
	})
	if want := api.TooOld("node n1"); problem.Detail != want.Detail {
		t.Errorf("got %+v", problem)
	}
	node.Nonce, node.ID, node.Address = "new", "n2", "127.0.0.1:1002"
	if status := c.send("POST", "/v1/nodes", node, nil); status != http.StatusCreated {
		t.Errorf("another process: %d", status)
	}
}

package httpapi

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// countingControl counts how often the overview is computed.
type countingControl struct {
	*fakeControl
	counted atomic.Int64
}

func (c *countingControl) Term() uint64 {
	c.counted.Add(1)
	return 1
}

func (c *countingControl) Proxies(time.Time) []api.Proxy { return []api.Proxy{} }

func (c *countingControl) LastHeard(api.NodeID, time.Time) (time.Duration, *api.Load, bool) {
	return 0, nil, false
}

func (c *countingControl) Roster() *api.Roster             { return nil }
func (c *countingControl) Snapshots() api.SnapshotSchedule { return api.SnapshotSchedule{} }
func (c *countingControl) Stats(time.Time) MemberStats     { return MemberStats{} }
func (c *countingControl) Traffic(time.Duration, time.Time) (*api.Traffic, *api.Problem) {
	return nil, api.NewProblem(api.CodeNoLeader, "")
}

func (c *countingControl) Unhealthy(*ringstate.Node, time.Time) string { return "" }

func (c *countingControl) MovesOf(api.NodeID, time.Time) *api.Moves { return nil }

// TestOverviewIsComputedOnce: many streams cost as much as one, and no stream costs nothing. An event follows only when something has
// changed.
func TestOverviewIsComputedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		control := &countingControl{fakeControl: newFakeControl(t, clusterinfo.EventsLevel)}
		s := New(Config{Control: controlOf(control), Logger: slog.New(slog.DiscardHandler)})
		ctx, stop := context.WithCancel(t.Context())
		running := make(chan struct{})
		go func() { defer close(running); s.overviews.run(ctx) }()
		count := func() int64 {
			before := control.counted.Load()
			time.Sleep(20 * time.Second)
			synctest.Wait()
			return control.counted.Load() - before
		}
		if computed := count(); computed != 0 {
			t.Errorf("computed %d times, though no one listened", computed)
		}
		end := s.overviews.follow()
		first := s.overviews.current.Load()
		if first.text == nil {
			t.Error("the first overview is not there at once")
		}
		time.Sleep(10*time.Second + overviewInterval/2) // so that nothing is computed just when the counting begins or ends
		one := count()
		settled := s.overviews.current.Load()
		for range 9 {
			defer s.overviews.follow()()
		}
		if ten := count(); one > 40 || ten > one+3 {
			t.Errorf("computed %d times for one stream, %d times for ten", one, ten)
		}
		if s.overviews.current.Load() != settled {
			t.Error("there is an event, but nothing has changed")
		}
		control.register("n1", 1)
		time.Sleep(overviewInterval)
		synctest.Wait()
		if latest := s.overviews.current.Load(); latest == settled || latest.overview.Nodes.Total != 1 {
			t.Errorf("there is no event for a new node: %+v", latest.overview.Nodes)
		}
		changed := s.overviews.current.Load().overview.Time
		time.Sleep(examinationInterval)
		synctest.Wait()
		if !isExaminedSince(s.overviews.current.Load().overview, changed) {
			t.Error("there is no event for the examination after the change")
		}
		end()
		stop()
		<-running
		if !s.overviews.current.Load().stopped {
			t.Error("the streams go on")
		}
	})
}

// busyControl has more nodes and proxies with requests than the overview shows.
type busyControl struct{ allParts }

func (busyControl) Traffic(time.Duration, time.Time) (*api.Traffic, *api.Problem) {
	traffic := &api.Traffic{Keys: []api.KeyTraffic{{Key: "acme"}}}
	for i := range 100 {
		rates := api.TrafficRates{Rate: float64(i)}
		traffic.Nodes = append(traffic.Nodes, api.NodeTraffic{ID: api.NodeID(fmt.Sprintf("n%d", i)), TrafficRates: rates})
		traffic.Proxies = append(traffic.Proxies, api.ProxyTraffic{ID: api.ProxyID(fmt.Sprintf("p%d", i)), TrafficRates: rates})
	}
	traffic.Nodes[7].Slow, traffic.Proxies[8].Slow = "p99 is 14 times that of the other nodes", "p99 is 14 times that of the other proxies"
	traffic.Nodes[3].Failing = "100 % of its responses have a status of 500 or higher"
	return traffic, nil
}

// TestOverviewTraffic: the failing and the slow ones come first, then the busiest ones. There are no keys, which only operators may see.
func TestOverviewTraffic(t *testing.T) {
	traffic := (&overviewBuilder{beats: busyControl{}}).overviewTraffic(time.Now())
	if traffic.Keys != nil || len(traffic.Nodes) != api.OverviewTrafficMax || len(traffic.Proxies) != api.OverviewTrafficMax {
		t.Errorf("got %d nodes, %d proxies and the keys %v", len(traffic.Nodes), len(traffic.Proxies), traffic.Keys)
	}
	if traffic.Nodes[0].ID != "n3" || traffic.Nodes[1].ID != "n7" || traffic.Nodes[2].ID != "n99" || traffic.Proxies[0].ID != "p8" || traffic.Proxies[1].ID != "p99" {
		t.Errorf("first are %v and %v", traffic.Nodes[:3], traffic.Proxies[:2])
	}
}

package httpapi

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
	"github.com/stead-io/stead/internal/doctor"
	"github.com/stead-io/stead/internal/testkit/fakelog"
)

// BenchmarkOverview computes the overview of a cluster with 10,000 nodes. Members do so once a second while someone looks.
func BenchmarkOverview(b *testing.B) {
	const nodes = 10000
	founding := fakelog.Founding()
	founding.Level, founding.Settings.State, founding.Settings.Replicas, founding.Settings.SlotBits = clusterinfo.ManagedLevel, api.StateManaged, 2, api.SlotBitsMax
	control := &countingControl{fakeControl: &fakeControl{log: fakelog.New(b, founding)}}
	for i := range nodes {
		id := fmt.Sprintf("n%05d", i)
		control.log.Apply(ringstate.Register{Registration: api.Registration{
			ID: api.NodeID(id), Address: fmt.Sprintf("10.0.%d.%d:1", i/250, i%250+1), State: api.StateManaged, StoreID: api.StoreID(fmt.Sprintf("%032x", i)),
		}.WithDefaults()})
	}
	rows := make([]ring.NodeIndex, 2*control.State().Slots.Count())
	for i := range rows {
		rows[i] = ring.NodeIndex((i/2 + i%2) % nodes)
	}
	control.log.Apply(ringstate.Want{PlanBase: control.State().Ring().PlanBase(), Want: wanttable.Pack(rows)})
	s := New(Config{Control: controlOf(control), Logger: slog.New(slog.DiscardHandler)})
	b.Run("event", func(b *testing.B) {
		for b.Loop() {
			s.overviews.encode(s.overviews.builder.overview(time.Now()))
		}
	})
	b.Run("findings", func(b *testing.B) {
		for b.Loop() {
			ask := s.overviews.builder.examination.local
			cluster, _ := ask.Cluster(b.Context())
			list, _ := ask.Nodes(b.Context())
			_, _ = ask.Metrics(b.Context())
			doctor.Examine(&doctor.Facts{Cluster: &cluster, Nodes: &list})
		}
	})
}

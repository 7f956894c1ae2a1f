package balance

import (
	"math"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// report returns a report of 10 requests a second for each of ten slots. took says how long a request of a slot takes.
func report(first api.Slot, took func(api.Slot) time.Duration) api.LoadReport {
	var uses []api.SlotUse
	for slot := first; slot < first+10; slot++ {
		uses = append(uses, api.SlotUse{Slot: slot, Requests: 50, Busy: 50 * took(slot), Bytes: 2048})
	}
	return api.LoadReport{Period: api.Duration(api.LoadInterval), Slots: api.PackSlotUses(uses)}
}

func TestWindow(t *testing.T) {
	const slow, paused = 3, 4
	var w Window
	now := time.Unix(0, 0)
	for i := range 2 * windowReports {
		now = now.Add(api.LoadInterval)
		w.Record("n1", report(0, func(slot api.Slot) time.Duration {
			if slot == slow || slot == paused && i%4 == 0 {
				return 30 * time.Millisecond
			}
			return time.Millisecond
		}), now)
		w.Record("saturated", report(10, func(api.Slot) time.Duration { return 40 * time.Millisecond }), now)
		w.Record("garbled", api.LoadReport{Period: 1, Slots: []byte{0x80}}, now)
		if got := w.Sum(256, now).Nodes; got["n1"].IsComplete != (i >= windowReports-1) || got["garbled"].IsComplete {
			t.Fatalf("after %d reports: %+v", i+1, got)
		}
	}
	loads := w.Sum(256, now)
	for slot, got := range loads.Slots[:20] {
		want := 10.0
		if slot == slow {
			want = 100
		}
		if math.Abs(got.Load-want) > 0.01 || math.Abs(got.Rate-10) > 0.01 || got.Bytes != 2048 {
			t.Errorf("slot %d has %+v, want the load %v", slot, got, want)
		}
	}
	if loads.Measured != WindowLength || math.Abs(loads.Rate-200) > 0.01 {
		t.Errorf("%v requests a second in %v", loads.Rate, loads.Measured)
	}
	if silent := w.Sum(256, now.Add(time.Minute)); silent.Rate != 0 || len(silent.Nodes) != 0 {
		t.Errorf("nodes that are silent still count: %+v", silent.Nodes)
	}
}

// TestSlowStart: the first report of a node covers the time before it has served. That does not make its slots look idle.
// After apache/pulsar#13119.
func TestSlowStart(t *testing.T) {
	var w Window
	now := time.Unix(0, 0)
	w.Record("n1", api.LoadReport{Period: api.Duration(10 * time.Minute)}, now)
	for !w.Sum(256, now).Nodes["n1"].IsComplete {
		now = now.Add(api.LoadInterval)
		w.Record("n1", report(0, func(api.Slot) time.Duration { return time.Millisecond }), now)
	}
	if loads := w.Sum(256, now); loads.Measured != WindowLength || math.Abs(loads.Rate-100) > 0.01 {
		t.Errorf("%v requests a second in %v", loads.Rate, loads.Measured)
	}
}

package loadmeter

import (
	"slices"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stead-io/stead/api"
)

func TestReports(t *testing.T) {
	const ms = time.Millisecond
	start := time.Now()
	m := New(start)
	m.Count(3, 10*ms, 20*ms)
	m.Count(3, 12*ms, 25*ms) // it has waited for the first one
	m.Count(3, 40*ms, 41*ms)
	m.Count(255, 0, 30*time.Second) // a long poll
	m.SetSizes([]uint64{0, 1, 0, 4096})
	if report := m.Next(256, start.Add(api.LoadInterval-ms)); report != nil {
		t.Fatalf("too early: %+v", report)
	}
	f := func(at time.Duration, want ...api.SlotUse) {
		t.Helper()
		report := m.Next(256, start.Add(at))
		got, err := report.Uses(256)
		if err != nil || !slices.Equal(got, want) || time.Duration(report.Period) != api.LoadInterval {
			t.Errorf("got %+v in %v, %v; want %+v", got, report.Period, err, want)
		}
	}
	small := api.SlotUse{Slot: 1, Bytes: 1024}
	f(api.LoadInterval, small, api.SlotUse{Slot: 3, Requests: 3, Busy: 16 * ms, Bytes: 4096}, api.SlotUse{Slot: 255, Requests: 1})
	f(2*api.LoadInterval, small, api.SlotUse{Slot: 3, Bytes: 4096})
}

func TestMemory(t *testing.T) {
	root := fstest.MapFS{}
	f := func(files map[string]string, wantTotal, wantFree uint64) {
		t.Helper()
		for name, text := range files {
			root[name] = &fstest.MapFile{Data: []byte(text)}
		}
		if total, free := memory(root); total != wantTotal || free != wantFree {
			t.Errorf("with %v: %d of %d bytes are free, want %d of %d", files, free, total, wantFree, wantTotal)
		}
	}
	f(nil, 0, 0)
	f(map[string]string{"proc/meminfo": "MemTotal:   16 kB\nMemFree: 1 kB\nMemAvailable:   8 kB\n"}, 16384, 8192)
	f(map[string]string{"proc/self/cgroup": "1:net_cls:/\n0::/pod/node\n", "sys/fs/cgroup/pod/node/memory.max": "max\n"}, 16384, 8192)
	f(map[string]string{
		"sys/fs/cgroup/pod/memory.max": "4000\n", "sys/fs/cgroup/pod/memory.current": "3900\n",
		"sys/fs/cgroup/pod/memory.stat": "anon 3000\ninactive_file 600\nactive_file 300\n",
	}, 4000, 1000)
	f(map[string]string{"sys/fs/cgroup/pod/memory.stat": "inactive_file 600\nslab_reclaimable 2000\n"}, 4000, 2700)
	f(map[string]string{"proc/meminfo": ""}, 4000, 2700) // hidden, as by systemd's ProcSubset=pid
	clear(root)
	f(map[string]string{"proc/meminfo": "MemTotal: 16 kB\nMemFree: 1 kB\n"}, 0, 0) // not known, which is not the same as none
}

package alarms

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// BenchmarkAlarm schedules an alarm, reads it as a Runner does, and deletes it: all that a replica does for it on its disk.
func BenchmarkAlarm(b *testing.B) {
	s := openTest(b, b.TempDir())
	defer closeTest(b, s)
	apply := func(n int, record []byte) {
		if _, err := s.Apply(1, replication.AlarmsPosition{Applied: ownership.Seq(n)}, record); err != nil {
			b.Fatal(err)
		}
	}
	for i := range b.N {
		key := fmt.Appendf(nil, "k%d", i)
		at := start.Add(time.Duration(i) * time.Millisecond)
		apply(2*i+1, put(key, alarmAt("x", at)))
		e, found, err := s.first(1, key, momentOf(at))
		if !found || err != nil {
			b.Fatal(found, err)
		}
		apply(2*i+2, record{Do: opDone, Key: key, Name: e.Name, Order: e.Order}.encode())
	}
}

var waitingSlots = flag.Int("waiting-slots", 100, "slots of BenchmarkWaiting, with 10,000 alarms each")

// BenchmarkWaiting measures what alarms cost that wait: the memory of the process, and the CPU time of a Runner per second.
func BenchmarkWaiting(b *testing.B) {
	const perSlot = 10_000
	dir := b.TempDir()
	s, err := Open(StoreConfig{slotstore.Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)}, *waitingSlots})
	if err != nil {
		b.Fatal(err)
	}
	defer closeTest(b, s)
	due := time.Now().Add(time.Hour)
	for i := range perSlot {
		alarm := alarmAt("expire", due.Add(time.Duration(i)*time.Second))
		if _, err := s.Apply(0, replication.AlarmsPosition{Applied: ownership.Seq(i + 1)}, put(fmt.Appendf(nil, "user-%d", i), alarm)); err != nil {
			b.Fatal(err)
		}
	}
	for slot := 1; slot < *waitingSlots; slot++ {
		view, err := s.View(0)
		if err != nil {
			b.Fatal(err)
		}
		reader, writer := io.Pipe()
		go func() {
			_, err := view.WriteTo(writer)
			_ = writer.CloseWithError(errors.Join(err, view.Close()))
		}()
		if err := s.Restore(api.Slot(slot), perSlot, reader); err != nil {
			b.Fatal(err)
		}
	}
	engine := &testEngine{store: s, state: replication.Serving, changed: make(chan struct{})}
	runner := NewRunner(RunnerConfig{Store: s, Engine: engine, Logger: slog.New(slog.DiscardHandler)})
	go runner.Run(b.Context())
	defer runner.Stop(context.Background())
	time.Sleep(5 * time.Second) // the database settles
	before := cpuTime(usage(b))
	for b.Loop() {
		time.Sleep(time.Second)
	}
	b.ReportMetric(float64((cpuTime(usage(b))-before).Microseconds())/float64(b.N), "CPU-µs/s")
	runtime.GC()
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	b.ReportMetric(float64(memory.HeapAlloc)/1e6, "heap-MB")
	if runtime.GOOS == "linux" { // others count in other units
		b.ReportMetric(float64(usage(b).Maxrss)*1024/1e6, "peak-resident-MB")
	}
	b.ReportMetric(float64(perSlot**waitingSlots), "alarms")
}

func usage(b *testing.B) (used syscall.Rusage) {
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		b.Fatal(err)
	}
	return used
}

func cpuTime(used syscall.Rusage) time.Duration {
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

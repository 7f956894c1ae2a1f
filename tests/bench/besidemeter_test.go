//go:build bench && linux

package bench

import (
	"fmt"
	"math"
	"testing"
	"time"
)

// spending is what the processes of a system use.
type spending struct {
	cpu     float64 // seconds
	syncs   float64 // calls of fsync, fdatasync and syncfs; NaN: they were not counted
	read    float64 // bytes by read(2) and its kin, also from sockets and from the page cache
	written float64 // bytes of the pages of files that were made dirty
}

// minus returns no negative figure.
func (s spending) minus(other spending) spending {
	return spending{
		cpu:     max(0, s.cpu-other.cpu),
		syncs:   max(0, s.syncs-other.syncs),
		read:    max(0, s.read-other.read),
		written: max(0, s.written-other.written),
	}
}

func (s spending) times(factor float64) spending {
	return spending{cpu: s.cpu * factor, syncs: s.syncs * factor, read: s.read * factor, written: s.written * factor}
}

func describeSyncs(syncs float64) string {
	if math.IsNaN(syncs) {
		return "-"
	}
	return fmt.Sprintf("%.2f", syncs)
}

// spendingMeter measures a system.
type spendingMeter struct {
	t        *testing.T
	system   system
	began    time.Time
	before   spending
	stopPerf func() []float64
}

// startMeters starts a meter for each system.
func startMeters(t *testing.T, systems []system, countsSyncs bool) (meters []spendingMeter) {
	for _, s := range systems {
		m := spendingMeter{t: t, system: s, stopPerf: func() []float64 { return nil }}
		if countsSyncs {
			m.stopPerf = startPerf(t, s.pids(), "syscalls:sys_enter_fsync", "syscalls:sys_enter_fdatasync", "syscalls:sys_enter_syncfs")
		}
		m.before = m.read()
		m.began = time.Now()
		meters = append(meters, m)
	}
	return meters
}

// read returns what the system has used since its start, except for syncs.
func (m spendingMeter) read() spending {
	sum := spending{cpu: m.system.cpu(m.t).Seconds()}
	for _, pid := range m.system.pids() {
		counters := fmt.Sprintf("/proc/%d/io", pid)
		sum.read += numberIn(counters, "rchar")
		sum.written += numberIn(counters, "write_bytes")
	}
	return sum
}

func (m spendingMeter) stop() (spent spending, took time.Duration) {
	spent = m.read().minus(m.before)
	took = time.Since(m.began)
	counts := m.stopPerf()
	if len(counts) == 0 {
		spent.syncs = math.NaN()
	}
	for _, count := range counts {
		spent.syncs += count
	}
	return spent, took
}

// Package storewatch looks at a node's disks at intervals. It reports their free space and the sizes of the slots with the heartbeats, and
// fails the node when one of its parts has found damage.
package storewatch

import (
	"context"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/node/lifecycle"
	"github.com/stead-io/stead/nodesvc/internal/node/loadmeter"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
)

const (
	storeInterval = time.Second     // how often the node looks at its disks
	storeRepeat   = 2 * time.Second // how often heartbeats say what it has found, unless that has changed in a way that matters

	// The node adds up the sizes of its slots after sizePause, plus sizePauseFactor times as long as that takes. If they have changed
	// meanwhile, changedPauseFactor counts instead.
	sizePause          = 5 * time.Second
	sizePauseFactor    = 1000
	changedPauseFactor = 100
)

// Report has what heartbeats say about the data directory and the disks.
type Report struct {
	latest atomic.Pointer[api.StoreReport] // nil: they say nothing
	Bytes  atomic.Uint64                   // for api.Load

	sent   api.StoreReport
	sentAt time.Time
}

// Next returns the report for a heartbeat, or nil if a recent heartbeat had nearly the same one.
func (r *Report) Next(now time.Time) *api.StoreReport {
	report := r.latest.Load()
	if report == nil || report.Full == r.sent.Full && report.DifferingCount == r.sent.DifferingCount && now.Sub(r.sentAt) < storeRepeat {
		return nil
	}
	r.sent, r.sentAt = *report, now
	return report
}

// Watch looks at the data directory and the disks at intervals.
type Watch struct {
	ServiceDir  string // see node.Hooks
	DiskReserve uint64 // see nodesvc.Config
	CheckEvery  time.Duration

	Dir     *datadir.Dir
	Slots   *nodeslots.Slots
	Checks  *nodeslots.Checks
	Report  *Report
	Meter   *loadmeter.Meter
	Life    *lifecycle.Lifecycle
	Logger  *slog.Logger
	Repairs *nodeslots.Repairs
}

// Run keeps the report for heartbeats current, and fails the node when one of its parts has found damage. A disk that hangs
// delays only this goroutine.
func (w *Watch) Run(ctx context.Context) {
	ticker := pace.NewTicker(storeInterval)
	defer ticker.Stop()
	var last api.StoreReport
	var sizes sizeSchedule
	for ctx.Err() == nil {
		if damage := nodeslots.FindDamage(w.Slots, w.Life); damage != nil {
			w.Life.Fail(damage)
			return
		}
		report, now := api.StoreReport{Used: last.Used, Differing: w.Checks.Engine.Differing()}, time.Now()
		report.DifferingCount = len(report.Differing)
		report.CheckEvery, report.CheckBehind = api.Duration(w.CheckEvery), api.Duration(w.Checks.Behind(now))
		w.Repairs.Report(&report)
		report.Room, report.Full = w.room()
		_, report.Size, _ = durable.DiskSpace(w.Dir.Path) // 0 if the node has no disk
		if report.Full != last.Full {
			w.logRoom(report.Full)
		}
		if report.Full != last.Full || sizes.isDue(now, w.position) {
			began, position := time.Now(), w.position()
			report.Used = w.onDisk(w.measure())
			sizes.measured(began, time.Since(began), position)
		}
		last, report = report, report.Limited()
		w.Report.latest.Store(&report)
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

// measure passes the sizes of the slots on to the heartbeats, and returns their sum.
func (w *Watch) measure() (bytes uint64) {
	sizes := w.Checks.Engine.Sizes()
	for _, size := range sizes {
		bytes += size
	}
	w.Meter.SetSizes(sizes)
	w.Report.Bytes.Store(bytes)
	return bytes
}

// position returns a number that is another one, most likely, once a slot has changed, come or gone.
func (w *Watch) position() (sum uint64) {
	for _, held := range w.Slots.Opened.Load().Engine.Slots() {
		sum += uint64(held.Committed) + 1
	}
	return sum
}

// sizeSchedule says when to add up the sizes of the slots.
type sizeSchedule struct {
	due, dueIfChanged time.Time
	position          uint64        // when they were last added up
	took              time.Duration // then
}

func (s *sizeSchedule) isDue(now time.Time, position func() uint64) bool {
	if now.Before(s.dueIfChanged) {
		return false
	}
	s.dueIfChanged = now.Add(sizePause)
	return now.After(s.due) || position() != s.position
}

// measured plans the next sum by the shorter of the last two: one that has waited for the CPU or a lock would leave the sizes stale for minutes.
func (s *sizeSchedule) measured(at time.Time, took time.Duration, position uint64) {
	took, s.took = min(took, s.took), took
	s.due, s.dueIfChanged = at.Add(sizePause+min(sizePauseFactor*took, time.Hour)), at.Add(sizePause+changedPauseFactor*took)
	s.position = position
}

func (w *Watch) logRoom(full string) {
	if full == "" {
		w.Logger.Info("the disks have room again")
		return
	}
	w.Logger.Error("a disk is nearly full; writes may get 507 until there is room, or other nodes have taken the slots", "dir", full)
}

// room returns how many bytes the node can store before a disk is nearly full, and a directory whose disk is.
func (w *Watch) room() (bytes uint64, full string) {
	bytes = math.MaxUint64
	for _, dir := range []string{w.ServiceDir, w.Dir.Path} {
		left, isFull := datadir.RoomIn(dir, w.DiskReserve)
		if bytes = min(bytes, left); isFull {
			full = dir
		}
	}
	return bytes, full
}

// onDisk returns about how much of the disks the node needs for slots of this size. It assumes that a service with files of its own needs
// as much as the store: it may have too many files to list them.
func (w *Watch) onDisk(bytes uint64) uint64 {
	if w.Dir.Path == "" {
		return 0
	}
	if w.ServiceDir != "" {
		bytes *= 2
	}
	return bytes
}

package node

import (
	"context"
	"math"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
)

const (
	storeInterval = time.Second // how often the node looks at its disks

	// The node adds up the sizes of its slots after sizePause, plus sizePauseFactor times as long as that takes. If they have changed
	// meanwhile, changedPauseFactor counts instead.
	sizePause          = 5 * time.Second
	sizePauseFactor    = 1000
	changedPauseFactor = 100
)

// watchStore looks at the data directory and the disks at intervals. It keeps the report for heartbeats current, and fails the node when
// one of its parts has found damage. A disk that hangs delays only this goroutine.
func (n *Node) watchStore(ctx context.Context, opened *nodeslots.Opened) {
	ticker := pace.NewTicker(storeInterval)
	defer ticker.Stop()
	var last api.StoreReport
	var sizes sizeSchedule
	for ctx.Err() == nil {
		if damage := nodeslots.FindDamage(n.slots, n.life); damage != nil {
			n.life.Fail(damage)
			return
		}
		report, now := api.StoreReport{Used: last.Used, Differing: opened.Checks.Engine.Differing()}, time.Now()
		report.DifferingCount = len(report.Differing)
		report.CheckEvery, report.CheckBehind = api.Duration(n.config.CheckEvery), api.Duration(opened.Checks.Behind(now))
		opened.Repairs.Report(&report)
		report.Room, report.Full = n.diskRoom()
		_, report.Size, _ = durable.DiskSpace(n.dir.Path) // 0 if the node has no disk
		if report.Full != last.Full {
			n.logRoom(report.Full)
		}
		if report.Full != last.Full || sizes.isDue(now, func() uint64 { return positionOf(opened) }) {
			began, position := time.Now(), positionOf(opened)
			report.Used = n.sizeOnDisk(n.measureSlots(opened))
			sizes.measured(began, time.Since(began), position)
		}
		last, report = report, report.Limited()
		n.Membership.Store.Latest.Store(&report)
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

// measureSlots passes the sizes of the slots on to the heartbeats, and returns their sum.
func (n *Node) measureSlots(opened *nodeslots.Opened) (bytes uint64) {
	sizes := opened.Checks.Engine.Sizes()
	for _, size := range sizes {
		bytes += size
	}
	n.Limiter.Meter.SetSizes(sizes)
	n.Membership.Store.Bytes.Store(bytes)
	return bytes
}

// positionOf returns a number that is another one, most likely, once a slot has changed, come or gone.
func positionOf(opened *nodeslots.Opened) (sum uint64) {
	for _, held := range opened.Engine.Slots() {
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

func (n *Node) logRoom(full string) {
	if full == "" {
		n.logger.Info("the disks have room again")
		return
	}
	n.logger.Error("a disk is nearly full; writes may get 507 until there is room, or other nodes have taken the slots", "dir", full)
}

// diskRoom returns how many bytes the node can store before a disk is nearly full, and a directory whose disk is.
func (n *Node) diskRoom() (bytes uint64, full string) {
	bytes = math.MaxUint64
	for _, dir := range []string{n.config.ServiceDir, n.dir.Path} {
		left, isFull := datadir.RoomIn(dir, n.config.DiskReserve)
		if bytes = min(bytes, left); isFull {
			full = dir
		}
	}
	return bytes, full
}

// sizeOnDisk returns about how much of the disks the node needs for slots of this size. It assumes that a service with files of its own
// needs as much as the store: it may have too many files to list them.
func (n *Node) sizeOnDisk(bytes uint64) uint64 {
	if n.dir.Path == "" {
		return 0
	}
	if n.config.ServiceDir != "" {
		bytes *= 2
	}
	return bytes
}

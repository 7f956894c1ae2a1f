package purge

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

const (
	// purgeRest: after a purge, the next one waits this many times as long as it took, and purgeRestMax at most.
	purgeRest    = 20
	purgeRestMax = 12 * time.Hour
	// purgeLooks is how often the node looks for deletions in each Config.Delay.
	purgeLooks = 10
	// fullDiskLook is the time between two looks while the disk is full.
	fullDiskLook = 2 * time.Second
	// diskLook is the time between two looks at the disk during a longer pause.
	diskLook = 30 * time.Second
)

// deletionKeeper is a store that knows from which slots something was deleted, as a slotstore.Store does.
type deletionKeeper interface {
	Deletions() []slotstore.Deletion
	Purged(slotstore.Deletion) error
}

// deletionSweeper purges the slots from which something was deleted, some time later. It does nothing while nothing is deleted. If the
// service does not tell of its deletions, every record counts as one, and so does the start of the process.
type deletionSweeper struct {
	*purger

	purged  map[api.Slot]ownership.Seq // of such a service: how far each slot was applied at its last purge
	changed time.Time                  // when a slot was first seen to differ from that; zero: none does
}

// sweep is the work of one purge.
type sweep struct {
	oldest          time.Time
	service, alarms []slotstore.Deletion
	applied         map[api.Slot]ownership.Seq   // the new values of purged
	positions       map[api.Slot]api.LogPosition // up to which the logs are cut
}

func (d *deletionSweeper) run(ctx context.Context) {
	for pause := d.Delay / purgeLooks; d.rest(ctx, pause); {
		look, wait := d.pace()
		work, began := d.find(), time.Now()
		// A time in the future is from before the clock was set back.
		if pause = look; work.oldest.IsZero() || !work.oldest.After(began) && began.Sub(work.oldest) < wait {
			continue
		}
		work.positions = d.positionsOf(work)
		d.Archive.AwaitRecords(ctx, work.positions, look)
		began = time.Now()
		isDaily := d.LongDelay > 0 && began.Sub(work.oldest) >= d.LongDelay
		err := d.sweep(ctx, work)
		if err != nil && ctx.Err() == nil {
			d.Logger.Warn("deleted bytes stay until the next purge", "reason", err)
		}
		if err != nil || !isDaily { // a daily purge has had its rest, and deleted keys must not wait for another
			pause = max(look, min(purgeRest*time.Since(began), purgeRestMax))
		}
	}
}

// rest waits for a pause, which a full disk cuts short. It returns false if ctx ends first.
func (d *deletionSweeper) rest(ctx context.Context, pause time.Duration) bool {
	for {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(min(pause, diskLook)):
		}
		pause -= diskLook
		if pause <= 0 || d.IsDiskFull() {
			return true
		}
	}
}

// pace returns the time between two looks for deletions, and how long a deletion waits for others.
func (d *deletionSweeper) pace() (look, wait time.Duration) {
	look = d.Delay / purgeLooks
	if d.IsDiskFull() {
		return min(look, fullDiskLook), 0
	}
	return look, d.Delay - 2*look
}

func (d *deletionSweeper) find() (work sweep) {
	if keeper, isKeeper := d.Service.(deletionKeeper); isKeeper {
		work.service = d.withoutWaiting(keeper.Deletions(), time.Now())
	} else {
		work.service, work.applied = d.findChanged()
	}
	if d.Alarms != nil {
		work.alarms = d.Alarms.Deletions()
	}
	for _, deletions := range [][]slotstore.Deletion{work.service, work.alarms} {
		for _, deletion := range deletions {
			if work.oldest.IsZero() || deletion.Since.Before(work.oldest) {
				work.oldest = deletion.Since
			}
		}
	}
	return work
}

// withoutWaiting leaves out the deletions that may wait, until one of them is due. Then all are purged together, because slots share tables.
func (d *deletionSweeper) withoutWaiting(all []slotstore.Deletion, now time.Time) []slotstore.Deletion {
	isDue := func(deletion slotstore.Deletion) bool {
		age := now.Sub(deletion.Since)
		isClockSetBack := age < 0
		return deletion.MayWait && (age >= d.LongDelay || isClockSetBack)
	}
	if d.LongDelay == 0 || slices.ContainsFunc(all, isDue) || d.IsDiskShort() {
		return all
	}
	return slices.DeleteFunc(all, func(deletion slotstore.Deletion) bool { return deletion.MayWait })
}

// findChanged returns the slots that have got records since their last purge, or were dropped.
func (d *deletionSweeper) findChanged() (changed []slotstore.Deletion, applied map[api.Slot]ownership.Seq) {
	applied = make(map[api.Slot]ownership.Seq)
	for _, held := range d.Engine.Slots() {
		applied[held.Slot] = held.Applied
	}
	since := cmp.Or(d.changed, time.Now())
	for i := range d.Slots {
		if purged, isKnown := d.purged[api.Slot(i)]; !isKnown || purged != applied[api.Slot(i)] {
			changed, d.changed = append(changed, slotstore.Deletion{Slot: api.Slot(i), Since: since}), since
		}
	}
	return changed, applied
}

func (d *deletionSweeper) positionsOf(work sweep) map[api.Slot]api.LogPosition {
	positions := make(map[api.Slot]api.LogPosition)
	for _, deletion := range slices.Concat(work.service, work.alarms) {
		if int(deletion.Slot) < d.Slots {
			positions[deletion.Slot] = d.Engine.Applied(deletion.Slot)
		}
	}
	return positions
}

// sweep returns one of the errors, if there are any.
func (d *deletionSweeper) sweep(ctx context.Context, work sweep) (err error) {
	inService := make(map[api.Slot]bool)
	for _, deletion := range work.service {
		inService[deletion.Slot] = true
	}
	failures := d.purge(ctx, work.positions, func(slot api.Slot) bool { return !inService[slot] })
	if d.PurgeFiles != nil && len(work.service) > 0 {
		if err := d.PurgeFiles(ctx); err != nil {
			return err
		}
	}
	for _, deletion := range work.service {
		if failures[deletion.Slot] == nil {
			err = cmp.Or(err, d.notePurged(deletion, work.applied[deletion.Slot]))
		}
	}
	for _, deletion := range work.alarms {
		if failures[deletion.Slot] == nil {
			err = cmp.Or(err, d.Alarms.Purged(deletion))
		}
	}
	for _, failure := range failures {
		return errors.Join(err, failure)
	}
	d.changed = time.Time{}
	return err
}

func (d *deletionSweeper) notePurged(deletion slotstore.Deletion, applied ownership.Seq) error {
	if keeper, isKeeper := d.Service.(deletionKeeper); isKeeper {
		return keeper.Purged(deletion)
	}
	if d.purged == nil {
		d.purged = make(map[api.Slot]ownership.Seq)
	}
	d.purged[deletion.Slot] = applied
	return nil
}

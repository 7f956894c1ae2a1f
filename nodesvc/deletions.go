package nodesvc

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/slotstore"
)

const (
	// PurgeDelayDefault is the default of Config.PurgeDelay.
	PurgeDelayDefault = 5 * time.Minute
	// purgeRest: after a purge, the next one waits this many times as long as it took, and purgeRestMax at most.
	purgeRest    = 20
	purgeRestMax = 12 * time.Hour
	// purgeLooks is how often the node looks for deletions in each PurgeDelay.
	purgeLooks = 10
	// archiveRoundsMax is for how many rounds of the archiver a purge waits until the archive has the records that it removes.
	archiveRoundsMax = 5
)

// deletionKeeper is a store that knows from which slots something was deleted, as a slotstore.Store does.
type deletionKeeper interface {
	Deletions() []slotstore.Deletion
	Purged(slotstore.Deletion) error
}

// deletionSweeper purges the slots from which something was deleted, some time later. It does nothing while nothing is deleted. If the
// service does not tell of its deletions, every record counts as one, and so does the start of the process.
type deletionSweeper struct {
	purger  *purger
	engine  engine
	config  Config
	logger  *slog.Logger
	archive *nodeArchive // may be nil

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
	delay := cmp.Or(d.config.PurgeDelay, PurgeDelayDefault)
	look := delay / purgeLooks
	for pause := look; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		work, began := d.find(), time.Now()
		// A time in the future is from before the clock was set back.
		if pause = look; work.oldest.IsZero() || !work.oldest.After(began) && began.Sub(work.oldest) < delay-2*look {
			continue
		}
		work.positions = d.positionsOf(work)
		d.awaitArchive(ctx, work.positions, look)
		began = time.Now()
		if err := d.purge(ctx, work); err != nil && ctx.Err() == nil {
			d.logger.Warn("deleted bytes stay until the next purge", "reason", err)
		}
		pause = max(look, min(purgeRest*time.Since(began), purgeRestMax))
	}
}

func (d *deletionSweeper) find() (work sweep) {
	if keeper, isKeeper := d.config.Service.(deletionKeeper); isKeeper {
		work.service = keeper.Deletions()
	} else {
		work.service, work.applied = d.findChanged()
	}
	if d.purger.alarms != nil {
		work.alarms = d.purger.alarms.store.Deletions()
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

// findChanged returns the slots that have got records since their last purge, or were dropped.
func (d *deletionSweeper) findChanged() (changed []slotstore.Deletion, applied map[api.Slot]ownership.Seq) {
	applied = make(map[api.Slot]ownership.Seq)
	for _, held := range d.engine.Slots() {
		applied[held.Slot] = held.Applied
	}
	since := cmp.Or(d.changed, time.Now())
	for i := range d.purger.slots {
		if purged, isKnown := d.purged[api.Slot(i)]; !isKnown || purged != applied[api.Slot(i)] {
			changed, d.changed = append(changed, slotstore.Deletion{Slot: api.Slot(i), Since: since}), since
		}
	}
	return changed, applied
}

func (d *deletionSweeper) positionsOf(work sweep) map[api.Slot]api.LogPosition {
	positions := make(map[api.Slot]api.LogPosition)
	for _, deletion := range slices.Concat(work.service, work.alarms) {
		if int(deletion.Slot) < d.purger.slots {
			positions[deletion.Slot] = d.purger.cutter.Applied(deletion.Slot)
		}
	}
	return positions
}

// awaitArchive waits until the archive has the records up to the positions, for archiveRoundsMax at most. A busy slot never has all of
// its records there.
func (d *deletionSweeper) awaitArchive(ctx context.Context, positions map[api.Slot]api.LogPosition, look time.Duration) {
	engine, canArchive := d.engine.(archivingEngine)
	if !canArchive || d.archive == nil {
		return
	}
	began := time.Now()
	for slot, at := range positions {
		for engine.Archiving().Holds(slot, at) {
			// Until the node has registered, it does not know whether there is an archive.
			if ordered := d.archive.current.Load(); ordered != nil && time.Since(began) > archiveRoundsMax*ordered.Round() {
				return
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(min(look, time.Second)):
			}
		}
	}
}

// purge returns one of the errors, if there are any.
func (d *deletionSweeper) purge(ctx context.Context, work sweep) (err error) {
	inService := make(map[api.Slot]bool)
	for _, deletion := range work.service {
		inService[deletion.Slot] = true
	}
	failures := d.purger.purge(ctx, work.positions, func(slot api.Slot) bool { return !inService[slot] })
	if d.config.PurgeFiles != nil && len(work.service) > 0 {
		if err := d.config.PurgeFiles(ctx); err != nil {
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
			err = cmp.Or(err, d.purger.alarms.store.Purged(deletion))
		}
	}
	for _, failure := range failures {
		return errors.Join(err, failure)
	}
	d.changed = time.Time{}
	return err
}

func (d *deletionSweeper) notePurged(deletion slotstore.Deletion, applied ownership.Seq) error {
	if keeper, isKeeper := d.config.Service.(deletionKeeper); isKeeper {
		return keeper.Purged(deletion)
	}
	if d.purged == nil {
		d.purged = make(map[api.Slot]ownership.Seq)
	}
	d.purged[deletion.Slot] = applied
	return nil
}

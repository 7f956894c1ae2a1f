package nodesvc

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/replication/slotlog"
)

// purgesMax is how many slots are purged at a time. Pebble does the work of all of them at once.
const purgesMax = 1024

// logCutter is an engine that can remove records for good.
type logCutter interface {
	Applied(api.Slot) api.LogPosition
	CutLogs(map[api.Slot]api.LogPosition) map[api.Slot]error
}

// purger removes what was deleted from slots from the node's stores: the log, the alarms and the service's state.
type purger struct {
	cutter  logCutter
	log     slotlog.Purger
	alarms  *nodeAlarms // may be nil
	service Keyed
	slots   int // of the ring
}

// newPurger returns nil if the node cannot purge: its service does not know its keys.
func newPurger(opened *openedSlots, service Service, slots int) *purger {
	keyed, isKeyed := service.(Keyed)
	cutter, canCut := opened.engine.(logCutter)
	log, canPurge := opened.log.(slotlog.Purger)
	if !isKeyed || !canCut || !canPurge {
		return nil
	}
	return &purger{cutter: cutter, log: log, alarms: opened.alarms, service: keyed, slots: slots}
}

// purge returns when no store has a byte of what was deleted from the slots up to their positions, except for those with an error. It
// leaves the service alone if skipsService returns true.
func (p *purger) purge(ctx context.Context, positions map[api.Slot]api.LogPosition, skipsService func(api.Slot) bool) map[api.Slot]error {
	var (
		mu       sync.Mutex
		failures = p.cutter.CutLogs(positions)
		slots    = slices.DeleteFunc(slices.Sorted(maps.Keys(positions)), func(slot api.Slot) bool { return failures[slot] != nil })
	)
	for some := range slices.Chunk(slots, purgesMax) {
		var running sync.WaitGroup
		for _, slot := range some {
			running.Go(func() {
				if err := p.purgeStores(ctx, slot, skipsService(slot)); err != nil {
					mu.Lock()
					defer mu.Unlock()
					failures[slot] = err
				}
			})
		}
		running.Wait()
	}
	return failures
}

func (p *purger) purgeStores(ctx context.Context, slot api.Slot, skipsService bool) error {
	err := p.log.Purge(ctx, slot)
	if err == nil && p.alarms != nil {
		err = p.alarms.store.Purge(ctx, slot)
	}
	if err == nil && !skipsService {
		err = p.service.Purge(ctx, slot)
	}
	return err
}

// startPurges starts the goroutines that erase keys and purge deletions.
func (n *Node) startPurges(ctx context.Context, opened *openedSlots, layout storeLayout) {
	p := newPurger(opened, n.config.Service, 1<<layout.SlotBits)
	if p == nil {
		return
	}
	sweeper := &deletionSweeper{purger: p, engine: opened.engine, config: n.config, logger: n.logger, archive: n.archive}
	n.running.Go(func() { sweeper.run(ctx) })
	if control, canErase := n.control.(erasureReporter); canErase {
		e := &eraser{
			purger: p, control: control, self: api.Replica{Node: n.config.ID, Store: n.registration.StoreID},
			eraseFiles: n.config.EraseFiles, forget: n.archive.readings.forget, wanted: n.membership.erasures, logger: n.logger,
		}
		n.running.Go(func() { e.run(ctx) })
	}
}

// isTimeout reports whether a purge has needed more time than it had.
func isTimeout(err error) bool { return errors.Is(err, context.DeadlineExceeded) }

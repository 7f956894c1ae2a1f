package archiving

import (
	"bytes"
	"context"
	"iter"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
	"github.com/stead-io/stead/nodesvc/internal/archiving/shipper"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// purgeRoundsMax is for how many rounds of the archiver a purge waits until the archive has the records that it removes.
const purgeRoundsMax = 5

// StartShipper has the node upload the changes of a ring of so many slots, while the cluster has an archive. The node calls it when its
// slots are open, and before it registers.
func (a *Agent) StartShipper(slots int) (stop func()) {
	opened, problem := a.Open()
	if problem != nil || opened.Log == nil {
		return func() {}
	}
	config := shipper.Config{Log: opened.Log, Slots: slots, Alarms: alarmKeys{opened.Alarms.Store}, Logger: a.Logger}
	if a.replaysKeys() {
		config.State = stateKeys{a.Service}
	}
	s := shipper.New(config)
	a.shipper.Store(s)
	a.observe(func(ordered *orderedArchive) {
		if ordered == nil {
			s.Take(nil)
		} else {
			s.Take(&shipper.Order{ArchiveOrder: ordered.ArchiveOrder, Archive: ordered.archive})
		}
	})
	a.reportBy(func(report *api.ArchiveReport) {
		report.HoldMax = a.HoldBytes
		s.Report(report)
	})
	return s.Close
}

// requireShipper returns the shipper, or why the node uploads nothing.
func (a *Agent) requireShipper() (*shipper.Shipper, error) {
	if _, problem := a.require(); problem != nil {
		return nil, problem
	}
	if s := a.shipper.Load(); s != nil {
		return s, nil
	}
	return nil, api.NewProblem(api.CodeUnsupported, "the node has no slots to upload")
}

// flush returns once the node has uploaded all that a slot had applied at the call, with that position. Just after a move, the former
// primary may have yet to upload its part: the reader checks that its line has the position. Errors are *api.Problem.
func (a *Agent) flush(ctx context.Context, slot api.Slot) (archive.Position, error) {
	s, err := a.requireShipper()
	if err != nil {
		return archive.Position{}, err
	}
	return s.Flush(ctx, slot)
}

// FlushAll uploads the last changes of a node that stops.
func (a *Agent) FlushAll(ctx context.Context) error {
	s := a.shipper.Load()
	if s == nil {
		return nil
	}
	return s.FlushAll(ctx)
}

// AwaitRecords waits until the archive has the records up to the positions, for purgeRoundsMax at most. A busy slot never has all of its
// records there.
func (a *Agent) AwaitRecords(ctx context.Context, positions map[api.Slot]api.LogPosition, interval time.Duration) {
	opened, problem := a.Open()
	if problem != nil || opened.Log == nil {
		return
	}
	began := time.Now()
	for slot, at := range positions {
		for opened.Log.Holds(slot, at) {
			// Until the node has registered, it does not know whether there is an archive.
			if ordered := a.current.Load(); ordered != nil && time.Since(began) > purgeRoundsMax*ordered.Round() {
				return
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(min(interval, time.Second)):
			}
		}
	}
}

// liveImage returns a part of a key as it is now, between two of its changes, and the position in the slot's log. The empty key's State
// is the slot's snapshot if the service is archived as a whole. The error is fs.ErrNotExist, with a position, if the key lacks the part.
// The caller must not hold the key's lock, and closes the view.
func (a *Agent) liveImage(ctx context.Context, slot api.Slot, key []byte, part archive.Part) (replication.View, archive.Position, error) {
	s, err := a.requireShipper()
	if err != nil {
		return nil, archive.Position{}, err
	}
	return s.Image(ctx, slot, key, part)
}

// renew has a slot that this node serves begin a new line. It does not wait.
func (a *Agent) renew(slot api.Slot, reason string) {
	if s := a.shipper.Load(); s != nil {
		s.Renew(slot, reason)
	}
}

// stateKeys implements shipper.Keys for the service's state.
type stateKeys struct{ service Service }

func (k stateKeys) Keys(slot api.Slot) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for state, err := range k.service.Keys(slot) {
			if !yield(bytes.Clone(state.Key), err) {
				return
			}
		}
	}
}

func (k stateKeys) View(slot api.Slot, key []byte) (replication.View, error) {
	return k.service.ViewKeyNow(slot, key)
}

func (k stateKeys) Size(slot api.Slot, key []byte) int64 {
	state, _ := k.service.Key(slot, key) // 0 after an error
	return state.Bytes + state.FreeBytes
}

// alarmKeys implements shipper.Keys for alarms.
type alarmKeys struct{ store *alarms.Store }

func (k alarmKeys) Keys(slot api.Slot) iter.Seq2[[]byte, error] { return k.store.KeysOf(slot) }
func (k alarmKeys) View(slot api.Slot, key []byte) (replication.View, error) {
	return k.store.ViewKey(slot, key)
}
func (k alarmKeys) Size(api.Slot, []byte) int64 { return 0 }

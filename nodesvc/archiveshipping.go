package nodesvc

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"math"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/nodesvc/alarms"
	"github.com/stead-io/stead/nodesvc/archiving/shipper"
	"github.com/stead-io/stead/nodesvc/replication"
)

// lastUploadWait is how long a node that stops tries to upload its last changes. Its log and the other replicas still have them.
const lastUploadWait = 5 * time.Second

// archivingEngine is an engine that can work for an archive.
type archivingEngine interface {
	Archiving() *replication.Archiving
}

func (a *nodeArchive) holdBytes() int64 {
	return int64(min(cmp.Or(a.config.Hold, ArchiveHoldDefault), math.MaxInt64))
}

// engineConfig returns what the engine needs for an archive, or nil if the cluster can have none.
func (a *nodeArchive) engineConfig(state api.State, service Service) *replication.ArchiveConfig {
	if state != api.StateManaged {
		return nil
	}
	_, isByKey := service.(Replayer)
	return &replication.ArchiveConfig{
		HoldBytes: a.holdBytes(), KeyOfAlarms: alarms.KeyOfRecord,
		Origin: func(ctx context.Context, slot api.Slot, key []byte) (replication.Origin, error) {
			if isByKey && (len(key) == 0 || len(key) > api.KeyLengthMax) {
				return replication.Origin{}, api.NewProblem(api.CodeBadKey, "an archived key has 1 to %d bytes, not %d", api.KeyLengthMax, len(key))
			}
			return a.origins.of(ctx, slot, key), nil
		},
	}
}

// startShipper has the node upload its changes while the cluster has an archive. It is called before the node registers.
func (n *Node) startShipper(ctx context.Context, opened *openedSlots, layout storeLayout) {
	archiving, canArchive := opened.engine.(archivingEngine)
	if !canArchive || opened.state != api.StateManaged {
		return
	}
	config := shipper.Config{Log: archiving.Archiving(), Slots: 1 << layout.SlotBits, Alarms: alarmKeys{opened.alarms.store}, Logger: n.logger}
	if service, isByKey := n.config.Service.(Replayer); isByKey {
		config.State = stateKeys{service}
	}
	s := shipper.New(config)
	n.archive.shipper.Store(s)
	n.archive.observe(func(ordered *orderedArchive) {
		if ordered == nil {
			s.Take(nil)
		} else {
			s.Take(&shipper.Order{ArchiveOrder: ordered.ArchiveOrder, Archive: ordered.archive})
		}
	})
	n.archive.reportBy(func(report *api.ArchiveReport) {
		report.HoldMax = n.archive.holdBytes()
		s.Report(report)
	})
	n.running.Go(func() {
		<-ctx.Done()
		s.Close()
	})
}

// requireShipper returns the shipper, or why the node uploads nothing.
func (a *nodeArchive) requireShipper() (*shipper.Shipper, error) {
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
func (a *nodeArchive) flush(ctx context.Context, slot api.Slot) (archive.Position, error) {
	s, err := a.requireShipper()
	if err != nil {
		return archive.Position{}, err
	}
	return s.Flush(ctx, slot)
}

// flushAll uploads the last changes of a node that stops.
func (a *nodeArchive) flushAll(ctx context.Context) error {
	s := a.shipper.Load()
	if s == nil {
		return nil
	}
	ctx, cancel := withTimeShare(ctx, 2, lastUploadWait)
	defer cancel()
	return s.FlushAll(ctx)
}

// liveImage returns a part of a key as it is now, between two of its changes, and the position in the slot's log. The empty key's State
// is the slot's snapshot if the service is archived as a whole. The error is fs.ErrNotExist, with a position, if the key lacks the part.
// The caller must not hold the key's lock, and closes the view.
func (a *nodeArchive) liveImage(ctx context.Context, slot api.Slot, key []byte, part archive.Part) (View, archive.Position, error) {
	s, err := a.requireShipper()
	if err != nil {
		return nil, archive.Position{}, err
	}
	return s.Image(ctx, slot, key, part)
}

// renew has a slot that this node serves begin a new line. It does not wait.
func (a *nodeArchive) renew(slot api.Slot, reason string) {
	if s := a.shipper.Load(); s != nil {
		s.Renew(slot, reason)
	}
}

// stateKeys implements shipper.Keys for the service's state.
type stateKeys struct{ service Keyed }

func (k stateKeys) Keys(slot api.Slot) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for state, err := range k.service.Keys(slot) {
			if !yield(bytes.Clone(state.Key), err) {
				return
			}
		}
	}
}

// View does not let a sidecar wait for the key's requests, which wait for the key's lock.
func (k stateKeys) View(slot api.Slot, key []byte) (View, error) {
	if service, mayWait := k.service.(interface {
		ViewKeyNow(api.Slot, []byte) (View, error)
	}); mayWait {
		return service.ViewKeyNow(slot, key)
	}
	return k.service.ViewKey(slot, key)
}

func (k stateKeys) Size(slot api.Slot, key []byte) int64 {
	state, _ := k.service.Key(slot, key) // 0 after an error
	return state.Bytes + state.FreeBytes
}

// alarmKeys implements shipper.Keys for alarms.
type alarmKeys struct{ store *alarms.Store }

func (k alarmKeys) Keys(slot api.Slot) iter.Seq2[[]byte, error]  { return k.store.KeysOf(slot) }
func (k alarmKeys) View(slot api.Slot, key []byte) (View, error) { return k.store.ViewKey(slot, key) }
func (k alarmKeys) Size(api.Slot, []byte) int64                  { return 0 }

package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/archive/archivefill"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/slotclient"
)

// fillRoundsMax is how many rounds in a row may fill no slot, once they have lasted for nodesWait. Slots may be moving, a node restarting,
// or the bucket away.
const fillRoundsMax = 4

// errUnconfirmed says that a node has worked on its slots. They count once a later round finds all of them filled.
var errUnconfirmed = errors.New("the slots are not confirmed yet")

// archiveFill has the nodes fill their slots, in rounds, and remembers which are filled.
type archiveFill struct {
	target       *target
	source       archivefill.Request
	sourceDigest string
	slots        []api.Slot
	report       func(done, total int, keys int64) // may be nil
	recordDir    string
	name         string // of the file in recordDir. It is optional: without it, all slots are filled again

	mu      sync.Mutex
	filled  map[api.Slot]archivefill.Filled
	keys    int64
	failure error // the last one of this round
	final   error // one that another round would not mend
	saves   saveTimer
}

func (r *archiveRun) fill(ctx context.Context) (Rebuilt, error) {
	if err := r.target.awaitSlots(ctx); err != nil {
		return Rebuilt{}, err
	}
	r.target.expected = nil
	table := r.target.nodes.View().Table
	name := fmt.Sprintf("rebuild-%s-%d.json", table.Cluster, table.Version.Generation)
	if r.only == nil {
		r.only = r.target.nodes.AllSlots()
	}
	f := &archiveFill{
		target: r.target, source: r.source, sourceDigest: r.sourceDigest(), slots: r.only,
		report: r.options.Progress, recordDir: r.config.RecordDir, name: name,
	}
	f.readProgress()
	before := len(f.filled)
	for idle, advanced := 0, time.Now(); ; {
		done := len(f.filled)
		isComplete, err := f.round(ctx)
		if f.saveProgress(); len(f.filled) > done {
			idle, advanced = 0, time.Now()
		}
		switch idle++; {
		case isComplete:
			return f.result(r.survey, before), nil
		case ctx.Err() != nil:
			return Rebuilt{}, context.Cause(ctx)
		case f.final != nil:
			return Rebuilt{}, f.final
		case idle > fillRoundsMax && time.Since(advanced) > nodesWait:
			return Rebuilt{}, cmp.Or(err, errors.New("the nodes fill no more slots"))
		case idle == fillRoundsMax && err != nil:
			r.config.say("trying again: %v", err)
		}
		if err != nil {
			_ = pace.Sleep(ctx, 2*lookInterval) // the next round notices the end of ctx
		}
	}
}

// round asks each node for its slots that are not filled. It reports whether there are none.
func (f *archiveFill) round(ctx context.Context) (isComplete bool, err error) {
	if err := f.target.awaitSlots(ctx); err != nil {
		return false, err
	}
	if err := f.target.recreateLost(ctx); err != nil {
		return false, err
	}
	f.failure = nil
	rounds := slotclient.Rounds{Slots: slices.Clone(f.slots), AllAtOnce: true, EvenIfDown: true}
	missing := f.target.nodes.AskPrimaries(ctx, rounds, func(b *slotclient.Batch) error {
		left, err := f.unfilled(ctx, b.Node, b.Slots)
		switch {
		case err != nil:
			return err
		case len(left) > 0:
			return cmp.Or(f.askFill(ctx, b.Node, left), errUnconfirmed)
		}
		b.Done(b.Slots...)
		return nil
	})
	for _, m := range missing {
		if !errors.Is(m.Err, errUnconfirmed) {
			f.noteFailure(m.Err)
		}
	}
	return len(missing) == 0, f.failure
}

// unfilled returns those of a node's slots that were not filled, or have lost records since.
func (f *archiveFill) unfilled(ctx context.Context, node ring.Node, slots []api.Slot) (left []api.Slot, err error) {
	holdings, err := f.target.holdings(ctx, node)
	if err != nil {
		return nil, err
	}
	last := make(map[api.Slot]uint64)
	for _, held := range holdings {
		if held.Role == "primary" {
			last[held.Slot] = uint64(held.Last)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, slot := range slots {
		filled, wasFilled := f.filled[slot]
		seq, isServed := last[slot]
		switch {
		case wasFilled && !isServed:
			err = fmt.Errorf("slot %d is moving", slot)
		case !wasFilled || seq < filled.Seq:
			delete(f.filled, slot)
			left = append(left, slot)
		}
	}
	if len(left) > 0 {
		return left, nil
	}
	return nil, err
}

func (f *archiveFill) askFill(ctx context.Context, node ring.Node, slots []api.Slot) error {
	asked := f.source
	asked.Slots = slots
	request := slotclient.Request{Method: http.MethodPost, Target: api.NodeKeysPath + archivefill.FillName, Body: asked}
	response, err := f.target.nodes.Open(ctx, node, request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	for events := json.NewDecoder(response.Body); ; {
		var event archivefill.Event
		if err := events.Decode(&event); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("the response of node %s is incomplete: %w", node.ID, err)
		}
		f.take(node.ID, event)
	}
}

func (f *archiveFill) take(node api.NodeID, event archivefill.Event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.keys += event.Keys; event.Filled != nil {
		event.Filled.Source = f.sourceDigest
		f.filled[event.Filled.Slot] = *event.Filled
	}
	if event.Failed != nil {
		f.noteFailure(fmt.Errorf("node %s: %w", node, event.Failed))
	}
	if f.report != nil {
		f.report(len(f.filled), len(f.slots), f.keys)
	}
	if event.Filled != nil && f.saves.isDue() {
		f.saveProgress()
	}
}

// noteFailure needs the mutex while nodes are asked.
func (f *archiveFill) noteFailure(err error) {
	f.failure = err
	switch api.CodeOf(err) {
	case api.CodeInvalid, api.CodeUnsupported, api.CodeServiceMismatch, api.CodeForbidden, api.CodeUnauthenticated:
		f.final = err
	case api.CodeStorageFull:
		f.final = &Refusal{err.Error(), "free disk space there, or add nodes, and run the command again"}
	}
}

// readProgress takes the slots that an earlier run has filled from the same uploads, without a loss. The others may be readable by now.
func (f *archiveFill) readProgress() {
	if f.recordDir != "" {
		if ok, _ := directory(f.recordDir).read(f.name, &f.filled); !ok {
			f.filled = nil
		}
	}
	if f.filled == nil {
		f.filled = make(map[api.Slot]archivefill.Filled)
	}
	maps.DeleteFunc(f.filled, func(_ api.Slot, filled archivefill.Filled) bool {
		return len(filled.Losses) > 0 || filled.Source != f.sourceDigest
	})
}

func (f *archiveFill) saveProgress() {
	if f.recordDir != "" && durable.MakeDirectories(f.recordDir, 0o700) == nil {
		_ = directory(f.recordDir).write(f.name, f.filled)
	}
}

func (f *archiveFill) result(survey archivefill.Survey, before int) Rebuilt {
	rebuilt := Rebuilt{Archive: survey.Settings, At: f.source.At, Until: survey.Until, Slots: len(f.slots), Before: before, Losses: []archivefill.Loss{}}
	for _, slot := range slices.Sorted(maps.Keys(f.filled)) {
		filled := f.filled[slot]
		rebuilt.Erased += filled.Erased
		if rebuilt.Keys += filled.Keys; filled.Changed.After(rebuilt.LastChange) {
			rebuilt.LastChange = filled.Changed
		}
		for _, loss := range filled.Losses {
			if loss.Slot != nil || !slices.Contains(rebuilt.Losses, loss) { // each slot reports those of the whole archive
				rebuilt.Losses = append(rebuilt.Losses, loss)
			}
		}
	}
	if f.recordDir != "" {
		rebuilt.progressFile = directory(f.recordDir).file(f.name)
	}
	return rebuilt
}

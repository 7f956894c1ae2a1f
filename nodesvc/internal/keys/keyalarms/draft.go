package keyalarms

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
)

// draftMax limits a Draft, in bytes of JSON.
const draftMax = 8 << 20

// Draft has the changes of a key's alarms that its program has made during an upgrade. Only that program sees them until Commit.
type Draft struct {
	mu          sync.Mutex
	changes     map[string]*api.Alarm // by name; nil deletes the alarm
	size        int
	isCommitted bool // later changes are stored at once
	isScratch   bool // never changes
}

// NewScratchDraft returns a Draft for a key that has no slot, and so no stored alarms. It is never committed.
func NewScratchDraft() *Draft { return &Draft{isScratch: true} }

type draftKey struct{}

// WithDraft returns a context whose changes of alarms go into a draft.
func WithDraft(ctx context.Context, d *Draft) context.Context {
	return context.WithValue(ctx, draftKey{}, d)
}

// draftOf returns the draft of a context, or one that takes nothing.
func draftOf(ctx context.Context) *Draft {
	if d, _ := ctx.Value(draftKey{}).(*Draft); d != nil {
		return d
	}
	return &Draft{isCommitted: true}
}

// Changes returns a copy of the changes.
func (d *Draft) Changes() map[string]*api.Alarm {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.changes)
}

// Commit calls store with the changes. Further ones wait for it.
func (d *Draft) Commit(store func(changes map[string]*api.Alarm) error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	err := store(d.changes)
	if d.isCommitted = err == nil; d.isCommitted {
		d.changes = nil
	}
	return err
}

// toDraft reports whether the draft of a context has taken a change, and whether the key had an alarm of that name.
func (a *Alarms) toDraft(ctx context.Context, key []byte, name string, alarm *api.Alarm) (isTaken, had bool, err error) {
	d := draftOf(ctx)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.isCommitted {
		return false, false, nil
	}
	earlier, isDrafted := d.changes[name]
	if had = earlier != nil; !isDrafted && !d.isScratch {
		if _, err = a.Get(WithDraft(ctx, nil), key, name); err != nil && !errors.Is(err, alarms.ErrAbsent) {
			return false, false, err
		}
		had = err == nil
	}
	encoded, _ := json.Marshal(alarm) // it was decoded
	if d.size += len(name) + len(encoded); d.size > draftMax {
		return false, false, api.NewProblem(api.CodeTooLarge, "a release can schedule %d bytes of alarms before it is ready", draftMax)
	} else if d.changes == nil {
		d.changes = make(map[string]*api.Alarm)
	}
	d.changes[name] = alarm
	return true, had, nil
}

// withChanges returns stored alarms as they are after some changes. It leaves out names up to after.
func withChanges(stored []api.Alarm, changes map[string]*api.Alarm, after string) []api.Alarm {
	stored = slices.DeleteFunc(stored, func(alarm api.Alarm) bool { _, isChanged := changes[alarm.Name]; return isChanged })
	for name, alarm := range changes {
		if alarm != nil && name > after {
			stored = append(stored, *alarm)
		}
	}
	slices.SortFunc(stored, func(a, b api.Alarm) int { return strings.Compare(a.Name, b.Name) })
	return stored
}

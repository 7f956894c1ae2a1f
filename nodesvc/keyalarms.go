package nodesvc

import (
	"cmp"
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/alarms"
)

// keyAlarms reads and changes the alarms of keys, for the service, clients and operators.
type keyAlarms struct {
	slots           *nodeSlots
	limiter         *keyLimiter
	level           *atomic.Int64 // of the cluster
	allowKeyRecords func(context.Context) error
}

// usable returns the open slots, which have alarms, or why the node accepts no alarms.
func (a *keyAlarms) usable() (*openedSlots, *api.Problem) {
	opened, problem := a.slots.require()
	switch {
	case problem != nil:
		return nil, problem
	case opened.alarms == nil:
		return nil, alarmsUnsupported(opened.state)
	case a.level.Load() < api.AlarmsLevel:
		return nil, api.NewProblem(api.CodeUnsupported, "alarms need cluster level %d", api.AlarmsLevel).
			WithNext("when all nodes run this version: stead cluster set level=%d", api.AlarmsLevel)
	case !opened.alarms.store.InUse():
		if node, found := opened.peers.LacksAlarms(); found { // later, this node connects with none
			return nil, api.NewProblem(api.CodeUnsupported, "node %s runs a version that cannot read alarms", node).WithNext("replace the binary of all nodes")
		}
	}
	return opened, nil
}

// scheduler says who schedules an alarm.
type scheduler uint8

const (
	byClient  scheduler = iota // replaces an alarm at once
	byService                  // may be handling the alarm that it replaces
)

// schedule returns the alarm as it is shown, and whether the key had none of its name. header is that of a client's request.
func (a *keyAlarms) schedule(ctx context.Context, key []byte, alarm api.Alarm, by scheduler, header http.Header) (stored api.Alarm, isNew bool, err error) {
	opened, problem := a.usable()
	if problem != nil {
		return stored, false, problem
	}
	now := time.Now()
	if problem := alarm.Normalize(now); problem != nil {
		return stored, false, problem
	}
	problem = cmp.Or(alarms.CheckSchedule(alarm, now), addKey(a.slots.view(), key, &alarm))
	if problem == nil && by == byClient {
		view := a.slots.view()
		problem = cmp.Or(inheritHeaders(view, key, &alarm, header), a.limiter.checkSize(view.Slot(key), key, opened.alarms.store))
	}
	if problem != nil {
		return stored, false, problem
	}
	if alarm.Repeats() {
		if err := a.allowKeyRecords(ctx); err != nil {
			return stored, false, err
		}
	}
	var record []byte
	if by == byService {
		record = opened.alarms.runner.PutByService(a.slots.view().Slot(key), key, alarm, now)
	} else {
		record = alarms.Put(key, alarm, now)
	}
	result, err := a.update(ctx, key, record)
	if err != nil {
		return stored, false, err
	}
	if alarm.Repeats() { // only the store knows when its next round is
		if shown, err := opened.alarms.store.Get(a.slots.view().Slot(key), key, alarm.Name, now); err == nil {
			alarm = shown
		}
	}
	return alarms.WithoutHidden(alarm), result == true, nil
}

// delete returns alarms.ErrAbsent if the key has no alarm of that name.
func (a *keyAlarms) delete(ctx context.Context, key []byte, name string) error {
	if _, problem := a.usable(); problem != nil {
		return problem
	}
	_, err := a.update(ctx, key, alarms.Delete(key, name))
	return err
}

// update changes the alarms of a key by a record. The caller has checked that alarms are usable.
func (a *keyAlarms) update(ctx context.Context, key []byte, record []byte) (result any, err error) {
	if len(key) == 0 || len(key) > api.KeyLengthMax {
		return nil, api.NewProblem(api.CodeBadKey, "a key has 1 to %d bytes, not %d", api.KeyLengthMax, len(key))
	}
	err = a.slots.withEngine(ctx, key, func(slots engine, slot api.Slot) (err error) {
		result, err = slots.UpdateAlarms(ctx, slot, record)
		return err
	})
	if c := requestContextFrom(ctx); c != nil && !nothingAppended(err) {
		c.appended.Store(true)
	}
	return result, err
}

// get returns alarms.ErrAbsent if the key has no alarm of that name.
func (a *keyAlarms) get(ctx context.Context, key []byte, name string) (alarm api.Alarm, err error) {
	err = a.read(ctx, key, func(store *alarms.Store, slot api.Slot) (err error) {
		alarm, err = store.Get(slot, key, name, time.Now())
		return err
	})
	return alarm, err
}

// list returns the alarms of a key whose names follow after, in order.
func (a *keyAlarms) list(ctx context.Context, key []byte, after string, limit int) (found []api.Alarm, err error) {
	err = a.read(ctx, key, func(store *alarms.Store, slot api.Slot) (err error) {
		found, err = store.OfKey(slot, key, after, limit, time.Now())
		return err
	})
	return found, err
}

// read calls read, and returns when it is certain that what it has read was current.
func (a *keyAlarms) read(ctx context.Context, key []byte, read func(*alarms.Store, api.Slot) error) error {
	opened, problem := a.usable()
	if problem != nil {
		return problem
	}
	slot, _, problem := a.slots.slotOf(ctx, key)
	if problem != nil {
		return problem
	}
	return a.slots.read(ctx, key, func() error { return read(opened.alarms.store, slot) })
}

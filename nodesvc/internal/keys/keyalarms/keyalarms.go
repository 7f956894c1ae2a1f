// Package keyalarms lets services, clients and operators schedule, read and delete the alarms of keys, and says in heartbeats how the
// alarms are doing. Package alarms stores them, and decides when one is sent.
//
// The invariant: an alarm's request has the alarm's key, and a client's alarm has the headers that gateway and proxy have set.
package keyalarms

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
)

// Node is what alarms need of a node.Node.
type Node interface {
	ID() api.NodeID
	View() *ring.View
	Owns(api.Slot) bool
	Read(ctx context.Context, key []byte, read func() error) error
}

// Engine is the part of a replication.Engine with which operators change whole slots.
type Engine interface {
	UpdateAlarms(ctx context.Context, slot api.Slot, record []byte) (any, error)
	Read(ctx context.Context, slot api.Slot, read func() error, local bool) error
}

// Slots are the alarms of a node's open slots.
type Slots struct {
	Store  *alarms.Store
	Runner *alarms.Runner
	Engine Engine
}

// Alarms reads and changes the alarms of keys, for the service, clients and operators. All fields are required.
type Alarms struct {
	Node Node
	// Open returns the alarms whatever the cluster's level is, or why the node has none. Usable also requires that all nodes can read them.
	Open, Usable func() (*Slots, *api.Problem)
	// Update changes the alarms of a key by a record. The caller has checked that alarms are usable.
	Update func(ctx context.Context, key, record []byte) (result any, err error)
	// Redirect responds to an operator who has asked for a slot of another node.
	Redirect func(http.ResponseWriter, *http.Request, api.Slot)
	Limiter  *limits.Limiter
	Logger   *slog.Logger
}

// scheduler says who schedules an alarm.
type scheduler uint8

const (
	byClient  scheduler = iota // replaces an alarm at once
	byService                  // may be handling the alarm that it replaces
)

// Schedule stores an alarm of the service.
func (a *Alarms) Schedule(ctx context.Context, key []byte, alarm api.Alarm) error {
	_, _, err := a.schedule(ctx, key, alarm, byService, nil)
	return err
}

// schedule returns the alarm as it is shown, and whether the key had none of its name. header is that of a client's request.
func (a *Alarms) schedule(ctx context.Context, key []byte, alarm api.Alarm, by scheduler, header http.Header) (stored api.Alarm, isNew bool, err error) {
	isScratch := draftOf(ctx).isScratch
	opened, problem := a.Usable()
	if problem != nil && !isScratch {
		return stored, false, problem
	}
	now := time.Now()
	if problem := alarm.Normalize(now); problem != nil {
		return stored, false, problem
	}
	problem = cmp.Or(alarms.CheckSchedule(alarm, now), addKey(a.Node.View(), key, &alarm))
	if problem == nil && by == byClient {
		view := a.Node.View()
		problem = cmp.Or(inheritHeaders(view, key, &alarm, header), a.Limiter.CheckSize(view.Slot(key), key, opened.Store.BytesOf))
	}
	if problem != nil {
		return stored, false, problem
	}
	if isTaken, had, err := a.toDraft(ctx, key, alarm.Name, &alarm); isTaken || err != nil {
		return alarm, !had, err
	}
	var record []byte
	if by == byService {
		record = opened.Runner.PutByService(a.Node.View().Slot(key), key, alarm, now)
	} else {
		record = alarms.Put(key, alarm, now)
	}
	result, err := a.Update(ctx, key, record)
	if err != nil {
		return stored, false, err
	}
	if alarm.Repeats() { // only the store knows when its next round is
		if shown, err := opened.Store.Get(a.Node.View().Slot(key), key, alarm.Name, now); err == nil {
			alarm = shown
		}
	}
	return alarms.WithoutHidden(alarm), result == true, nil
}

// Delete returns alarms.ErrAbsent if the key has no alarm of that name.
func (a *Alarms) Delete(ctx context.Context, key []byte, name string) error {
	if _, problem := a.Usable(); problem != nil && !draftOf(ctx).isScratch {
		return problem
	}
	isTaken, had, err := a.toDraft(ctx, key, name, nil)
	if isTaken && !had {
		return alarms.ErrAbsent
	} else if !isTaken && err == nil {
		_, err = a.Update(fulldisk.Freeing(ctx), key, alarms.Delete(key, name))
	}
	return err
}

// Get returns alarms.ErrAbsent if the key has no alarm of that name.
func (a *Alarms) Get(ctx context.Context, key []byte, name string) (alarm api.Alarm, err error) {
	if drafted, isChanged := draftOf(ctx).Changes()[name]; drafted != nil {
		return *drafted, nil
	} else if isChanged || draftOf(ctx).isScratch {
		return alarm, alarms.ErrAbsent
	}
	err = a.read(ctx, key, func(store *alarms.Store, slot api.Slot) (err error) {
		alarm, err = store.Get(slot, key, name, time.Now())
		return err
	})
	return alarm, err
}

// List returns the alarms of a key whose names follow after, in order.
func (a *Alarms) List(ctx context.Context, key []byte, after string, limit int) (found []api.Alarm, err error) {
	changes := draftOf(ctx).Changes()
	err = a.read(ctx, key, func(store *alarms.Store, slot api.Slot) (err error) {
		found, err = store.OfKey(slot, key, after, limit+len(changes), time.Now())
		return err
	})
	found = withChanges(found, changes, after)
	return found[:min(len(found), limit)], err
}

// read calls read, and returns when it is certain that what it has read was current.
func (a *Alarms) read(ctx context.Context, key []byte, read func(*alarms.Store, api.Slot) error) error {
	if draftOf(ctx).isScratch {
		return nil
	}
	opened, problem := a.Usable()
	if problem != nil {
		return problem
	}
	return a.Node.Read(ctx, key, func() error { return read(opened.Store, a.Node.View().Slot(key)) })
}

// Unschedule is Delete, but does nothing if there is no alarm of that name.
func (a *Alarms) Unschedule(ctx context.Context, key []byte, name string) error {
	err := a.Delete(ctx, key, name)
	if errors.Is(err, alarms.ErrAbsent) {
		return nil
	}
	return err
}

// Scheduled returns an alarm of a key; found is false if there is none of that name.
func (a *Alarms) Scheduled(ctx context.Context, key []byte, name string) (alarm api.Alarm, found bool, err error) {
	alarm, err = a.Get(ctx, key, name)
	if errors.Is(err, alarms.ErrAbsent) {
		return api.Alarm{}, false, nil
	}
	return alarm, err == nil, err
}

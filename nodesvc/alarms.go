package nodesvc

import (
	"context"
	"errors"
	"net/http"
	"path/filepath"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
	"github.com/stead-io/stead/nodesvc/internal/slotstore"
)

// alarmsName is the directory with the alarms, in that of the log.
const alarmsName = "alarms"

// AlarmAction is what an operator does with alarms: the body of POST /.stead/alarms.
//
//	type AlarmAction struct {
//		Do   string // replay, delete, pause or resume
//		Key  string // as api.EncodeKey returns it; empty: all slots of the node, to pause or resume
//		Name string // of the alarm, to replay or delete it
//	}
type AlarmAction = keyalarms.Action

// PausedSlots is the response to an action for all slots of a node. Its field Slots has those that the node serves and has paused or resumed.
type PausedSlots = keyalarms.PausedSlots

func (n *Node) newAlarms() *keyalarms.Alarms {
	return &keyalarms.Alarms{
		Node: n, Open: n.slots.alarms, Usable: n.usableAlarms, Update: n.slots.updateAlarms,
		Limiter: n.limiter, Logger: n.logger,
		Redirect: func(w http.ResponseWriter, r *http.Request, slot api.Slot) {
			n.responder.redirect(w, r, n.slots.status(slot), slot)
		},
	}
}

func (o slotsOpener) openAlarms(layout storeLayout) (*keyalarms.Slots, error) {
	config := slotstore.Config{Memory: o.dir.path == "", Logger: o.logger}
	if !config.Memory {
		config.Dir = filepath.Join(o.dir.file(logName), alarmsName)
	}
	if !config.Memory && !o.dir.hadLog {
		if err := alarms.ForgetUsed(config.Dir); err != nil {
			return nil, err
		}
	}
	store, err := alarms.Open(alarms.StoreConfig{Config: config, Slots: 1 << layout.SlotBits})
	if err != nil {
		return nil, err
	}
	return &keyalarms.Slots{Store: store}, nil
}

// alarms returns the alarms of all slots, also before the node has registered, or why the node has none.
func (s *nodeSlots) alarms() (*keyalarms.Slots, *api.Problem) {
	opened, problem := s.require()
	switch {
	case problem != nil || s.view() == nil:
		return nil, s.notOpenYet()
	case opened.alarms == nil:
		return nil, alarmsUnsupported(opened.state)
	default:
		return opened.alarms, nil
	}
}

// usableAlarms returns the alarms of all slots, or why the node accepts no alarms.
func (n *Node) usableAlarms() (*keyalarms.Slots, *api.Problem) {
	opened, problem := n.slots.require()
	switch {
	case problem != nil:
		return nil, problem
	case opened.alarms == nil:
		return nil, alarmsUnsupported(opened.state)
	case !n.IsRegistered():
		return nil, endpoint.NotRegistered()
	}
	return opened.alarms, nil
}

// updateAlarms changes the alarms of a key by a record. The caller has checked that alarms are usable.
func (s *nodeSlots) updateAlarms(ctx context.Context, key, record []byte) (result any, err error) {
	if len(key) == 0 || len(key) > api.KeyLengthMax {
		return nil, api.NewProblem(api.CodeBadKey, "a key has 1 to %d bytes, not %d", api.KeyLengthMax, len(key))
	}
	err = s.withEngine(ctx, key, func(slots engine, slot api.Slot) (err error) {
		result, err = slots.UpdateAlarms(ctx, slot, record)
		return err
	})
	if c := requestContextFrom(ctx); c != nil && !nothingAppended(err) {
		c.appended.Store(true)
	}
	return result, err
}

func alarmsUnsupported(state api.State) *api.Problem {
	return api.NewProblem(api.CodeUnsupported, "alarms need a cluster whose slots move with their state, not state %s", state)
}

// Schedule has the service get a request for a key at a later time, see [api.Alarm]. One that is due now is sent while the caller continues.
// An alarm of the same name is replaced; if it is being sent, only once it has succeeded or is dead.
//
// The handler of [Node.HandleAlarms], or else that of the first [Node.Guard], gets the request, with the headers Stead-Alarm and
// Stead-Alarm-Attempt. It is sent again until a response has a status 2xx, so the service may get it more than once.
//
// Errors are *api.Problem, as those of [Node.Update].
func (n *Node) Schedule(ctx context.Context, key []byte, alarm api.Alarm) error {
	return n.alarms.Schedule(ctx, key, alarm)
}

// Unschedule deletes an alarm. It does nothing if there is none of that name.
func (n *Node) Unschedule(ctx context.Context, key []byte, name string) error {
	err := n.alarms.Delete(ctx, key, name)
	if errors.Is(err, alarms.ErrAbsent) {
		return nil
	}
	return err
}

// UnscheduleAll deletes all alarms of a key.
func (n *Node) UnscheduleAll(ctx context.Context, key []byte) error {
	for {
		if _, problem := n.usableAlarms(); problem != nil {
			return nil // there are none
		}
		found, err := n.alarms.List(ctx, key, "", keyalarms.ListMax)
		for i := 0; err == nil && i < len(found); i++ {
			err = n.Unschedule(ctx, key, found[i].Name)
		}
		if err != nil || len(found) == 0 {
			return err
		}
	}
}

// Scheduled returns an alarm of a key; found is false if there is none of that name.
func (n *Node) Scheduled(ctx context.Context, key []byte, name string) (alarm api.Alarm, found bool, err error) {
	alarm, err = n.alarms.Get(ctx, key, name)
	if errors.Is(err, alarms.ErrAbsent) {
		return api.Alarm{}, false, nil
	}
	return alarm, err == nil, err
}

// AlarmsHandler returns a handler for the alarms of keys, for a service that runs beside the node. The path is /alarms or /alarms/{name}, and
// the header Stead-Key has the key. Only the service may reach it. A slot that is about to move waits for these requests if it waits for
// the service: they may be part of what the service does for another request.
func (n *Node) AlarmsHandler() http.Handler { return n.alarms.ForService() }

// withGuardedKey serves a client's request for alarms, with the key that the guard has found.
func withGuardedKey(serve keyalarms.ServeKey) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		err := error(noKeyForAlarms)
		if key := KeyOf(r.Context()); key != nil {
			err = serve(w, r, key)
		}
		if err != nil {
			WriteError(w, r, err)
		}
	}
}

var noKeyForAlarms = api.NewProblem(api.CodeNoKey, "an alarm belongs to a sharding key, and the request has none")

package nodesvc

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/alarms"
	"github.com/stead-io/stead/nodesvc/slotstore"
)

// alarmsName is the directory with the alarms, in that of the log.
const alarmsName = "alarms"

// nodeAlarms are the alarms of a node's slots.
type nodeAlarms struct {
	store  *alarms.Store
	runner *alarms.Runner
}

func (o slotsOpener) openAlarms(layout storeLayout) (*nodeAlarms, error) {
	config := slotstore.Config{Memory: o.dir.path == "", Logger: o.logger}
	if !config.Memory {
		config.Dir = filepath.Join(o.dir.file(logName), alarmsName)
	}
	store, err := alarms.Open(alarms.StoreConfig{Config: config, Slots: 1 << layout.SlotBits})
	if err != nil {
		return nil, err
	}
	return &nodeAlarms{store: store}, nil
}

// alarms returns the alarms of all slots, whatever the cluster's level is, or why the node has none.
func (s *nodeSlots) alarms() (*nodeAlarms, *api.Problem) {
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
	_, _, err := n.alarms.schedule(ctx, key, alarm, byService, nil)
	return err
}

// Unschedule deletes an alarm. It does nothing if there is none of that name.
func (n *Node) Unschedule(ctx context.Context, key []byte, name string) error {
	err := n.alarms.delete(ctx, key, name)
	if errors.Is(err, alarms.ErrAbsent) {
		return nil
	}
	return err
}

// UnscheduleAll deletes all alarms of a key.
func (n *Node) UnscheduleAll(ctx context.Context, key []byte) error {
	for {
		if _, problem := n.alarms.usable(); problem != nil {
			return nil // there are none
		}
		found, err := n.alarms.list(ctx, key, "", alarmsMax)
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
	alarm, err = n.alarms.get(ctx, key, name)
	if errors.Is(err, alarms.ErrAbsent) {
		return api.Alarm{}, false, nil
	}
	return alarm, err == nil, err
}

package nodesvc

import (
	"cmp"
	"context"
	"iter"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops/purge"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// PurgeDelayDefault is the default of Config.PurgeDelay.
const PurgeDelayDefault = 5 * time.Minute

// CopyKey copies the state of a key to another one, whichever nodes serve them. The copy takes effect as a whole or not at all, and has no
// alarms. The service must be [Keyed].
//
// Errors are *api.Problem: key_unknown if from has no state, and precondition_failed if to has some and replace is false. After
// outcome_unknown the copy may have been made; after any other error it was not. Do not call CopyKey while Update has locked to.
func (n *Node) CopyKey(ctx context.Context, from, to []byte, replace bool) error {
	return n.keys.Copy(ctx, from, to, replace)
}

// DeleteKey deletes the state and the alarms of a key, whichever node serves it. It waits for an alarm of the key that is being sent,
// unless ctx is that of the alarm's request. Conditions and errors are those of [Node.CopyKey]; key_unknown means that the key had nothing.
func (n *Node) DeleteKey(ctx context.Context, key []byte) error { return n.keys.Delete(ctx, key) }

// DeleteOwnKey is DeleteKey without another node, and without a second attempt: the error is not_owner unless this node serves the key. It
// is for a sidecar with a program for each key.
func (n *Node) DeleteOwnKey(ctx context.Context, key []byte) error {
	return n.keys.DeleteHere(ctx, key)
}

// CreateKey has the node that serves a key call its Config.CreateKey. Errors are *api.Problem: precondition_failed if the key exists, and
// outcome_unknown if it may have been created.
func (n *Node) CreateKey(ctx context.Context, key []byte) error { return n.keys.Create(ctx, key) }

// KeyCreated says that a service has created a key itself, as Config.CreateKey does. The suspension of a deleted key with its name ends.
func (n *Node) KeyCreated(ctx context.Context, key []byte) { n.keys.Created(ctx, key) }

func (n *Node) newKeyOperations() *keyops.Operations {
	return keyops.New(keyops.Config{
		Node: n, Open: n.slots.keyed, UpdateAlarms: n.slots.updateAlarms,
		ChangeLife: n.changeLife, ChangeLives: n.ChangeLives, Settings: n.config.KeySettings,
		Deleted:         func(key []byte) { n.archive.ForgetPlan(key) },
		AroundKeyChange: n.config.AroundKeyChange, CheckCopy: n.config.CheckCopy, CreateKey: n.config.CreateKey,
		Restrictions: n.restrictions, Limiter: n.limiter, Security: n.config.Security, Dir: n.dir.path, Logger: n.logger,
	})
}

// changeLife is keyops.Config.ChangeLife. A deletion needs the control plane only if the last beat's response says that the key may have
// hosts or limits.
func (n *Node) changeLife(ctx context.Context, key []byte, ended, begun api.Life) error {
	isNeeded := begun != "" || n.membership.hasDomains.Load() || n.restrictions.Names(key)
	if !isNeeded { // the first one may have been added since
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, api.NodeBeatInterval)
		defer cancel()
	}
	err := n.control.ChangeLife(ctx, n.config.ID, api.LifeChange{Key: api.EncodeKey(key), Ended: ended, Begun: begun})
	if err == nil || !isNeeded {
		return nil
	}
	return api.NewProblem(api.CodeOutcomeUnknown, "the key's hosts and limits may be as before: %v", err).WithNext("repeat the request")
}

// keyed returns the open slots and their service, or why the node cannot work on keys.
func (s *nodeSlots) keyed() (*keyops.Slots, keyops.Service, *api.Problem) {
	opened, problem := s.require()
	if problem != nil || s.view() == nil {
		return nil, nil, s.notOpenYet()
	}
	service, isKeyed := s.service.(Keyed)
	if !isKeyed {
		return nil, nil, api.NewProblem(api.CodeUnsupported, "the service does not know its keys").
			WithNext("a service in Go implements nodesvc.Keyed; one with hooks or --move-when-idle keeps its state itself")
	}
	return &keyops.Slots{Engine: opened.engine, Alarms: opened.alarms}, keyedService{service}, nil
}

// keyedService is a Keyed for the packages below this one, which cannot name KeyState.
type keyedService struct{ Keyed }

func (s keyedService) Keys(slot api.Slot) iter.Seq2[keyops.KeyState, error] {
	return func(yield func(keyops.KeyState, error) bool) {
		for state, err := range s.Keyed.Keys(slot) {
			if !yield(keyops.KeyState(state), err) {
				return
			}
		}
	}
}

func (s keyedService) Key(slot api.Slot, key []byte) (keyops.KeyState, error) {
	state, err := s.Keyed.Key(slot, key)
	return keyops.KeyState(state), err
}

// ViewKeyNow implements archiving.Service.
func (s keyedService) ViewKeyNow(slot api.Slot, key []byte) (View, error) {
	if service, mayWait := s.Keyed.(interface {
		ViewKeyNow(api.Slot, []byte) (View, error)
	}); mayWait {
		return service.ViewKeyNow(slot, key)
	}
	return s.ViewKey(slot, key)
}

// startPurges has the node erase keys and purge deletions, if its service knows its keys.
func (n *Node) startPurges(ctx context.Context, opened *openedSlots, layout storeLayout) {
	service, isKeyed := n.config.Service.(Keyed)
	engine, canCut := opened.engine.(purge.Engine)
	log, canPurge := opened.log.(slotlog.Purger)
	if !isKeyed || !canCut || !canPurge {
		return
	}
	config := purge.Config{
		Control: n.control, Engine: engine, Log: log, Service: service, Archive: n.archive, Slots: 1 << layout.SlotBits,
		Delay: cmp.Or(n.config.PurgeDelay, PurgeDelayDefault), PurgeFiles: n.config.PurgeFiles,
		LongDelay: n.config.LongPurgeDelay, IsDiskShort: n.config.isDiskShort, IsDiskFull: n.config.isDiskFull,
		EraseFiles: opened.repairs.erasing(n.config.EraseFiles),
		Self:       api.Replica{Node: n.config.ID, Store: n.registration.StoreID}, Wanted: n.membership.erasures, Logger: n.logger,
	}
	if opened.alarms != nil {
		config.Alarms = opened.alarms.Store
	}
	n.running.Go(func() { purge.Run(ctx, config) })
}

package perkey

import (
	"context"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/hosting/keylog"
	"github.com/stead-io/stead/nodesvc/internal/hosting/keyusage"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// holder keeps a key's slot on this node while a job runs, and has the job stop when the slot is to move.
type holder struct {
	config    *Config
	life      *lifetime
	roster    *roster
	audits    *audit.Queue
	usage     *keyusage.Book
	logs      *keylog.Book
	restoring *restoring
}

// exclusive ends a key's activation, and runs a job in the next one. Requests for the key wait meanwhile. When ctx ends, the job is told to stop.
func (h *holder) exclusive(ctx context.Context, key []byte, job job) error {
	slot, err := h.config.slotOf(key)
	if err != nil {
		return err
	}
	a, err := h.roster.replace(ctx, key, slot, h.recorded(fulldisk.IsFreeing(ctx), job))
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, a.stop)()
	<-a.ended
	return a.err
}

// interrupting is exclusive for a job that does not wait for a long cut or wake of the key, and ends its shell.
func (h *holder) interrupting(ctx context.Context, key []byte, job job) error {
	h.roster.interrupt(key)
	h.roster.endShell(key)
	return h.exclusive(ctx, key, job)
}

// whileAsleep is roster.whileAsleep for a job that needs the key's slot.
func (h *holder) whileAsleep(slot api.Slot, key []byte, job job) error {
	return h.roster.whileAsleep(slot, key, h.holding(job))
}

// holding returns a job that runs while the key's slot is on this node. A planned move has the activation stop, and waits for it.
func (h *holder) holding(job job) job {
	return func(a *activation) error {
		node := a.config.Node
		delay, err := node.DelayHandover(h.life.open, a.key)
		if err != nil {
			return err
		}
		defer delay.End()
		hold, err := node.Access.BeginHold(h.life.open, a.key)
		if err != nil {
			return err
		}
		defer hold.Release()
		held, abandon := context.WithCancel(context.WithoutCancel(hold.Context()))
		defer abandon()
		defer context.AfterFunc(h.life.patient, abandon)()
		a.held = held
		moving := hold.Moving()
		h.life.running.Go(func() { h.watchSlot(a, delay.Notice(), moving) })
		return job(a)
	}
}

// watchSlot returns when moving is closed, which it is at the end of the activation.
func (h *holder) watchSlot(a *activation, notice, moving <-chan struct{}) {
	select {
	case <-notice:
		if chans.IsClosed(a.ready) {
			h.audits.Finish(a.stopping, keystate.Name{Slot: a.slot, Key: a.key})
		}
		a.stopFor("the key moves to another node")
		<-moving
	case <-moving:
		a.stopFor("the key moves to another node")
	}
	if !a.config.Node.Owns(a.slot) { // otherwise the node stops, and keeps the slot
		a.hurry()
	}
}

// recorded returns a job that has the key's usage and log. It stores both before the slot may move. A job that frees the key's space
// also runs if a last copy cannot be stored, as on a full disk.
func (h *holder) recorded(isFreeing bool, job job) job {
	return h.holding(func(a *activation) error {
		if err := a.files.storeLastCopy(); err != nil && !isFreeing {
			return err
		}
		if err := h.awaitRestore(a); err != nil {
			return err
		}
		a.meter, a.log = h.usage.Meter(a.held, a.slot, a.key), h.logs.Log(a.held, a.slot, a.key)
		// All keys are suspended during a rebuild, which installs the usage itself.
		if releasecall.IsPieceKey(a.key) || a.config.Node.Restrictions.CheckSuspended(nil) != nil {
			a.meter.Mute()
		} else {
			a.meter.Recover()
		}
		defer func() {
			var closing sync.WaitGroup
			closing.Go(a.log.Close)
			a.meter.Close()
			closing.Wait()
		}()
		return job(a)
	})
}

// awaitRestore returns when the activation cannot create its key during a restore of its slot.
func (h *holder) awaitRestore(a *activation) error {
	ended := h.restoring.endOf(a.slot)
	if ended == nil || a.exists() {
		return nil
	}
	select {
	case <-ended:
		return nil
	case <-a.stopping.Done():
		return api.NewProblem(api.CodeSlotMoving, "the key's slot is being restored; nothing was changed")
	}
}

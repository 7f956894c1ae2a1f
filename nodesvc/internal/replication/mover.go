package replication

import (
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// mover takes the steps by which a primary brings another store into the in-sync set and hands the slot to it. They depend
// on whether updates are in a log: if so the other store catches up while the slot is served (managedMover), if not the
// state must not change while it is copied (hooksMover).
type mover interface {
	// catchUp takes the next step to give a replica all records. join then takes the next step to add it to the in-sync set.
	catchUp(p *primary, replica api.Replica, now time.Time)
	join(p *primary, replica api.Replica, now time.Time)
	// mayServe reports whether a primary may serve requests with the in-sync set that it has.
	mayServe(p *primary) bool
	// advanceOpening takes the next step of a primary that does not serve yet.
	advanceOpening(p *primary, now time.Time)
	// advance takes the next step of the handover in progress.
	advance(p *primary, now time.Time)
	// continues reports whether a handover continues in the primary's next epoch.
	continues(h *handover, next slotConfig) bool
	// copyFailed is called when a replica has refused a copy or could not be given it.
	copyFailed(p *primary, r *progress, now time.Time)
}

// managedMover moves slots of a service whose updates are in the log (state managed).
type managedMover struct{}

func (managedMover) mayServe(*primary) bool                    { return true }
func (managedMover) advance(p *primary, now time.Time)         { p.advanceHandover(now) }
func (managedMover) continues(*handover, slotConfig) bool      { return false }
func (managedMover) copyFailed(*primary, *progress, time.Time) {}

// join makes every commit wait for the replica too. Once it has all that is committed it may be in sync.
func (managedMover) join(p *primary, replica api.Replica, now time.Time) {
	p.pending = append(p.pending, replica)
	if r := p.replicas.get(replica); r.acked < p.log.last {
		r.owesSince = now
	}
	p.engine.workers.add(p.slot)
	p.engine.reconciles.add(p.slot)
}

// advanceOpening takes replicas that do not answer out of the in-sync set: the slot opens once all others have
// acknowledged the log, and until then nothing else is decided.
func (managedMover) advanceOpening(p *primary, now time.Time) {
	config := p.slot.config
	keep := slices.DeleteFunc(slices.Clone(config.ISR), func(replica api.Replica) bool {
		return replica != config.Primary && p.replicaStatus(replica, now).Silent
	})
	if len(keep) < len(config.ISR) {
		p.slot.propose(ownership.Shrink, config.Primary, keep, true)
		return
	}
	p.retryStart(now)
}

package replication

import (
	"time"

	"github.com/stead-io/stead/api"
)

// IdleMover is a Service without a log (Config.WithoutLog) whose state cannot be copied. So a slot moves only while it has none.
//
// The engine asks and begins the handover under the slot's lock, which each hold needs too. So if a service counts a request before
// it holds the slot, the request either keeps the slot here, or waits for the handover and goes to the next node.
type IdleMover interface {
	// InUse reports whether the slot must stay, and why. waited is for how long it has been wanted elsewhere. InUse must return quickly,
	// and not call the node.
	InUse(slot api.Slot, waited time.Duration) (use api.SlotsInUse, stays bool)
}

// awaitsIdle reports whether the slot's move must wait because the slot is in use. Such a slot takes no place among those that change,
// and does not count as failed. It may wait for hours, so only maintenanceLoop has it reconciled again.
func (p *primary) awaitsIdle(now time.Time) bool {
	s := p.slot
	if p.wantedAwaySince.IsZero() {
		p.wantedAwaySince = now
	}
	_, s.staysInUse = p.askUse(now)
	return s.staysInUse
}

// askUse asks the service about a slot that is wanted elsewhere.
func (p *primary) askUse(now time.Time) (use api.SlotsInUse, stays bool) {
	s := p.slot
	service, ok := s.engine.options.Service.(IdleMover)
	if !ok {
		return use, false
	}
	return service.InUse(s.number, now.Sub(p.wantedAwaySince))
}

// addUse counts the slot if its move waits because it is in use.
func (p *primary) addUse(moves *api.Moves, now time.Time) {
	s := p.slot
	if !s.staysInUse {
		return
	}
	use, stays := p.askUse(now)
	if !stays {
		return
	}
	if moves.InUse == nil {
		moves.InUse = new(api.SlotsInUse)
	}
	moves.InUse.Add(use)
}

package replication

import "github.com/stead-io/stead/api"

// ServingState says whether this node serves a slot.
type ServingState uint8

const (
	NotServedHere ServingState = iota // another node serves the slot, or none does
	ServingSoon                       // this node is about to serve the slot, or is handing it over: requests wait
	Serving
)

// SlotStatus says which node serves a slot, as far as this one knows.
type SlotStatus struct {
	State   ServingState
	Epoch   api.Epoch
	Owner   api.NodeID    // the primary; empty: not known
	Changed chan struct{} // closed when the status may have changed
	// LacksCopies says that the state includes a write that has failed because too few replicas have it, and they still are too few.
	LacksCopies bool
}

// SlotStatus returns the present status of a slot.
func (e *Engine) SlotStatus(number api.Slot) SlotStatus {
	s := e.slots.get(number)
	s.mu.lockToRead()
	defer s.mu.Unlock()
	return s.status()
}

func (s *slot) status() SlotStatus {
	status := SlotStatus{State: NotServedHere, Epoch: s.config.Epoch, Owner: s.config.Primary.Node, Changed: s.statusChanged}
	switch {
	case s.primary != nil && s.primary.state() == primaryServing:
		status.State = Serving
		status.LacksCopies = s.primary.hasTooFew && len(s.config.ISR) < s.engine.cluster.minInSync()
	case s.primary != nil,
		s.isAssignedPrimary() && s.follower.work != workNone,
		s.config.Epoch == 0 && !s.engine.cluster.configured.Load(): // no configuration has arrived since the start
		status.State = ServingSoon
	case s.recovering, isUndecided(s.config), s.log.meta.IsDamaged && s.isSelf(s.config.Primary):
		status.Owner = ""
	}
	return status
}

// notifyStatus wakes the goroutines that wait for another status.
func (s *slot) notifyStatus() {
	close(s.statusChanged)
	s.statusChanged = make(chan struct{})
	s.engine.options.Alarms.ServingChanged(s.number)
	s.engine.archiving.noteChange(s)
}

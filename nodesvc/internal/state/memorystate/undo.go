package memorystate

// ServiceEnded says that the service's process has ended. Changes that it has not sent are undone, so that no response waits for them.
func (s *States) ServiceEnded() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		e.mu.Lock()
		s.forget(e, e.version)
		e.mu.Unlock()
	}
}

// undo has the service get the common state again, because what it has in memory could not be replicated. It returns cause.
func (s *States) undo(e *entry, version uint64, cause error) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	s.forget(e, version)
	s.Logger.Warn("a change of the service's state was undone", "slot", e.slot, "error", cause)
	return cause
}

// giveUp outdates a version that the service has given up itself, unless it has a later one. It returns how often something was undone.
func (s *States) giveUp(e *entry, version uint64) uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.version == version {
		s.outdate(e, version)
	}
	return e.undone
}

// refuse undoes a change that cannot be stored. Responses that wait for the change fail with cause.
func (s *States) refuse(e *entry, change position, cause error) {
	e.mu.Lock()
	e.refusal = refusal{change, cause}
	e.mu.Unlock()
	_ = s.undo(e, change.version, cause)
}

// refusal is a change that the service has sent outside of a response, and why it was not stored.
type refusal struct {
	position
	cause error
}

// explain returns the error for a response that has seen an outdated version.
func (r refusal) explain(seen position) error {
	if r.cause != nil && seen == r.position {
		return r.cause
	}
	return errOutdated
}

// forget outdates a version that the service has. The entry must be locked.
func (s *States) forget(e *entry, version uint64) {
	s.count.undone.Add(1)
	s.outdate(e, version)
}

// outdate is forget for a version that may have no changes of its own.
func (s *States) outdate(e *entry, version uint64) {
	e.undone++
	e.common = nil
	s.stopWarming(e)
	if e.version == version {
		e.renew(s.versions.Add(1))
		e.endStreams()
	}
}

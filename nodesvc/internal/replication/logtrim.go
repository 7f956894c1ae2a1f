package replication

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	// trimInterval is the least time between trims: each one syncs the service's state.
	trimInterval = 2 * time.Second
	// quietAfter is how long a slot has had no records when its log may become smaller than its share of Config.LogBytes. A
	// replica that returns after that time gets a copy of the state instead of records.
	quietAfter = time.Minute
	// quietBytes is how many bytes the logs of all slots may always have.
	quietBytes = 64 << 20
)

// logTrimmer removes records from the start of logs that have grown past their share of Config.LogBytes. It removes only
// records that the saved state includes. It keeps those that a replica needs. But if one log is larger than LogBytes, it keeps
// only those that commits and copies in progress depend on.
//
// The logs of quiet slots need not be larger than the state: most of what they have was replaced or deleted.
type logTrimmer struct {
	options  Config
	trimming sync.Mutex // held from saving states until their records are removed

	mu    sync.Mutex
	grown map[*slot]time.Time // when logs have grown, until they are quiet
	last  time.Time           // trim
}

func newLogTrimmer(options Config) *logTrimmer {
	return &logTrimmer{options: options, grown: make(map[*slot]time.Time)}
}

// add makes the next trim check a slot, and another one when the slot is quiet.
func (t *logTrimmer) add(s *slot) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.grown[s] = time.Now()
}

// checkLater makes a trim check a slot again after quietAfter.
func (t *logTrimmer) checkLater(s *slot) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.grown[s].IsZero() {
		t.grown[s] = t.last
	}
}

// run trims the logs that are too large, if a trim is due.
func (t *logTrimmer) run(now time.Time) error {
	active, quiet := t.due(now)
	large := t.largerThan(active, t.options.LogBytes)
	if sizer, ok := t.options.Service.(Sizer); ok {
		for _, s := range t.largerThan(quiet, quietBytes) {
			if uint64(t.options.Log.Size(s.number)) > sizer.Size(s.number) {
				large = append(large, s)
			}
		}
	}
	large = slices.DeleteFunc(large, func(s *slot) bool { return s.isTrimHeld() })
	if len(large) == 0 {
		return nil
	}
	return t.trim(large)
}

// due returns the slots whose logs have grown since the last trim, and those that have become quiet. It returns none if no trim
// is due.
func (t *logTrimmer) due(now time.Time) (active, quiet []*slot) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now.Sub(t.last) < trimInterval {
		return nil, nil
	}
	for s, at := range t.grown {
		if at.After(t.last) {
			active = append(active, s)
		}
		if now.Sub(at) >= quietAfter {
			quiet = append(quiet, s)
			delete(t.grown, s)
		}
	}
	t.last = now
	return active, quiet
}

// largerThan returns the slots whose logs are larger than their share of a number of bytes.
func (t *logTrimmer) largerThan(slots []*slot, bytes uint64) (large []*slot) {
	share := int64(bytes >> t.options.Bits)
	for _, s := range slots {
		if t.options.Log.Size(s.number) > share {
			large = append(large, s)
		}
	}
	return large
}

func (t *logTrimmer) trim(large []*slot) error {
	t.trimming.Lock()
	defer t.trimming.Unlock()
	saved, err := t.save(large)
	for s, state := range saved {
		s.trimLog(state.upTo, state.truncations)
	}
	return err
}

// savedState says which records the state on disk includes, unless the log was truncated since.
type savedState struct {
	upTo        seq
	truncations int // before the state was saved
}

// save puts the states of slots on disk, with their alarms.
func (t *logTrimmer) save(slots []*slot) (map[*slot]savedState, error) {
	if len(slots) == 0 {
		return nil, nil
	}
	saved, states := make(map[*slot]seq, len(slots)), make(map[*slot]savedState, len(slots))
	for _, s := range slots {
		states[s] = savedState{truncations: s.log.mark.truncationCount()}
	}
	if durable, ok := t.options.Service.(Durable); ok {
		if err := t.syncService(durable, slots, saved); err != nil {
			return nil, err
		}
	} else {
		for _, s := range slots {
			at, err := s.applier.save()
			if err != nil {
				return nil, err
			}
			saved[s] = at
		}
	}
	if err := t.options.Alarms.Sync(); err != nil {
		return nil, fmt.Errorf("cannot sync the alarms: %w", err)
	}
	for s, state := range states {
		states[s] = savedState{saved[s], state.truncations}
	}
	return states, nil
}

// syncService syncs the service's state, and finds out which records it includes.
func (t *logTrimmer) syncService(durable Durable, slots []*slot, saved map[*slot]seq) error {
	for _, s := range slots {
		at, err := s.applier.reachedByService(durable)
		if err != nil {
			return fmt.Errorf("cannot read how far slot %d is: %w", s.number, err)
		}
		saved[s] = at
	}
	if err := durable.Sync(); err != nil {
		return fmt.Errorf("cannot sync the service's state: %w", err)
	}
	for _, s := range slots {
		at, err := s.applier.coverOnDisk(saved[s])
		if err != nil {
			return fmt.Errorf("cannot store how far slot %d is: %w", s.number, err)
		}
		saved[s] = at
	}
	return nil
}

// trimLog removes records up to saved, the last one that the saved state includes, as far as trimLimit and the hold allow.
// truncations is from before the state was saved: if the log was truncated since, it may have other records, which the state
// does not include.
func (s *slot) trimLog(saved seq, truncations int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.primary != nil {
		limit := s.primary.trimLimit(saved)
		if limit < saved { // a replica needs the records after it
			s.engine.trimmer.checkLater(s)
		}
		saved = limit
	}
	saved = min(saved, s.holdLimit())
	if saved > s.log.meta.Base && s.follower.work != workDeleting && s.log.mark.truncationCount() == truncations {
		s.log.store.Trim(s.number, saved)
		s.archive.trimmed = saved
	}
}

// trimLimit is the last record up to which the log may be trimmed, if the saved state includes those up to saved.
//
// A replica that is catching up may need older records than fit into the log's share of LogBytes. Without them it needs another
// copy, and is behind again when that arrives. But a replica that never catches up must not fill the disk: once this log alone
// is larger than LogBytes, it is trimmed anyway.
func (p *primary) trimLimit(saved seq) seq {
	limit := saved
	if at, ok := p.replicas.oldestCopySeq(); ok {
		limit = min(limit, at)
	}
	for _, replica := range p.mustAcknowledge() {
		acked, _ := p.replicas.acked(replica)
		limit = min(limit, acked)
	}
	options := p.engine.options
	if at, ok := p.replicas.oldestNeededSeq(); ok && options.Log.Size(p.slot.number) <= int64(options.LogBytes) {
		limit = min(limit, at)
	}
	return limit
}

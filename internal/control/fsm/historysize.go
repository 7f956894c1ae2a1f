package fsm

// Size is how much history a state holds.
type Size struct {
	Changes      int
	Versions     int // ring versions that State.At can rebuild
	HistoryBytes int // that these versions need
	Results      int // of commands with an idempotency key
}

// Size returns how much history the state holds.
func (s *State) Size() Size {
	size := Size{Results: len(s.results.Items)}
	size.Changes, size.Versions, size.HistoryBytes = s.history.Size()
	return size
}

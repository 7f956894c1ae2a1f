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
	return Size{Changes: len(s.changes.list), Versions: len(s.versions.records.items), HistoryBytes: s.versions.bytes, Results: len(s.results.items)}
}

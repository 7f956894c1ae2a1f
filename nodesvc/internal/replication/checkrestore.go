package replication

import (
	"io"

	"github.com/stead-io/stead/api"
)

// CheckRestore returns the error with which Restore would refuse a state now, and changes nothing. If another node serves the
// slot, it checks only the state.
func (e *Engine) CheckRestore(number api.Slot, state io.Reader) error {
	if err := e.states.checkState(number, state); err != nil {
		return api.NewProblem(api.CodeInvalid, "%v", err)
	}
	s := e.slots.get(number)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.status().State != Serving {
		return nil
	}
	return (&slotOp{slot: s, primary: s.primary}).checkWritable()
}

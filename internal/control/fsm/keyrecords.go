package fsm

import "github.com/stead-io/stead/api"

// hasKeyRecords is the part that says whether AllowKeyRecords has succeeded.
type hasKeyRecords bool

func (*hasKeyRecords) commands() commandTable {
	return commandTable{32: spec[AllowKeyRecords]()}
}

func (*hasKeyRecords) check(*State) error                               { return nil }
func (h *hasKeyRecords) restore(t *txn, from *State, _ GenerationStart) { h.rebuild(t, from) }
func (h *hasKeyRecords) rebuild(_ *txn, lost *State)                    { *h = *h || lost.parts.HasKeyRecords }
func (*hasKeyRecords) redact()                                          {}
func (*hasKeyRecords) needsArchiving(*State) bool                       { return false }

// AllowKeyRecords lets nodes write the records that need api.KeyOperationsLevel. Nodes of earlier versions would stop at such a record, or
// misread it. So the command is refused while one is registered, and none can register afterwards. Until a node needs such a record, a
// cluster of any level accepts them.
type AllowKeyRecords struct{}

func (AllowKeyRecords) apply(t *txn) *api.Problem {
	for _, node := range t.state.Nodes() {
		if !readsKeyRecords(node.Registration) {
			return api.NewProblem(api.CodeUnsupported, "node %s runs a version that cannot replicate this", node.Registration.ID).
				WithNext("replace the binary of all nodes")
		}
	}
	t.state.parts.HasKeyRecords = true
	return nil
}

// HasKeyRecords reports whether AllowKeyRecords has succeeded.
func (s *State) HasKeyRecords() bool { return bool(s.parts.HasKeyRecords) }

// readsKeyRecords goes by the kind, which nodes of earlier versions do not name. Nodes that do not hand over state get no records.
func readsKeyRecords(r api.Registration) bool {
	return r.Kind() != "" || r.State == "" || r.State == api.StateNone
}

func (h *hasKeyRecords) checkRegistration(r api.Registration) *api.Problem {
	if !bool(*h) || readsKeyRecords(r) {
		return nil
	}
	return api.NewProblem(api.CodeServiceMismatch, "this cluster has copied or deleted keys, run jobs or repeated alarms, which the node's version cannot replicate").
		WithNext("replace the node's binary")
}

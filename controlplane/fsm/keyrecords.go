package fsm

import "github.com/stead-io/stead/api"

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
	t.state.hasKeyRecords = true
	return nil
}

// HasKeyRecords reports whether AllowKeyRecords has succeeded.
func (s *State) HasKeyRecords() bool { return s.hasKeyRecords }

// readsKeyRecords goes by the kind, which nodes of earlier versions do not name. Nodes that do not hand over state get no records.
func readsKeyRecords(r api.Registration) bool {
	return r.Kind() != "" || r.State == "" || r.State == api.StateNone
}

func (s *State) checkKeyRecords(r api.Registration) *api.Problem {
	if !s.hasKeyRecords || readsKeyRecords(r) {
		return nil
	}
	return api.NewProblem(api.CodeServiceMismatch, "this cluster has copied or deleted keys, run jobs or repeated alarms, which the node's version cannot replicate").
		WithNext("replace the node's binary")
}

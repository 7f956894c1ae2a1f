package tenants

import "github.com/stead-io/stead/api"

// HasKeyRecords is the part that says whether AllowKeyRecords has succeeded.
type HasKeyRecords bool

func (*HasKeyRecords) check() error                        { return nil }
func (h *HasKeyRecords) restore(t *Txn, from View, _ bool) { h.rebuild(t, from) }
func (h *HasKeyRecords) rebuild(_ *Txn, lost View)         { *h = *h || lost.parts.HasKeyRecords }
func (*HasKeyRecords) redact()                             {}
func (*HasKeyRecords) needsArchiving(View) bool            { return false }

// AllowKeyRecords lets nodes write the records that need clusterinfo.KeyOperationsLevel. Nodes of earlier versions would stop at such a record, or
// misread it. So the command is refused while one is registered, and none can register afterwards. Until a node needs such a record, a
// cluster of any level accepts them.
type AllowKeyRecords struct{}

func (AllowKeyRecords) apply(t *Txn) *api.Problem {
	if problem := t.CheckKeyRecords(); problem != nil {
		return problem
	}
	t.UseKeyRecords()
	return nil
}

// CheckKeyRecords returns a problem unless all nodes can replicate these records.
func (t *Txn) CheckKeyRecords() *api.Problem {
	for _, node := range t.state.ring.Nodes.List() {
		if !readsKeyRecords(node.Registration) {
			return api.NewProblem(api.CodeUnsupported, "node %s runs a version that cannot replicate this", node.Registration.ID).
				WithNext("replace the binary of all nodes")
		}
	}
	return nil
}

// UseKeyRecords keeps out the nodes that cannot. CheckKeyRecords must have accepted those that are registered.
func (t *Txn) UseKeyRecords() { t.state.parts.HasKeyRecords = true }

// readsKeyRecords goes by the kind, which nodes of earlier versions do not name. Nodes that do not hand over state get no records.
func readsKeyRecords(r api.Registration) bool {
	return r.Kind() != "" || r.State == "" || r.State == api.StateNone
}

func (h *HasKeyRecords) checkRegistration(r api.Registration) *api.Problem {
	if !bool(*h) || readsKeyRecords(r) {
		return nil
	}
	return api.NewProblem(api.CodeServiceMismatch, "this cluster has copied or deleted keys, run jobs or repeated alarms, which the node's version cannot replicate").
		WithNext("replace the node's binary")
}

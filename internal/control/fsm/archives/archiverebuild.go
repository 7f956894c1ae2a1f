package archives

import "github.com/stead-io/stead/api"

// SetRebuild begins or ends a rebuild from an archive. Nodes learn of it with the restrictions.
type SetRebuild struct {
	Rebuild *api.ArchiveRebuild `json:"rebuild,omitempty"` // nil: it ends
}

func (c SetRebuild) apply(t *Txn) *api.Problem {
	words, detail := "end the rebuild", "keys are served"
	if c.Rebuild != nil {
		if problem := c.Rebuild.Validate(); problem != nil {
			return problem
		}
		words, detail = "begin a rebuild", "from archive "+c.Rebuild.Archive+"; no key is served until it ends"
	} else if t.state.Rebuild == nil {
		t.changes.Note = "the cluster is not being rebuilt"
		return nil
	}
	t.state.Rebuild = c.Rebuild
	t.tenants.ReviseRestrictions()
	t.record(words, detail)
	return nil
}

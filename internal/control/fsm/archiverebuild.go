package fsm

import "github.com/stead-io/stead/api"

// archiveRebuild is the part that says from which archive the cluster is being rebuilt; nil if it is not. It never takes the value of a
// snapshot, so it outlasts the command Rebuild.
type archiveRebuild struct{ *api.ArchiveRebuild }

func (*archiveRebuild) commands() commandTable {
	return commandTable{49: spec[SetRebuild]()}
}

func (*archiveRebuild) check(*State) error                    { return nil }
func (*archiveRebuild) restore(*txn, *State, GenerationStart) {}
func (*archiveRebuild) rebuild(*txn, *State)                  {}
func (*archiveRebuild) redact()                               {}
func (*archiveRebuild) needsArchiving(*State) bool            { return false }

// SetRebuild begins or ends a rebuild from an archive. Nodes learn of it with the restrictions.
type SetRebuild struct {
	Rebuild *api.ArchiveRebuild `json:"rebuild,omitempty"` // nil: it ends
}

func (c SetRebuild) apply(t *txn) *api.Problem {
	words, detail := "end the rebuild", "keys are served"
	if c.Rebuild != nil {
		if problem := c.Rebuild.Validate(); problem != nil {
			return problem
		}
		words, detail = "begin a rebuild", "from archive "+c.Rebuild.Archive+"; no key is served until it ends"
	} else if t.state.parts.Rebuild.ArchiveRebuild == nil {
		t.result.Note = "the cluster is not being rebuilt"
		return nil
	}
	t.state.parts.Rebuild.ArchiveRebuild = c.Rebuild
	t.editKeys()
	t.addArchiveChange(words, detail)
	return nil
}

package history

import "github.com/stead-io/stead/api"

// RecordKeyChange begins a change of the kind api.ChangeKindData that is about keys. RecordData ends it.
type RecordKeyChange struct {
	Cause string `json:"cause"` // for all readers, such as "keys copy --replace"
	Keys  string `json:"keys"`  // encoded, with spaces between them; only operators see them, after the cause
	// Result ends the change at once. Without it, a RecordData does that.
	Result string `json:"result,omitempty"`
}

func (c RecordKeyChange) apply(r *Recorder) *api.Problem {
	if problem := (RecordData{api.DataChange{Cause: c.Cause}}).apply(r); problem != nil {
		return problem
	}
	change := r.newChanges[len(r.newChanges)-1]
	change.Key = c.Keys
	if c.Result != "" {
		change.Detail, change.Finished = c.Result, r.info.Clock
	}
	return nil
}

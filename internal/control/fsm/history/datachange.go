package history

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/stead-io/stead/api"
)

// WithoutResult is the detail of a data change until its command reports the result. It stays if the command is killed.
const WithoutResult = "begun; the command has not reported its end"

// RecordData puts into the history what an operator does to the data on the nodes. It changes nothing else.
type RecordData struct {
	api.DataChange
}

func (c RecordData) apply(r *Recorder) *api.Problem {
	if problem := c.Validate(); problem != nil {
		return problem
	}
	if c.Change == 0 {
		change := r.Add(api.ChangeKindData, "", api.ChangeDone)
		change.Words, change.Detail, change.Finished = c.Cause, WithoutResult, 0
		return nil
	}
	begun, problem := r.state.Change(c.Change)
	if problem != nil {
		return problem
	}
	if begun.Kind != api.ChangeKindData || begun.Finished != 0 || begun.Actor != r.Actor {
		return api.NewProblem(api.CodeConflict, "change %d waits for no result of %s", c.Change, r.Actor).InField("change")
	}
	r.Edit(c.Change, func(change *Change) { change.Detail, change.Finished = c.Result, r.info.Clock })
	r.Result = c.Change
	return nil
}

// dataCommand matches the name of a command that changes data, before its arguments.
var dataCommand = regexp.MustCompile(`^(import|restore|slots check|archive (restore|rebuild)|alarms (delete|replay|pause|resume)|` +
	`keys (create|copy|delete|restart|exec|import|set))\b`)

// withoutKeys returns a copy of the change that names no key. Members write keys only into Key. What a command has reported may have them
// anywhere, so only the command's name and whether it has failed remain.
func (c *Change) withoutKeys() *Change {
	lean := *c
	if lean.Key = ""; c.Kind != api.ChangeKindData || c.Key != "" || c.isShelved {
		return &lean
	}
	lean.Words = cmp.Or(dataCommand.FindString(c.Words), "change of data")
	if c.Finished != 0 {
		lean.Detail = cmp.Or(c.outcome(), "ended")
	}
	return &lean
}

// outcome returns what may stay of the detail of a change of data, which may name keys: that it has failed, or has not reported its end.
func (c *Change) outcome() string {
	switch {
	case c.Kind != api.ChangeKindData:
		return ""
	case c.Finished == 0:
		return WithoutResult
	case strings.Contains(c.Detail, "failed"):
		return "failed"
	default:
		return ""
	}
}

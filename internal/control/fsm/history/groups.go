package history

import (
	"fmt"
	"strings"

	"github.com/stead-io/stead/api"
)

// One reading of a source can add or drain thousands of nodes. A change for each would push all others out of the list, so the changes of
// such a command become the steps of one.

// Step is what a change does with one node.
type Step struct {
	Kind string
	Node api.NodeID
}

// Steps returns what the plan of a change has to serve.
func (c *Change) Steps() []Step {
	if c.Kind == api.ChangeKindSync {
		return c.Waiting
	}
	return []Step{{Kind: c.Kind, Node: c.Node}}
}

// group has the changes that Add has returned, but not recorded.
type group struct{ changes []*Change }

// takes reports whether a change becomes a step. An expiry that needs a plan does not: the governor and maintenances decide on each.
func (g *group) takes(change *Change) bool {
	return g != nil && !(change.IsExpiry() && change.Status == api.ChangePending)
}

// Group calls apply, and records the changes that it makes as one of the kind sync. A single change stays what it is.
func (r *Recorder) Group(detail string, apply func()) {
	r.group = &group{}
	apply()
	steps := r.group.changes
	r.group = nil
	switch len(steps) {
	case 0:
	case 1:
		r.Add(steps[0].Kind, steps[0].Node, steps[0].Status).Detail = steps[0].Detail
	default:
		r.addSync(steps, detail)
	}
}

func (r *Recorder) addSync(steps []*Change, detail string) {
	var waiting []Step
	var words []string
	status := api.ChangeDone
	for _, step := range steps {
		words = append(words, step.Cause())
		if step.Status == api.ChangePending {
			waiting, status = append(waiting, Step{Kind: step.Kind, Node: step.Node}), api.ChangePending
		}
	}
	change := r.Add(api.ChangeKindSync, "", status)
	change.Words, change.Detail, change.Waiting = JoinEdits(words), detail, waiting
	r.Cause = change.Cause()
}

// editsMax is how many edits the cause of a change lists.
const editsMax = 8

// JoinEdits returns the cause of a change that has several edits, such as "drain n3, weight n2=3".
func JoinEdits(words []string) string {
	if more := len(words) - editsMax; more > 0 {
		return fmt.Sprintf("%s, and %d more", strings.Join(words[:editsMax], ", "), more)
	}
	return strings.Join(words, ", ")
}

// Package changes tells what has become of a write to the cluster: its outcome, the plan of the slots that move, and what they wait for.
// Commands of all groups use the same words for that.
package changes

import (
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// TheirDisks says where state is left if slots of several nodes may have moved.
const TheirDisks = "the disks of the nodes that held them"

// Outcome has the words for a write to the control plane. They claim only what its response proves: that the write is committed.
type Outcome struct {
	Did        string // if the write has made a change
	Unneeded   string // if it has made none, and the response has no note that says so
	MovesSlots bool   // the change may go on after the response, so its status follows did
	LeftOn     string // the disks on which the state of slots is left, if they move without it
}

// Print prints the result of a write: words, and then the change with the ring's version.
func Print(s *connection.Session, changed api.ChangeResponse, words Outcome) error {
	tellOutcome(s, changed, words)
	if changed.LeavesState > 0 {
		s.Out.Say("%s moved; their state, if any, stays on %s", output.Plural(changed.LeavesState, "slot"), words.LeftOn)
	}
	if changed.Note != "" {
		s.Out.Tell("%s", changed.Note)
	}
	return s.Out.Print(changed, func(t *output.Table) {
		if changed.Change == 0 {
			t.Add(unchanged(changed.Note), fmt.Sprintf("ring %s", changed.Version))
			return
		}
		t.Add(fmt.Sprintf("change %d", changed.Change), fmt.Sprintf("ring %s", changed.Version))
	})
}

func tellOutcome(s *connection.Session, changed api.ChangeResponse, words Outcome) {
	switch {
	case s.Out.JSON:
	case changed.Replayed: // later writes may have undone it
		s.Out.Say("an earlier write with this idempotency key was already applied; this is its result")
	case changed.Change != 0 && words.MovesSlots:
		s.Out.Say("%s; %s", words.Did, describeStatus(StatusOf(s, changed.Change)))
	case changed.Change != 0:
		s.Out.Say("%s", words.Did)
	case words.Unneeded != "":
		s.Out.Say("%s", words.Unneeded)
	}
}

// StatusOf returns a change as it is now. It has no status if the control plane cannot say: the write has succeeded all the same.
func StatusOf(s *connection.Session, id api.ChangeID) api.Change {
	change, err := s.Client.Change(s.Context(), id)
	if err != nil {
		return api.Change{}
	}
	return change
}

// describeStatus says whether the slots of a change have arrived.
func describeStatus(change api.Change) string {
	const see = ": see stead ring history"
	switch change.Status {
	case api.ChangeDone:
		return "the change is done"
	case api.ChangePending:
		return "the change waits for a plan" + see
	case api.ChangeRunning:
		return fmt.Sprintf("the change has moved %d of %s so far%s", change.Progress.Done, output.Plural(change.Progress.Total, "slot"), see)
	case "":
		return "it is not known whether slots still move" + see
	default:
		return fmt.Sprintf("the change is %s%s", change.Status, see)
	}
}

// unchanged describes a write that made no change of the ring. If there is a note, the write may have changed something else,
// such as the cluster level.
func unchanged(note string) string {
	if note != "" {
		return "no ring change"
	}
	return "nothing changed"
}

// ForNodes returns the words for a write that nodes enforce. Its response has a note if some of them have not confirmed it.
func ForNodes(changed api.ChangeResponse, confirmed, recorded string) string {
	if changed.Note != "" {
		return recorded
	}
	return confirmed
}

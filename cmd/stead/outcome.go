package main

import (
	"fmt"

	"github.com/stead-io/stead/api"
)

// theirDisks says where state is left if slots of several nodes may have moved.
const theirDisks = "the disks of the nodes that held them"

// outcome has the words for a write to the control plane. They claim only what its response proves: that the write is committed.
type outcome struct {
	did        string // if the write has made a change
	unneeded   string // if it has made none, and the response has no note that says so
	movesSlots bool   // the change may go on after the response, so its status follows did
	leftOn     string // the disks on which the state of slots is left, if they move without it
}

// printChanged prints the result of a write: words, and then the change with the ring's version.
func printChanged(s *clientCommand, changed api.ChangeResponse, words outcome) error {
	tellOutcome(s, changed, words)
	if changed.LeavesState > 0 {
		s.out.say("%s moved; their state, if any, stays on %s", plural(changed.LeavesState, "slot"), words.leftOn)
	}
	if changed.Note != "" {
		s.out.tell("%s", changed.Note)
	}
	return s.out.print(changed, func(t *table) {
		if changed.Change == 0 {
			t.add(unchanged(changed.Note), fmt.Sprintf("ring %s", changed.Version))
			return
		}
		t.add(fmt.Sprintf("change %d", changed.Change), fmt.Sprintf("ring %s", changed.Version))
	})
}

func tellOutcome(s *clientCommand, changed api.ChangeResponse, words outcome) {
	switch {
	case s.out.json:
	case changed.Replayed: // later writes may have undone it
		s.out.say("an earlier write with this idempotency key was already applied; this is its result")
	case changed.Change != 0 && words.movesSlots:
		s.out.say("%s; %s", words.did, describeStatus(statusOf(s, changed.Change)))
	case changed.Change != 0:
		s.out.say("%s", words.did)
	case words.unneeded != "":
		s.out.say("%s", words.unneeded)
	}
}

// statusOf returns a change as it is now. It has no status if the control plane cannot say: the write has succeeded all the same.
func statusOf(s *clientCommand, id api.ChangeID) api.Change {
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
		return fmt.Sprintf("the change has moved %d of %s so far%s", change.Progress.Done, plural(change.Progress.Total, "slot"), see)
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

// forNodes returns the words for a write that nodes enforce. Its response has a note if some of them have not confirmed it.
func forNodes(changed api.ChangeResponse, confirmed, recorded string) string {
	if changed.Note != "" {
		return recorded
	}
	return confirmed
}

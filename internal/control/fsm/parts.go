package fsm

import (
	"iter"
	"reflect"
)

// parts lists the features that have data of their own in the state. The type of each field implements part, in the files of its name.
// A snapshot ends with these fields, in this order: add a part at the end, with omitzero, and never change a name in JSON.
// A rebuild may use an earlier archive. A part that must never go back in time, as erasures, also needs a line in WithKnowledgeOf.
// Other packages reach a new part through a function in its file that returns the part of a State.
type parts struct {
	Limits        keyLimits      `json:"limits,omitzero"`
	HasKeyRecords hasKeyRecords  `json:"has_key_records,omitzero"`
	Erasures      erasures       `json:"erasures,omitzero"`
	Rebuild       archiveRebuild `json:"rebuild,omitzero"`
	Jobs          jobList        `json:"jobs,omitzero"`
	Archives      archives       `json:"archives,omitzero"`
	Placement     placement      `json:"placement,omitzero"`
	Domains       Domains        `json:"domains,omitzero"`
	Programs      programs       `json:"programs,omitzero"`
	EndedLives    endedLives     `json:"ended_lives,omitzero"`
	Tokens        Tokens         `json:"tokens,omitzero"`
	KeyCreations  keyCreations   `json:"key_creations,omitzero"`
	Owners        owners         `json:"owners,omitzero"`
	Ledger        ringLedger     `json:"ledger,omitzero"`
}

// part is a pointer to a field of parts. A snapshot has the part as JSON, so an empty list must be nil.
//
// Each command starts with a shallow copy of all parts. It may assign to their fields, but must replace a list or a map that it changes.
type part interface {
	// commands returns the commands that belong to the part.
	commands() commandTable
	// check returns an error if an invariant does not hold, as in a damaged snapshot. The part is one of s.
	check(s *State) error

	// restore decides what the part has after a snapshot is restored in a new generation. The part still has its value of t.before.
	// Settings, nodes, slots and history are complete; other parts may not be.
	restore(t *txn, from *State, start GenerationStart)
	// rebuild does the same when a new cluster becomes the successor of a lost one.
	rebuild(t *txn, lost *State)

	// redact removes what the snapshot in an archive must not have, because nodes can read it, or does not need.
	redact()
	// needsArchiving reports whether a command has changed what rebuild would take from that snapshot. While there is one, it runs after every command.
	needsArchiving(before *State) bool
}

// all yields the parts. If a field lacks a method, it panics when the program starts, and names the method.
func (p *parts) all() iter.Seq[part] {
	return func(yield func(part) bool) {
		fields := reflect.ValueOf(p).Elem()
		for _, field := range fields.Fields() {
			if !yield(field.Addr().Interface().(part)) {
				return
			}
		}
	}
}

// adoptParts lets each part decide its fate in a restore or a rebuild. Erasures may wait for nodes or an archive that are gone then.
func (t *txn) adoptParts(decide func(part)) {
	for p := range t.state.parts.all() {
		decide(p)
	}
	t.state.parts.Erasures.endFinished(t)
}

// isShared reports whether a command has left a list as it was: one that changes it makes a copy.
func isShared[T any](was, is []T) bool {
	return len(was) == len(is) && (len(was) == 0 || &was[0] == &is[0])
}

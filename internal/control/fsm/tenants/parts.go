package tenants

import (
	"cmp"
	"iter"
	"reflect"

	"github.com/stead-io/stead/api"
)

// Parts is all that a state has of tenants. The type of each field implements part, in the files of its name.
// To add a part, give it a place at the end of fsm's snapshotDocument.
// A rebuild may use an earlier archive. A part that must never go back in time, as erasures, also needs a line in Txn.Learn.
type Parts struct {
	Suspects      Suspects
	Limits        Limits
	HasKeyRecords HasKeyRecords
	Erasures      Erasures
	Jobs          Jobs
	Domains       Domains
	Programs      Programs
	EndedLives    EndedLives
	Tokens        Tokens
	KeyCreations  Creations
	Owners        Owners
}

// part is a pointer to a field of Parts. A snapshot has the part as JSON, so an empty list must be nil.
//
// Each command starts with a shallow copy of all parts. It may assign to their fields, but must replace a list or a map that it changes.
type part interface {
	// check returns an error if an invariant does not hold, as in a damaged snapshot.
	check() error
	// restore decides what the part has after a snapshot is restored in a new generation. The part still has its value of t.before.
	// Settings, ring, history and archives are complete; other parts may not be. hasNewMembers says that the members were replaced.
	restore(t *Txn, from View, hasNewMembers bool)
	// rebuild does the same when a new cluster becomes the successor of a lost one.
	rebuild(t *Txn, lost View)
	// redact removes what the snapshot in an archive must not have, because nodes can read it, or does not need.
	redact()
	// needsArchiving reports whether a command has changed what rebuild would take from that snapshot. While there is one, it runs after every command.
	needsArchiving(before View) bool
}

// all yields the parts. If a field lacks a method, it panics, and names the method.
func (p *Parts) all() iter.Seq[part] {
	return func(yield func(part) bool) {
		fields := reflect.ValueOf(p).Elem()
		for _, field := range fields.Fields() {
			if !yield(field.Addr().Interface().(part)) {
				return
			}
		}
	}
}

// Check returns an error for the first invariant of a part that does not hold.
func (p *Parts) Check() error {
	for part := range p.all() {
		if err := part.check(); err != nil {
			return err
		}
	}
	return nil
}

// CheckRegistration refuses a node that could not replicate the keys' records, or run their programs.
func (p *Parts) CheckRegistration(r api.Registration) *api.Problem {
	return cmp.Or(p.HasKeyRecords.checkRegistration(r), p.Programs.checkRegistration(r))
}

// Redact removes what the snapshot in an archive must not have, or does not need.
func (p *Parts) Redact() {
	for part := range p.all() {
		part.redact()
	}
}

// NeedsArchiving reports whether the command has changed what a rebuild would take from that snapshot, besides the restrictions.
func (t *Txn) NeedsArchiving() bool {
	for part := range t.state.parts.all() {
		if part.needsArchiving(t.before) {
			return true
		}
	}
	return false
}

// Restore lets each part decide its fate after a snapshot is restored. Erasures may wait for nodes or an archive that are gone then.
func (t *Txn) Restore(from View, hasNewMembers bool) {
	for part := range t.state.parts.all() {
		part.restore(t, from, hasNewMembers)
	}
	t.state.parts.Erasures.endFinished(t)
}

// Rebuild does the same when the cluster becomes the successor of a lost one.
func (t *Txn) Rebuild(lost View) {
	for part := range t.state.parts.all() {
		part.rebuild(t, lost)
	}
	t.state.parts.Erasures.endFinished(t)
}

// Learn adds the erasures and the numbers of jobs that a later state knows.
func (t *Txn) Learn(later View) {
	own := t.state.parts
	own.Erasures.learn(t, later)
	own.Jobs.Newest = max(own.Jobs.Newest, later.parts.Jobs.Newest)
}

// countIf returns 1 for true and 0 for false.
func countIf(yes bool) int {
	if yes {
		return 1
	}
	return 0
}

// Package lifecheck decides whether a request or an earlier state belongs to another key than the one that has a name now. Members, nodes
// and commands all ask here. The package is pure: its callers find out the lives, where an empty one means that there is no key.
//
// The invariant: a request that is meant for one life never passes for a key with another one.
package lifecheck

import (
	"time"

	"github.com/stead-io/stead/api"
)

// Lives that only a request can be meant for. The Raft log has them: never change them.
const (
	// NoKey says that no key had the name.
	NoKey = api.LifeUnknown
	// Unasked says that the key's node was not asked, or has not responded.
	Unasked api.Life = "?"
)

// FormerOwner is the warning for a state of another life that is read, and replaces nothing of the present one.
const FormerOwner = "this is the data of ANOTHER KEY that has had the name, perhaps of a former owner"

// Crosses reports whether a request or a state of one life would reach a key with another one.
func Crosses(meant, present api.Life) bool {
	return meant != "" && present != "" && meant != present
}

// CrossesPast is Crosses for an earlier state. Keys without ids all have the same life, so there a deletion since then shows another one.
func CrossesPast(then, present api.Life, isDeletedSince bool) bool {
	haveNoIDs := then == api.LifeUnnamed && present == api.LifeUnnamed
	if haveNoIDs {
		return isDeletedSince
	}
	return Crosses(then, present)
}

// Refuse returns a problem if a request crosses into another life.
func Refuse(meant, present api.Life) *api.Problem {
	if !Crosses(meant, present) {
		return nil
	}
	return api.NewProblem(api.CodeOtherLife, "the key that has the name now has the life %s, and the request is not meant for it", present).
		WithNext("see whose the key is: stead keys show KEY")
}

// Require is Refuse for a request that also needs the key to exist.
func Require(named, present api.Life) *api.Problem {
	if present == "" {
		return api.NewProblem(api.CodeKeyUnknown, "no key has the name, so the life %s has ended", named).InField("life")
	}
	return Refuse(named, present)
}

// FirstAttempt is what the cluster remembers of a request that is repeated with its Idempotency-Key.
type FirstAttempt struct {
	Life api.Life // that it has found; empty is as Unasked
	Time time.Time
	// IsOvertaken says that the history has a creation, deletion or restore of the key since then, or no longer reaches so far.
	IsOvertaken bool
}

// Refuse returns a problem if the name may have changed its owner since the attempt.
func (f FirstAttempt) Refuse(present api.Life) *api.Problem {
	if present == "" || f.isFor(present) {
		return nil
	}
	return f.problem()
}

// RefuseErasure is Refuse for an erasure. That also reaches a later owner whose key is deleted by now.
func (f FirstAttempt) RefuseErasure(present api.Life) *api.Problem {
	if present == "" && f.IsOvertaken {
		return f.problem()
	}
	return f.Refuse(present)
}

func (f FirstAttempt) problem() *api.Problem {
	return api.NewProblem(api.CodeOtherLife, "the name may have changed its owner since the first attempt with this %s, at %s",
		api.HeaderIdempotencyKey, f.Time.UTC().Format(time.RFC3339)).
		WithNext("see whose the key is: stead keys show KEY; if you mean that key, use a new %s", api.HeaderIdempotencyKey)
}

func (f FirstAttempt) isFor(present api.Life) bool {
	switch f.Life {
	case "", Unasked:
		return !f.IsOvertaken && !present.Began().After(f.Time)
	case api.LifeUnnamed: // all keys without an id have it
		return !f.IsOvertaken && present == api.LifeUnnamed
	default:
		return !Crosses(f.Life, present)
	}
}

package releasecall

import (
	"slices"

	"github.com/stead-io/stead/api"
)

// failuresMax is how many failed starts a Count describes.
const failuresMax = 3

// Census is what nodes know of the releases of keys.
type Census struct {
	Slots   []api.Slot         `json:"slots"`  // that are counted
	Pieces  []string           `json:"pieces"` // that these slots have
	Counts  ByRelease[Count]   `json:"counts"`
	Traffic ByRelease[Traffic] `json:"traffic"` // of whole nodes
	// Both have keys that try a release at their next start. For those of SomeBroken, no release has started the last time.
	SomeDue    ByRelease[SomeKeys] `json:"some_due,omitempty"`
	SomeBroken ByRelease[SomeKeys] `json:"some_broken,omitempty"`
	// SomeUpgraded has keys that have run a release last, and start it again.
	SomeUpgraded ByRelease[SomeKeys] `json:"some_upgraded,omitempty"`
	// Plan is the result of the request's Plan.
	Plan api.RollbackDetails `json:"plan,omitzero"`
}

// Plan is a rollback without data, or its undo. A request for a Census can have it as JSON in the parameter plan.
type Plan struct {
	api.Rollback
	Undo bool `json:"undo,omitempty"`
}

// SomeKeys are up to ten keys, as api.EncodeKey returns them.
type SomeKeys []string

// Add adds keys while there is room.
func (s *SomeKeys) Add(other SomeKeys) { *s = append(*s, other[:min(len(other), 10-len(*s))]...) }

// ByRelease has a value for each program and release. Release 0 stands for the keys that have run none yet.
type ByRelease[T any] map[string]map[int]*T

// Of returns the value for a release, which it adds if need be.
func (b *ByRelease[T]) Of(program string, release int) *T {
	if *b == nil {
		*b = make(ByRelease[T])
	}
	if (*b)[program] == nil {
		(*b)[program] = make(map[int]*T)
	}
	if (*b)[program][release] == nil {
		(*b)[program][release] = new(T)
	}
	return (*b)[program][release]
}

// Merge calls add for each value of another one, with the value for the same release.
func (b *ByRelease[T]) Merge(other ByRelease[T], add func(*T, T)) {
	for program, values := range other {
		for release, value := range values {
			add(b.Of(program, release), *value)
		}
	}
}

// Count has numbers of keys for a release.
type Count struct {
	Keys     int       `json:"keys"`               // have run it last
	Pinned   int       `json:"pinned"`             // of these
	Due      int       `json:"due"`                // try it at their next start
	Upgraded int       `json:"upgraded"`           // would be restored by its rollback with data
	Needing  int       `json:"needing"`            // run it, are pinned to it, or would return to it
	Failed   int       `json:"failed"`             // could not start it
	Failures []Failure `json:"failures,omitempty"` // the latest of these
}

// Failure is a key that could not start a release.
type Failure struct {
	Key string `json:"key"` // as api.EncodeKey returns it
	api.FailedStart
}

// Add adds other keys.
func (c *Count) Add(other Count) {
	c.Keys, c.Pinned, c.Due = c.Keys+other.Keys, c.Pinned+other.Pinned, c.Due+other.Due
	c.Upgraded, c.Needing, c.Failed = c.Upgraded+other.Upgraded, c.Needing+other.Needing, c.Failed+other.Failed
	c.Failures = append(c.Failures, other.Failures...)
	slices.SortFunc(c.Failures, func(a, b Failure) int { return b.Time.Compare(a.Time) })
	c.Failures = c.Failures[:min(len(c.Failures), failuresMax)]
}

// Traffic counts the requests that a release has got since the node has started.
type Traffic struct {
	Requests int64 `json:"requests"`
	Errors   int64 `json:"errors"` // with a status of 500 or more, or without a response
}

// Add adds other requests.
func (t *Traffic) Add(other Traffic) {
	t.Requests, t.Errors = t.Requests+other.Requests, t.Errors+other.Errors
}

// Add adds the keys and pieces of other slots.
func (c *Census) Add(other Census) {
	c.Slots, c.Pieces = append(c.Slots, other.Slots...), append(c.Pieces, other.Pieces...)
	c.Plan.Add(other.Plan)
	c.Counts.Merge(other.Counts, (*Count).Add)
	c.SomeDue.Merge(other.SomeDue, (*SomeKeys).Add)
	c.SomeUpgraded.Merge(other.SomeUpgraded, (*SomeKeys).Add)
	c.SomeBroken.Merge(other.SomeBroken, (*SomeKeys).Add)
}

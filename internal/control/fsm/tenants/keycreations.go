package tenants

import (
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/history"
)

// openCreationsMax limits the keys that are being created at one time.
const openCreationsMax = 1000

// Creations is the part with the keys that have got their hosts and limits, and that their nodes may or may not have created.
type Creations []OpenCreation

// OpenCreation is a key between BeginKeyCreation and EndKeyCreation.
type OpenCreation struct {
	BeginKeyCreation
	Change api.ChangeID `json:"change"`
}

// OpenCreations returns the keys that are being created. The caller must not change the list.
func (v View) OpenCreations() []OpenCreation { return v.parts.KeyCreations }

// OpenCreationOf returns the creation of an encoded key, if one is open.
func (v View) OpenCreationOf(key string) (OpenCreation, bool) {
	for _, open := range v.parts.KeyCreations {
		if open.Key == key {
			return open, true
		}
	}
	return OpenCreation{}, false
}

func (c *Creations) check() error {
	for i, open := range *c {
		if _, err := api.DecodeKey(open.Key); err != nil {
			return fmt.Errorf("the key of creation %d is %w", i, err)
		}
	}
	return nil
}

// restore and rebuild forget the creations, and leave their hosts and limits. The nodes' data is of another time than the snapshot, so a
// key's absence would prove nothing.
func (c *Creations) restore(*Txn, View, bool) { *c = nil }
func (c *Creations) rebuild(*Txn, View)       { *c = nil }
func (c *Creations) redact()                  { *c = nil }
func (*Creations) needsArchiving(View) bool   { return false }

// BeginKeyCreation gives a key its hosts and limits, after its node has reserved a life for it. It has no variable: those go only to the node.
type BeginKeyCreation struct {
	Key    string     `json:"key"` // encoded
	Life   api.Life   `json:"life"`
	Limits api.Limits `json:"limits,omitzero"`
	Hosts  []string   `json:"hosts,omitempty"` // from domains.ParseHost
	// ByToken is as in AddDomain.
	ByToken bool `json:"by_token,omitempty"`
	// IdempotencyKey and Request are as in fsm.Origin. They are not in the header, because the request has no result yet.
	IdempotencyKey string `json:"idempotency_key,omitempty"`
	Request        string `json:"request,omitempty"`
}

func (c BeginKeyCreation) apply(t *Txn) *api.Problem {
	if problem := c.check(t.before, t.requests); problem != nil {
		return problem
	}
	change := t.changes.Add(api.ChangeKindData, "", api.ChangeDone)
	change.Words, change.Key, change.Detail, change.Finished = "keys create", c.Key, history.WithoutResult, 0
	for _, host := range c.Hosts {
		if problem := (AddDomain{Host: host, Key: c.Key, ByToken: c.ByToken}).apply(t); problem != nil {
			return problem.InField("hosts")
		}
	}
	if problem := (ChangeLimits{c.Limits.Set(c.Key)}).apply(t); problem != nil {
		return problem
	}
	all := &t.state.parts.KeyCreations
	*all = append(slices.Clip(*all), OpenCreation{BeginKeyCreation: c, Change: change.ID})
	t.changes.Result = change.ID
	return nil
}

func (c BeginKeyCreation) check(s View, requests Requests) *api.Problem {
	if _, err := api.DecodeKey(c.Key); err != nil {
		return api.NewProblem(api.CodeBadKey, "%v", err).InField("key")
	}
	if len(s.parts.KeyCreations) >= openCreationsMax {
		return api.NewProblem(api.CodeOverloaded, "%d keys are being created", openCreationsMax)
	}
	hadResult, problem := requests.HadResult(c.IdempotencyKey, c.Request)
	if problem != nil {
		return problem
	}
	if _, isOpen := s.OpenCreationOf(c.Key); isOpen || hadResult {
		return api.NewProblem(api.CodeConflict, "another request for the key came first")
	}
	hasSameKey := func(open OpenCreation) bool { return open.IdempotencyKey == c.IdempotencyKey }
	if c.IdempotencyKey != "" && slices.ContainsFunc(s.parts.KeyCreations, hasSameKey) {
		return api.NewProblem(api.CodeKeyReused, "the key is in use for another request").InField(api.HeaderIdempotencyKey)
	}
	return c.checkIsFree(s)
}

// checkIsFree refuses a name for which an operator has set something, or a deletion has left something. So the new key inherits nothing,
// and EndKeyCreation takes nothing from anyone else.
func (c BeginKeyCreation) checkIsFree(s View) *api.Problem {
	record := s.parts.Limits.Of(c.Key)
	if len(s.parts.Domains.HostsOf(c.Key)) > 0 || record.Limits != (api.Limits{}) {
		return api.NewProblem(api.CodeKeyExists, "hosts or limits are set for the name").InField("key")
	}
	if record.Suspended == 0 {
		return nil
	}
	if c.beginLife().recordAfter(s).Suspended != 0 { // that of a deleted key ends
		return api.NewProblem(api.CodeKeyExists, "an operator has suspended the name").InField("key")
	}
	return nil
}

func (c BeginKeyCreation) beginLife() ChangeLife {
	return ChangeLife{Key: c.Key, Begun: api.LifeCreated}
}

// isOvertaken reports whether a creation has taken the name since the node deleted the key. The life that has ended had no hosts or limits
// then, and the present ones are those of the new key.
func (c ChangeLife) isOvertaken(s View) bool {
	open, isOpen := s.OpenCreationOf(c.Key)
	return isOpen && open.Life != c.Ended && !c.IsErased
}

// EndKeyCreation records what the key's node has proved: that it has created the key, or never will. In the second case, the hosts and
// limits go. It changes nothing if the creation has ended already.
type EndKeyCreation struct {
	Key       string   `json:"key"` // encoded
	Life      api.Life `json:"life"`
	IsCreated bool     `json:"created,omitempty"`
}

func (c EndKeyCreation) apply(t *Txn) *api.Problem {
	open, isOpen := t.before.OpenCreationOf(c.Key)
	if !isOpen || open.Life != c.Life {
		return nil
	}
	all := &t.state.parts.KeyCreations
	others := slices.DeleteFunc(slices.Clone(*all), func(other OpenCreation) bool { return other.Key == c.Key })
	*all = append(Creations(nil), others...)
	result := "created"
	if c.IsCreated {
		open.confirm(t)
	} else {
		open.undo(t)
		result = "failed: the node has not created the key"
	}
	t.changes.Edit(open.Change, func(change *history.Change) { change.Detail, change.Finished = result, t.info.Clock })
	t.changes.Result = open.Change
	return nil
}

// confirm stores the result for repetitions of the request. Its note is the life.
func (o OpenCreation) confirm(t *Txn) {
	_ = o.beginLife().apply(t) // the node has sent the same, unless it was killed
	if len(o.Hosts) > 0 || o.Limits != (api.Limits{}) {
		t.state.parts.Owners.trust(t, o.Key)
		t.state.parts.Owners.note(KeyLife{Key: o.Key, Life: o.Life})
	}
	t.requests.StoreResult(o.IdempotencyKey, o.Request, o.Change, string(o.Life))
}

// undo leaves what an operator has set for the name since.
func (o OpenCreation) undo(t *Txn) {
	for _, host := range o.Hosts {
		if listed := t.state.parts.Domains.Find(host); listed != nil && listed.Key == o.Key {
			_ = RemoveDomains{Host: host}.apply(t) // it has found the host
		}
	}
	if t.state.parts.Limits.Of(o.Key).Limits == o.Limits {
		_ = ChangeLimits{api.Limits{}.Set(o.Key)}.apply(t) // it needs no room
	}
}

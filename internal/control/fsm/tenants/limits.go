package tenants

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/sharedlist"
)

// untilResumed is the end of a suspension that only a command ends.
var untilResumed = time.Date(9999, time.January, 1, 0, 0, 0, 0, time.UTC)

// Limits is the part with the limits and suspensions that operators have set. They end only by a command. They share their
// revision with Suspects.
type Limits struct {
	Default api.Limits   `json:"default,omitzero"`
	Keys    []LimitedKey `json:"keys,omitempty"` // sorted
	// Edited is when Keys has last changed, in milliseconds. It is 0 unless the cluster's keys have owners.
	Edited int64 `json:"edited,omitempty"`
}

// LimitedKey is a key that has limits of its own, or that an operator has suspended.
type LimitedKey struct {
	Key       string     `json:"key"` // encoded
	Limits    api.Limits `json:"limits,omitzero"`
	Suspended int64      `json:"suspended,omitempty"` // since when, in milliseconds; 0: it is not
	Reason    string     `json:"reason,omitempty"`
	Message   string     `json:"message,omitempty"`
}

func (*Limits) check() error { return nil }

// restore keeps the later records of keys, as Domains.restore does: a name may have another owner than in the snapshot.
func (l *Limits) restore(t *Txn, from View, _ bool) {
	theirs := from.parts.Limits
	if t.before.info.Cluster != from.info.Cluster || l.Edited <= theirs.Edited {
		l.rebuild(t, from)
	} else if l.Default != theirs.Default {
		l.Default = theirs.Default
		t.editRestrictions()
	}
}

// Commit ends every command. It sets Limits.Edited, unless the records are those of a snapshot. A new level sets it too, since earlier changes had no date.
func (t *Txn) Commit() {
	if t.repeatsPast || t.info.Generation != t.before.info.Generation {
		return
	}
	was, is := t.before.parts.Limits.Keys, t.state.parts.Limits.Keys
	hasChanged := !sharedlist.IsShared(was, is) && !slices.Equal(was, is)
	hasNewLevel := t.info.Level != t.before.info.Level
	if (hasChanged || hasNewLevel) && t.state.HasLives() {
		t.state.parts.Limits.Edited = t.info.Clock
	}
}

// rebuild takes the limits of the snapshot. It changes nothing if neither state has any, as before clusterinfo.KeyOperationsLevel.
func (l *Limits) rebuild(t *Txn, lost View) {
	theirs := lost.parts.Limits
	if l.Default != theirs.Default || !slices.Equal(l.Keys, theirs.Keys) {
		t.editRestrictions()
	}
	*l = theirs
}

// redact keeps all limits: nodes know them anyway.
func (*Limits) redact() {}

// needsArchiving has nothing to add: each change raises the revision of Suspects, which the archive follows anyway.
func (*Limits) needsArchiving(View) bool { return false }

func (l *Limits) find(key string) (int, bool) {
	return slices.BinarySearchFunc(l.Keys, key, func(k LimitedKey, key string) int { return strings.Compare(k.Key, key) })
}

// Of returns the record of a key. It is empty if there is none.
func (l *Limits) Of(key string) LimitedKey {
	if i, found := l.find(key); found {
		return l.Keys[i]
	}
	return LimitedKey{Key: key}
}

// put adds, replaces or, if it is empty, removes a record. It never drops another.
func (l *Limits) put(record LimitedKey) *api.Problem {
	i, found := l.find(record.Key)
	keys := slices.Clone(l.Keys)
	if found {
		keys = slices.Delete(keys, i, i+1)
	}
	if record != (LimitedKey{Key: record.Key}) {
		keys = slices.Insert(keys, i, record)
	}
	length := 0
	for _, k := range keys {
		length += len(k.Key)
	}
	if len(keys) > api.LimitedKeysMax || length > api.LimitedKeyBytesMax {
		return api.NewProblem(api.CodeTooManyLimits, "at most %d keys, of %d bytes together, can be suspended or have limits of their own",
			api.LimitedKeysMax, api.LimitedKeyBytesMax).WithNext("use stead keys limit --default, and remove those of other keys: stead keys limit KEY --clear")
	}
	if l.Keys = keys; len(keys) == 0 {
		l.Keys = nil // as in a snapshot
	}
	return nil
}

// LimitsOf returns the limits of a key.
func (v View) LimitsOf(key []byte) api.KeyLimits {
	record := v.parts.Limits.Of(api.EncodeKey(key))
	return api.KeyLimits{Key: record.Key, Own: record.Limits, Effective: record.Limits.Or(v.parts.Limits.Default)}
}

// DefaultLimits returns the limits of the keys that have none of their own.
func (v View) DefaultLimits() api.Limits { return v.parts.Limits.Default }

// Limits returns the default and each key's own limits, without the effective ones.
func (v View) Limits() api.LimitList {
	list := api.LimitList{Default: v.parts.Limits.Default, Keys: []api.KeyLimits{}}
	for _, k := range v.parts.Limits.Keys {
		if k.Limits != (api.Limits{}) {
			list.Keys = append(list.Keys, api.KeyLimits{Key: k.Key, Own: k.Limits})
		}
	}
	return list
}

// ChangeLimits changes the limits of a key, or the default.
type ChangeLimits struct {
	api.LimitChange
}

func (c ChangeLimits) apply(t *Txn) *api.Problem {
	if problem := c.Validate(); problem != nil {
		return problem
	}
	limits, record := &t.state.parts.Limits, t.state.parts.Limits.Of(c.Key)
	before, after, words := record.Limits, c.Apply(record.Limits), "limit a key"
	if c.Default {
		before, after, words = limits.Default, c.Apply(limits.Default).Or(api.Limits{}), "limit all keys"
	}
	if after == before {
		return nil
	}
	if record.Limits = after; c.Default {
		limits.Default = after
	} else if problem := limits.put(record); problem != nil {
		return problem
	}
	t.editRestrictions()
	change := t.changes.Add("limit", "", api.ChangeDone)
	change.Words, change.Key, change.Detail = words, record.Key, after.String()+"; before: "+before.String()
	return nil
}

// SuspendKey suspends a key until ResumeKeys.
type SuspendKey struct {
	api.KeySuspension
}

func (c SuspendKey) apply(t *Txn) *api.Problem {
	if problem := c.Validate(); problem != nil {
		return problem
	}
	before := t.state.parts.Limits.Of(c.Key)
	record := before
	record.Suspended, record.Reason = cmp.Or(record.Suspended, max(t.info.Clock, 1)), cmp.Or(c.Reason, record.Reason)
	if c.Message != nil {
		record.Message = *c.Message
	}
	if record == before {
		return nil
	}
	if problem := t.state.parts.Limits.put(record); problem != nil {
		return problem
	}
	t.editRestrictions()
	change := t.changes.Add("suspend", "", api.ChangeDone)
	change.Words, change.Key, change.Detail = "suspend a key", record.Key, "until an operator resumes it"
	return nil
}

// appendSuspended appends the keys that operators have suspended.
func (l *Limits) appendSuspended(list []api.Restriction) []api.Restriction {
	for _, k := range l.Keys {
		if k.Suspended != 0 {
			list = append(list, api.Restriction{
				Key: k.Key, Status: api.KeySuspended, ByOperator: true, Reason: k.Reason, Message: k.Message,
				Since: time.UnixMilli(k.Suspended).UTC(), Until: untilResumed,
			})
		}
	}
	return list
}

// resume ends the suspensions that operators have set, and returns their number.
func (l *Limits) resume(which api.KeyResume) (resumed int) {
	var keys []LimitedKey
	for _, k := range l.Keys {
		if k.Suspended != 0 && (which.All || k.Key == which.Key) {
			k.Suspended, k.Reason, k.Message = 0, "", ""
			resumed++
		}
		if k != (LimitedKey{Key: k.Key}) {
			keys = append(keys, k)
		}
	}
	l.Keys = keys
	return resumed
}

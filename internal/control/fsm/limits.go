package fsm

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
)

// untilResumed is the end of a suspension that only a command ends.
var untilResumed = time.Date(9999, time.January, 1, 0, 0, 0, 0, time.UTC)

// keyLimits is the part with the limits and suspensions that operators have set. They end only by a command. They share their
// revision with keyRecords.
type keyLimits struct {
	Default api.Limits   `json:"default,omitzero"`
	Keys    []limitedKey `json:"keys,omitempty"` // sorted
	// Edited is when Keys has last changed, in milliseconds. It is 0 unless the cluster's keys have owners.
	Edited int64 `json:"edited,omitempty"`
}

// limitedKey is a key that has limits of its own, or that an operator has suspended.
type limitedKey struct {
	Key       string     `json:"key"` // encoded
	Limits    api.Limits `json:"limits,omitzero"`
	Suspended int64      `json:"suspended,omitempty"` // since when, in milliseconds; 0: it is not
	Reason    string     `json:"reason,omitempty"`
	Message   string     `json:"message,omitempty"`
}

func (*keyLimits) commands() commandTable {
	return commandTable{
		34: spec[ChangeLimits](),
		35: spec[SuspendKey](),
	}
}

func (*keyLimits) check(*State) error { return nil }

// restore keeps the later records of keys, as Domains.restore does: a name may have another owner than in the snapshot.
func (l *keyLimits) restore(t *txn, from *State, _ GenerationStart) {
	theirs := from.parts.Limits
	if t.before.Cluster != from.Cluster || l.Edited <= theirs.Edited {
		l.rebuild(t, from)
	} else if l.Default != theirs.Default {
		l.Default = theirs.Default
		t.editKeys()
	}
}

// dateLimits sets keyLimits.Edited, unless the records are those of a snapshot. A new level sets it too, since earlier changes had no date.
func (t *txn) dateLimits() {
	if t.repeatsPast || t.state.Generation != t.before.Generation {
		return
	}
	was, is := t.before.parts.Limits.Keys, t.state.parts.Limits.Keys
	hasChanged := !isShared(was, is) && !slices.Equal(was, is)
	hasNewLevel := t.state.Level != t.before.Level
	if (hasChanged || hasNewLevel) && t.state.hasOwners() {
		t.state.parts.Limits.Edited = t.state.Clock
	}
}

// rebuild takes the limits of the snapshot. It changes nothing if neither state has any, as before api.KeyOperationsLevel.
func (l *keyLimits) rebuild(t *txn, lost *State) {
	theirs := lost.parts.Limits
	if l.Default != theirs.Default || !slices.Equal(l.Keys, theirs.Keys) {
		t.editKeys()
	}
	*l = theirs
}

// redact keeps all limits: nodes know them anyway.
func (*keyLimits) redact() {}

// needsArchiving has nothing to add: each change raises the revision of keyRecords, which reviseArchive compares.
func (*keyLimits) needsArchiving(*State) bool { return false }

func (l *keyLimits) find(key string) (int, bool) {
	return slices.BinarySearchFunc(l.Keys, key, func(k limitedKey, key string) int { return strings.Compare(k.Key, key) })
}

// of returns the record of a key. It is empty if there is none.
func (l *keyLimits) of(key string) limitedKey {
	if i, found := l.find(key); found {
		return l.Keys[i]
	}
	return limitedKey{Key: key}
}

// put adds, replaces or, if it is empty, removes a record. It never drops another.
func (l *keyLimits) put(record limitedKey) *api.Problem {
	i, found := l.find(record.Key)
	keys := slices.Clone(l.Keys)
	if found {
		keys = slices.Delete(keys, i, i+1)
	}
	if record != (limitedKey{Key: record.Key}) {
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
func (s *State) LimitsOf(key []byte) api.KeyLimits {
	record := s.parts.Limits.of(api.EncodeKey(key))
	return api.KeyLimits{Key: record.Key, Own: record.Limits, Effective: record.Limits.Or(s.parts.Limits.Default)}
}

// DefaultLimits returns the limits of the keys that have none of their own.
func (s *State) DefaultLimits() api.Limits { return s.parts.Limits.Default }

// Limits returns the default and each key's own limits, without the effective ones.
func (s *State) Limits() api.LimitList {
	list := api.LimitList{Default: s.parts.Limits.Default, Keys: []api.KeyLimits{}}
	for _, k := range s.parts.Limits.Keys {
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

func (c ChangeLimits) apply(t *txn) *api.Problem {
	if problem := c.Validate(); problem != nil {
		return problem
	}
	limits, record := &t.state.parts.Limits, t.state.parts.Limits.of(c.Key)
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
	t.editKeys()
	change := t.addChange("limit", "", api.ChangeDone)
	change.Words, change.Key, change.Detail = words, record.Key, after.String()+"; before: "+before.String()
	return nil
}

// SuspendKey suspends a key until ResumeKeys.
type SuspendKey struct {
	api.KeySuspension
}

func (c SuspendKey) apply(t *txn) *api.Problem {
	if problem := c.Validate(); problem != nil {
		return problem
	}
	before := t.state.parts.Limits.of(c.Key)
	record := before
	record.Suspended, record.Reason = cmp.Or(record.Suspended, max(t.state.Clock, 1)), cmp.Or(c.Reason, record.Reason)
	if c.Message != nil {
		record.Message = *c.Message
	}
	if record == before {
		return nil
	}
	if problem := t.state.parts.Limits.put(record); problem != nil {
		return problem
	}
	t.editKeys()
	change := t.addChange("suspend", "", api.ChangeDone)
	change.Words, change.Key, change.Detail = "suspend a key", record.Key, "until an operator resumes it"
	return nil
}

// appendSuspended appends the keys that operators have suspended.
func (l *keyLimits) appendSuspended(list []api.Restriction) []api.Restriction {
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
func (l *keyLimits) resume(which api.KeyResume) (resumed int) {
	var keys []limitedKey
	for _, k := range l.Keys {
		if k.Suspended != 0 && (which.All || k.Key == which.Key) {
			k.Suspended, k.Reason, k.Message = 0, "", ""
			resumed++
		}
		if k != (limitedKey{Key: k.Key}) {
			keys = append(keys, k)
		}
	}
	l.Keys = keys
	return resumed
}

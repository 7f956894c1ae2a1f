package tenants

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// keyMemory is how long a key is remembered after its restriction has ended, in addition to the length of that.
const keyMemory = time.Hour

// keyRecord is what the cluster remembers of a key that was in progress when a service failed. Times are in milliseconds.
type keyRecord struct {
	Key          string        // encoded
	Status       api.KeyStatus // until Until
	Since, Until int64
	Node         api.NodeID
	Reason       string
	Offences     int    `json:",omitempty"` // how often it was suspended
	Suspicions   int    `json:",omitempty"` // how often it became a suspect
	Incident     uint64 `json:",omitempty"` // log index of the last report that made it a suspect
}

func (r keyRecord) is(status api.KeyStatus, now int64) bool {
	return r.Status == status && now < r.Until
}

func (r keyRecord) isForgotten(now int64) bool {
	return now >= r.Until+(r.Until-r.Since)+keyMemory.Milliseconds()
}

// Suspects is the part with the remembered keys. A command changes only a copy.
type Suspects struct {
	Revision uint64      `json:"revision"` // log index of the last change
	Records  []keyRecord `json:"records"`
}

func (*Suspects) check() error { return nil }

// restore and rebuild take nothing from a snapshot: suspects are found again.
func (*Suspects) restore(*Txn, View, bool) {}
func (*Suspects) rebuild(*Txn, View)       {}

func (k *Suspects) redact()                { k.Records = nil }
func (*Suspects) needsArchiving(View) bool { return false }

// editRestrictions returns the records for a command to change, without those that are forgotten.
func (t *Txn) editRestrictions() *Suspects {
	keys := &t.state.parts.Suspects
	keys.Revision = t.info.Index
	keys.Records = slices.DeleteFunc(slices.Clone(keys.Records), func(r keyRecord) bool { return r.isForgotten(t.info.Clock) })
	return keys
}

// of returns the record of a key. It is empty if the key is not remembered.
func (k *Suspects) of(key string) keyRecord {
	if i := k.index(key); i >= 0 {
		return k.Records[i]
	}
	return keyRecord{Key: key}
}

func (k *Suspects) index(key string) int {
	return slices.IndexFunc(k.Records, func(r keyRecord) bool { return r.Key == key })
}

// put adds or replaces a record. If there are too many, it drops the one that ends first, and a suspended key last.
func (k *Suspects) put(record keyRecord) {
	if i := k.index(record.Key); i >= 0 {
		k.Records[i] = record
		return
	}
	if len(k.Records) >= api.RestrictionsMax {
		suspended := func(r keyRecord) int { return countIf(r.is(api.KeySuspended, record.Since)) }
		least := k.index(slices.MinFunc(k.Records, func(a, b keyRecord) int {
			return cmp.Or(cmp.Compare(suspended(a), suspended(b)), cmp.Compare(a.Until, b.Until))
		}).Key)
		k.Records = slices.Delete(k.Records, least, least+1)
	}
	k.Records = append(k.Records, record)
}

// RestrictionsRevision returns the revision of Restrictions, 0 if no key has ever had one.
func (v View) RestrictionsRevision() uint64 { return v.parts.Suspects.Revision }

// Restrictions returns the keys that are suspended or suspects at a time.
func (v View) Restrictions(now time.Time) api.Restrictions {
	list := api.Restrictions{Keys: []api.Restriction{}, Revision: v.parts.Suspects.Revision, Time: now.UTC(), Rebuild: v.archives.Rebuild}
	for _, status := range []api.KeyStatus{api.KeySuspended, api.KeySuspect} {
		for _, r := range v.parts.Suspects.Records {
			if r.is(status, max(now.UnixMilli(), v.info.Clock)) && v.parts.Limits.Of(r.Key).Suspended == 0 {
				list.Keys = append(list.Keys, api.Restriction{
					Key: r.Key, Status: r.Status, Since: time.UnixMilli(r.Since).UTC(), Until: time.UnixMilli(r.Until).UTC(),
					Offences: r.Offences, Node: r.Node, Reason: r.Reason,
				})
			}
		}
		if status == api.KeySuspended {
			list.Keys = v.parts.Limits.appendSuspended(list.Keys)
			list.Keys = v.parts.Owners.appendDoubted(list.Keys, v)
		}
	}
	return list
}

// ResumeKeys ends the restriction of a key, or of all keys, also if an operator has suspended them. Their offences are remembered.
type ResumeKeys struct {
	api.KeyResume
}

func (c ResumeKeys) apply(t *Txn) *api.Problem {
	if problem := c.Validate(); problem != nil {
		return problem
	}
	now, resumed := t.info.Clock, t.state.parts.Limits.resume(c.KeyResume)
	if resumed == 0 { // whether its owner is in doubt shows only when no operator has suspended the key
		resumed = countIf(t.state.parts.Owners.trust(t, c.Key))
	}
	keys := t.editRestrictions()
	for i, record := range keys.Records {
		if now < record.Until && (c.All || record.Key == c.Key) {
			keys.Records[i].Until = now
			resumed++
		}
	}
	switch {
	case resumed > 0:
		change := t.changes.Add("resume", "", api.ChangeDone)
		change.Words, change.Key = "resume a key", c.Key
		if c.All {
			change.Words, change.Detail = "resume all keys", fmt.Sprintf("suspended keys and suspects: %d", resumed)
		}
	case !c.All:
		return api.NewProblem(api.CodeNotFound, "key %s is neither suspended nor a suspect", api.Truncate(c.Key)).WithNext("list them: stead keys suspended")
	}
	return nil
}

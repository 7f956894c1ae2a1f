package fsm

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
)

// recordedKeyMax is the length of the longest encoded key that a record names. The hash identifies any key.
const recordedKeyMax = 256

// erasureRecord is what the cluster keeps of an erasure from its deletion on. It is replaced, never changed.
type erasureRecord struct {
	api.ErasedKey
	ID      api.ChangeID `json:"id"`
	Actor   string       `json:"actor"`
	Result  string       `json:"result"`
	Unknown bool         `json:"unknown,omitempty"`
}

// change returns the entry that the record had in the history.
func (r *erasureRecord) change() *Change {
	at := r.Time.UnixMilli()
	return &Change{
		ID: r.ID, Kind: api.ChangeKindData, Actor: r.Actor, Time: at, Finished: at, Status: api.ChangeDone, Words: eraseWords, Key: r.Key,
		Detail: r.Result,
	}
}

// erasedKey describes the erasure of an encoded key.
func (e *erasure) erasedKey(s *State, encoded string) api.ErasedKey {
	key, _ := api.DecodeKey(encoded) // BeginErasure has checked it
	erased := api.ErasedKey{Hash: api.HashErased(s.Settings, key), Slot: e.Slot, Time: time.UnixMilli(e.Since).UTC()}
	if erased.Position = *cmp.Or(e.Position, &api.LogPosition{Epoch: api.EpochFloor(s.Generation + 1)}); len(encoded) <= recordedKeyMax {
		erased.Key = encoded
	}
	return erased
}

// setResult puts the result of an erasure into the history, and into its record.
func (all *erasures) setResult(t *txn, e erasure, result string) {
	t.editChange(e.ID, func(change *Change) { change.Detail = result })
	if t.state.Level < api.RecoveryLevel {
		return
	}
	record := &erasureRecord{ErasedKey: e.erasedKey(&t.state, e.Key), ID: e.ID, Actor: t.header.Actor, Result: result, Unknown: e.Unknown}
	records := slices.Clone(all.Records)
	if i, exists := slices.BinarySearchFunc(records, record, compareRecords); exists {
		record.Actor, records[i] = records[i].Actor, record
	} else {
		records = append(records, record)
	}
	all.keepRecords(records)
}

func compareRecords(a, b *erasureRecord) int {
	return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Hash, b.Hash))
}

// keepRecords takes a list that no state has. Of two records of one erasure, the first stays.
func (all *erasures) keepRecords(records []*erasureRecord) {
	if len(records) == 0 {
		return
	}
	slices.SortStableFunc(records, compareRecords)
	records = slices.CompactFunc(records, func(a, b *erasureRecord) bool { return compareRecords(a, b) == 0 })
	all.Records = records[max(0, len(records)-api.ErasureRecordsMax):]
}

// adoptRecords adds the records of another state. One below api.RecoveryLevel has only the erasures whose keys are still in its history.
func (all *erasures) adoptRecords(t *txn, from *State) {
	if t.state.Level < api.RecoveryLevel {
		return
	}
	records := slices.Concat(all.Records, from.parts.Erasures.Records)
	for _, e := range slices.Concat(from.parts.Erasures.Ended, from.parts.Erasures.Open) {
		if change, problem := from.Change(e.ID); problem == nil && change.Words == eraseWords && change.Key != "" && e.Position != nil {
			records = append(records, &erasureRecord{ErasedKey: e.erasedKey(from, change.Key), ID: e.ID, Actor: change.Actor, Result: change.Detail})
		}
	}
	all.keepRecords(records)
}

// learn adds the records that only a later state has, each with a new entry in the history.
func (all *erasures) learn(t *txn, later *State) {
	records, erased := slices.Clone(all.Records), make(map[string]time.Time)
	for _, own := range records {
		erased[own.Hash] = own.Time
	}
	for _, known := range later.parts.Erasures.Records {
		if !known.Time.After(erased[known.Hash]) {
			continue
		}
		record := *known
		// The rebuilt cluster will have the next generation too, and must not take its own positions for earlier ones.
		if last := (api.LogPosition{Epoch: api.EpochFloor(t.state.Generation + 1)}); last.Before(record.Position) {
			record.Position = last
		}
		added := t.addChange(api.ChangeKindData, "", api.ChangeDone)
		record.ID = added.ID
		*added, records = *record.change(), append(records, &record)
	}
	all.keepRecords(records)
}

// isKeyKnownTo reports whether an earlier erasure or deletion in a state shows that the key has existed.
func (e *erasure) isKeyKnownTo(s *State) bool {
	hash := e.erasedKey(s, e.Key).Hash
	return slices.ContainsFunc(s.parts.Erasures.Records, func(r *erasureRecord) bool { return r.Hash == hash && !r.Unknown }) ||
		slices.ContainsFunc(s.changes.list, func(c *Change) bool {
			isInterrupted := c.Words == eraseWords && c.ID != e.ID && c.Finished == 0
			return c.Key == e.Key && (isInterrupted || c.Words == "keys delete" && strings.HasPrefix(c.Detail, "deleted"))
		})
}

// ErasedKeys returns the last erasure of each key in a slot, or in all if that is nil. One whose deletion is not confirmed yet has a
// position after all others.
func (s *State) ErasedKeys(slot *api.Slot) []api.ErasedKey {
	list, places := []api.ErasedKey{}, make(map[string]int)
	add := func(erased api.ErasedKey) {
		if i, isListed := places[erased.Hash]; !isListed {
			list, places[erased.Hash] = append(list, erased), len(list)
		} else if list[i].Position.Before(erased.Position) {
			list[i] = erased
		}
	}
	for _, record := range s.parts.Erasures.Records {
		if slot == nil || record.Slot == *slot {
			add(record.ErasedKey)
		}
	}
	for _, e := range s.parts.Erasures.Open {
		if slot == nil || e.Slot == *slot {
			add(e.erasedKey(s, e.Key))
		}
	}
	return list
}

// History is Changes with those that have left the list. It is Past.Changes without a filter.
func (s *State) History(before api.ChangeID, limit int) (list []*Change, more bool) {
	return PastOf(s).Changes(api.ChangeFilter{}, before, limit)
}

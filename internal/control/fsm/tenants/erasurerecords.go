package tenants

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/history"
)

// recordedKeyMax is the length of the longest encoded key that a record names. The hash identifies any key.
const recordedKeyMax = 256

// erasedKey describes the erasure of an encoded key.
func (e *erasure) erasedKey(s View, encoded string) api.ErasedKey {
	key, _ := api.DecodeKey(encoded) // BeginErasure has checked it
	erased := api.ErasedKey{Hash: api.HashErased(s.info.Settings, key), Slot: e.Slot, Time: time.UnixMilli(e.Since).UTC()}
	if erased.Position = *cmp.Or(e.Position, &api.LogPosition{Epoch: api.EpochFloor(s.info.Generation + 1)}); len(encoded) <= recordedKeyMax {
		erased.Key = encoded
	}
	return erased
}

// setResult puts the result of an erasure into the history, and into its record.
func (all *Erasures) setResult(t *Txn, e erasure, result string) {
	t.changes.Edit(e.ID, func(change *history.Change) { change.Detail = result })
	if t.info.Level < clusterinfo.RecoveryLevel {
		return
	}
	record := &history.ErasureRecord{ErasedKey: e.erasedKey(t.state, e.Key), ID: e.ID, Actor: t.changes.Actor, Result: result, Unknown: e.Unknown}
	records := slices.Clone(all.Records)
	if i, exists := slices.BinarySearchFunc(records, record, compareRecords); exists {
		record.Actor, records[i] = records[i].Actor, record
	} else {
		records = append(records, record)
	}
	all.keepRecords(records)
}

func compareRecords(a, b *history.ErasureRecord) int {
	return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Hash, b.Hash))
}

// keepRecords takes a list that no state has. Of two records of one erasure, the first stays.
func (all *Erasures) keepRecords(records []*history.ErasureRecord) {
	if len(records) == 0 {
		return
	}
	slices.SortStableFunc(records, compareRecords)
	records = slices.CompactFunc(records, func(a, b *history.ErasureRecord) bool { return compareRecords(a, b) == 0 })
	all.Records = records[max(0, len(records)-api.ErasureRecordsMax):]
}

// adoptRecords adds the records of another state. One below clusterinfo.RecoveryLevel has only the erasures whose keys are still in its history.
func (all *Erasures) adoptRecords(t *Txn, from View) {
	if t.info.Level < clusterinfo.RecoveryLevel {
		return
	}
	records := slices.Concat(all.Records, from.parts.Erasures.Records)
	for _, e := range slices.Concat(from.parts.Erasures.Ended, from.parts.Erasures.Open) {
		if change, problem := from.history.Change(e.ID); problem == nil && change.Words == history.EraseWords && change.Key != "" && e.Position != nil {
			records = append(records, &history.ErasureRecord{ErasedKey: e.erasedKey(from, change.Key), ID: e.ID, Actor: change.Actor, Result: change.Detail})
		}
	}
	all.keepRecords(records)
}

// learn adds the records that only a later state has, each with a new entry in the history.
func (all *Erasures) learn(t *Txn, later View) {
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
		if last := (api.LogPosition{Epoch: api.EpochFloor(t.info.Generation + 1)}); last.Before(record.Position) {
			record.Position = last
		}
		added := t.changes.Add(api.ChangeKindData, "", api.ChangeDone)
		record.ID = added.ID
		*added, records = *record.Change(), append(records, &record)
	}
	all.keepRecords(records)
}

// isKeyKnownTo reports whether an earlier erasure or deletion in a state shows that the key has existed.
func (e *erasure) isKeyKnownTo(s View) bool {
	hash := e.erasedKey(s, e.Key).Hash
	return slices.ContainsFunc(s.parts.Erasures.Records, func(r *history.ErasureRecord) bool { return r.Hash == hash && !r.Unknown }) ||
		slices.ContainsFunc(s.history.List(), func(c *history.Change) bool {
			isInterrupted := c.Words == history.EraseWords && c.ID != e.ID && c.Finished == 0
			return c.Key == e.Key && (isInterrupted || c.Words == "keys delete" && strings.HasPrefix(c.Detail, "deleted"))
		})
}

// ErasedKeys returns the last erasure of each key in a slot, or in all if that is nil. One whose deletion is not confirmed yet has a
// position after all others.
func (v View) ErasedKeys(slot *api.Slot) []api.ErasedKey {
	list, places := []api.ErasedKey{}, make(map[string]int)
	add := func(erased api.ErasedKey) {
		if i, isListed := places[erased.Hash]; !isListed {
			list, places[erased.Hash] = append(list, erased), len(list)
		} else if list[i].Position.Before(erased.Position) {
			list[i] = erased
		}
	}
	for _, record := range v.parts.Erasures.Records {
		if slot == nil || record.Slot == *slot {
			add(record.ErasedKey)
		}
	}
	for _, e := range v.parts.Erasures.Open {
		if slot == nil || e.Slot == *slot {
			add(e.erasedKey(v, e.Key))
		}
	}
	return list
}

package history

import (
	"slices"

	"github.com/stead-io/stead/api"
)

// EraseWords are the words of the change with which a key is erased.
const EraseWords = "keys delete --erase"

// ErasureRecord is what the cluster keeps of an erasure from its deletion on. It is replaced, never changed.
type ErasureRecord struct {
	api.ErasedKey
	ID      api.ChangeID `json:"id"`
	Actor   string       `json:"actor"`
	Result  string       `json:"result"`
	Unknown bool         `json:"unknown,omitempty"`
}

// Change returns the entry that the record had in the history.
func (r *ErasureRecord) Change() *Change {
	at := r.Time.UnixMilli()
	return &Change{
		ID: r.ID, Kind: api.ChangeKindData, Actor: r.Actor, Time: at, Finished: at, Status: api.ChangeDone, Words: EraseWords, Key: r.Key,
		Detail: r.Result,
	}
}

// MayHaveChangedOwner reports whether the history has a creation, deletion or restore of an encoded key that has begun after a change.
func (v View) MayHaveChangedOwner(key string, since api.ChangeID) bool {
	first, _ := v.changes.search(since + 1)
	return slices.ContainsFunc(v.changes.list[first:], func(c *Change) bool {
		if c.Kind != api.ChangeKindData || c.Key != key {
			return false
		}
		switch c.Words {
		case "keys create", "archive restore":
			return c.outcome() != "failed"
		case "keys delete", EraseWords: // one without a result may be an attempt at the request itself
			return c.outcome() == ""
		}
		return false
	})
}

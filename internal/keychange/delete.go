package keychange

import (
	"cmp"
	"context"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/internal/slotclient"
)

// Delete asks the node of a key to delete it.
type Delete struct {
	Key string `json:"key"` // encoded as in Stead-Key
	// IsByAlarm says that the handler of one of the key's alarms asks, so the node must not wait for that alarm.
	IsByAlarm bool `json:"by_alarm,omitempty"`
	// IsErasure says that the key's usage goes too.
	IsErasure bool `json:"erasure,omitempty"`
	// Life is the one for which the deletion is meant, as in package lifecheck.
	Life api.Life `json:"life,omitempty"`
}

// Deleted is the result of a deletion. A key that has nothing is deleted like any other.
type Deleted struct {
	Slot  api.Slot      `json:"slot"`
	Epoch api.Epoch     `json:"epoch"`
	Seq   ownership.Seq `json:"seq"` // a replica that has applied this record has deleted the key
	// Found says that the key had state or alarms, or that an earlier attempt may have deleted them.
	Found  bool `json:"found"`
	Alarms int  `json:"alarms"` // how many the last attempt has deleted
	// Life is the one that has ended.
	Life api.Life `json:"life,omitempty"`
}

// DeleteKey deletes the state and the alarms of a key. progress may be nil. Errors are *api.Problem.
func DeleteKey(ctx context.Context, nodes *slotclient.Client, asked Delete, progress func(api.KeyProgress)) (Deleted, error) {
	var deleted Deleted
	key, problem := api.KeyDelete{Key: asked.Key}.Decode()
	if problem != nil {
		return deleted, problem
	}
	a := &attempts{nodes: nodes, progress: progress}
	err := a.run(ctx, key, DeleteName, func() any { return asked }, &deleted)
	deleted.Found, deleted.Life = deleted.Found || a.isUnsure, cmp.Or(deleted.Life, api.LifeUnknown)
	return deleted, err
}

// Unknown returns the problem for a key that was not found.
func Unknown() *api.Problem {
	return api.NewProblem(api.CodeKeyUnknown, "the key has neither state nor alarms").WithNext("list the keys: stead keys")
}

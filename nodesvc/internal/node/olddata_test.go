package node

import (
	"iter"
	"slices"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// preloaded is a service with a key in each odd slot. Records have written only that of slot 3.
type preloaded struct {
	replication.Durable
	nodeslots.Keyed
}

func (preloaded) Keys(slot api.Slot) iter.Seq2[keyops.KeyState, error] {
	return func(yield func(keyops.KeyState, error) bool) {
		if slot%2 == 1 {
			yield(keyops.KeyState{Key: []byte("old")}, nil)
		}
	}
}

func (preloaded) Applied(slot api.Slot) (ownership.Seq, error) {
	if slot == 3 {
		return 7, nil
	}
	return 0, nil
}

func TestKeysWithoutRecordsAreOldData(t *testing.T) {
	var config Config
	config.Service = preloaded{}
	held, err := config.oldData().HeldSlots(t.Context(), []api.Slot{0, 1, 2, 3, 4, 5})
	if err != nil || !slices.Equal(held, []api.Slot{1, 5}) {
		t.Errorf("%v, %v", held, err)
	}
}

package node

import (
	"context"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/node/membership"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// oldData returns how the node finds data from before Stead. Of a service in Go, it can know only if the service lists its keys: the
// snapshot of an empty slot may be anything.
func (c Config) oldData() membership.OldData {
	service, isKeyed := c.Service.(nodeslots.Keyed)
	if c.kind() != api.KindGo || !isKeyed {
		return c.OldData
	}
	return membership.OldData{HeldSlots: func(_ context.Context, slots []api.Slot) (held []api.Slot, _ error) {
		for _, slot := range slots {
			isHeld, err := hasKeysWithoutRecords(service, slot)
			if err != nil {
				return nil, fmt.Errorf("cannot list the keys of slot %d: %w", slot, err)
			}
			if isHeld {
				held = append(held, slot)
			}
		}
		return held, nil
	}}
}

func hasKeysWithoutRecords(service nodeslots.Keyed, slot api.Slot) (bool, error) {
	if durable, isDurable := service.(replication.Durable); isDurable {
		if applied, err := durable.Applied(slot); applied > 0 || err != nil {
			return false, err
		}
	}
	for _, err := range service.Keys(slot) {
		return err == nil, err
	}
	return false, nil
}

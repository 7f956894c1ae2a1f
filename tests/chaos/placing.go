//go:build chaos

package chaos

import (
	"context"
	"fmt"

	"github.com/stead-io/stead/api"
)

// pinnedKeys is how many keys the mover pins and unpins.
const pinnedKeys = 8

// place sets balance=load, and makes an exception to the even ring: it pins or unpins a key, moves a slot, or asks for a round. The
// leader rests during most faults, so it begins few rounds by itself.
func (m *mover) place(ctx context.Context, node api.NodeID) error {
	if _, err := m.cluster.client.SetCluster(ctx, api.SettingsPatch{Balance: new(api.BalanceLoad)}); err != nil {
		return err
	}
	key := fmt.Sprint("pinned-", m.random.IntN(pinnedKeys))
	ask := []api.PlanRequest{
		{Pin: []api.Pin{{Key: key, Node: node, Alone: key == "pinned-0"}}},
		{Unpin: []string{key}},
		{Move: []api.SlotMove{{Slot: api.Slot(m.random.IntN(m.cluster.config.Slots)), Node: node}}},
		{Balance: true},
	}[m.random.IntN(4)]
	ask.Apply = true
	_, err := m.cluster.client.Plan(ctx, ask)
	return err
}

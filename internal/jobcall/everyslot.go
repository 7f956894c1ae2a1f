package jobcall

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// everySlotDelay is the time before slots are asked again, if none of them has had a result.
const everySlotDelay = 250 * time.Millisecond

// ForEverySlot calls ask until each of a ring's slots has had a result without a problem. take gets the results of each call, also those
// with a problem, and how many slots are left. Its error ends the asking.
func ForEverySlot(ctx context.Context, slots int, ask func([]api.Slot) []Result, take func(results []Result, left int) error) error {
	left := make(map[api.Slot]bool, slots)
	for slot := range slots {
		left[api.Slot(slot)] = true
	}
	for len(left) > 0 {
		before, results := len(left), ask(slices.Sorted(maps.Keys(left)))
		for _, result := range results {
			if result.Problem == nil {
				delete(left, result.Slot)
			}
		}
		if err := take(results, len(left)); err != nil {
			return err
		}
		if len(left) == before {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(everySlotDelay):
			}
		}
	}
	return nil
}

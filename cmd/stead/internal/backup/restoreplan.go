package backup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/slotclient"
)

// emptyStateMax is the limit for the state of a slot without records, in bytes. A service may write a header.
const emptyStateMax = 1 << 20

// slotStatus is how a slot of the cluster compares with the backup.
type slotStatus int

const (
	slotDiffers    slotStatus = iota // it has a state that only over may replace
	slotUnwritten                    // it has no records
	slotStillEmpty                   // it has the same state as when this restore found it without records
	slotEqual                        // it has the state of the backup
)

func errHasState() error { return api.NewProblem(api.CodeConflict, "the cluster has state already") }

// plan returns the slots to restore. Without over, it fails if one of them has state, so that a refused restore changes nothing.
func (r *restoreRun) plan(ctx context.Context) (left []api.Slot, err error) {
	var slots []api.Slot
	for _, state := range r.manifest.Slots {
		if r.options.Over || !r.isUnwritten(state) {
			slots = append(slots, state.Slot)
		}
	}
	err = r.config.forEachSlot(ctx, slots, func(ctx context.Context, slot api.Slot) error {
		isLeft, err := r.planSlot(ctx, r.manifest.Slots[slot])
		r.mu.Lock()
		defer r.mu.Unlock()
		if isLeft {
			left = append(left, slot)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	wasInterruptedAtEnd := r.record.isResumed && len(r.progress.Kept) == 0
	if !r.options.Over && len(slots) > 0 && len(left) == 0 && !wasInterruptedAtEnd {
		return nil, errHasState()
	}
	slices.Sort(left)
	slices.Sort(r.progress.Kept)
	r.progress.Total, r.progress.Done, r.progress.Before = len(slots), len(slots)-len(left), len(slots)-len(left)
	return left, nil
}

// planSlot reports whether a slot must be restored.
func (r *restoreRun) planSlot(ctx context.Context, state Slot) (isLeft bool, err error) {
	r.mu.Lock()
	wasRestored := r.record.Restored[state.Slot]
	r.mu.Unlock()
	if r.options.Over && !wasRestored || r.target.lost[state.Slot] {
		return true, nil
	}
	var found slotStatus
	err = r.target.nodes.Retry(ctx, state.Slot, func(node ring.Node) (err error) {
		found, err = r.inspect(ctx, node, state)
		return err
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case err != nil:
		return false, err
	case found == slotEqual:
		r.record.Restored[state.Slot] = true
		return false, nil
	case r.options.Over, found == slotUnwritten, found == slotStillEmpty && !wasRestored:
		delete(r.record.Restored, state.Slot)
		return true, nil
	case wasRestored:
		r.progress.Kept = append(r.progress.Kept, state.Slot)
		return false, nil
	}
	return false, errHasState()
}

// isUnwritten reports whether a slot has never had a write. A service with hooks writes without records.
func (r *restoreRun) isUnwritten(state Slot) bool {
	return state.Seq == 0 && (state.Bytes == 0 || r.target.nodes.View().Settings.State != api.StateHooks)
}

// inspect reads a slot's current state, and compares it with that of the backup.
func (r *restoreRun) inspect(ctx context.Context, node ring.Node, state Slot) (slotStatus, error) {
	current, body, err := openState(ctx, r.target.nodes, node, state.Slot)
	if err != nil {
		return slotDiffers, err
	}
	defer body.Close()
	hash, limit := sha256.New(), max(state.Bytes, emptyStateMax)
	size, err := io.Copy(hash, io.LimitReader(body, limit+1))
	if err != nil {
		return slotDiffers, fmt.Errorf("%w: the state is incomplete: %w", slotclient.ErrAgain, err)
	}
	digest := hex.EncodeToString(hash.Sum(nil))
	r.mu.Lock()
	defer r.mu.Unlock()
	switch current.Bytes = size; {
	case r.isUnwritten(current):
		if size <= limit {
			r.record.Empty[state.Slot] = digest
		}
		return slotUnwritten, nil
	case digest == state.SHA256:
		return slotEqual, nil
	case digest == r.record.Empty[state.Slot]:
		return slotStillEmpty, nil
	}
	return slotDiffers, nil
}

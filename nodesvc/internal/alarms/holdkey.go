package alarms

import (
	"bytes"
	"context"
	"slices"

	"github.com/stead-io/stead/api"
)

// HoldKey waits until no alarm of a key is being sent. None begins until release is called.
func (r *Runner) HoldKey(ctx context.Context, slot api.Slot, key []byte) (release func(), err error) {
	busy, turn := busyKey{slot, string(key)}, make(chan struct{})
	r.mu.Lock()
	if _, isBusy := r.busyKeys[busy]; isBusy {
		r.holders = append(r.holders, keyHolder{busy, turn})
	} else {
		r.busyKeys[busy] = sentAlarm{}
		close(turn)
	}
	r.mu.Unlock()
	select {
	case <-turn:
		return func() { r.freeKey(busy) }, nil
	case <-ctx.Done():
	}
	r.mu.Lock()
	place := slices.Index(r.holders, keyHolder{busy, turn})
	if place >= 0 {
		r.holders = slices.Delete(r.holders, place, place+1)
	}
	r.mu.Unlock()
	if place < 0 {
		r.freeKey(busy)
	}
	return nil, ctx.Err()
}

// keyHolder is a call of HoldKey that waits.
type keyHolder struct {
	key  busyKey
	turn chan struct{} // closed when the key is the caller's
}

// passKey gives a key to the first caller of HoldKey who waits for it, and reports whether there is one. The runner is locked.
func (r *Runner) passKey(key busyKey) bool {
	first := slices.IndexFunc(r.holders, func(h keyHolder) bool { return h.key == key })
	if first < 0 {
		return false
	}
	close(r.holders[first].turn)
	r.holders = slices.Delete(r.holders, first, first+1)
	return true
}

// IsSending reports whether ctx is that of Send for an alarm of the key, or derived from it.
func IsSending(ctx context.Context, key []byte) bool {
	a, isAlarm := ctx.Value(attemptKey{}).(*attempt)
	return isAlarm && bytes.Equal(a.key, key)
}

package keyfiles

// A key is in a hurry while responses of other keys wait for its files. Rounds for which none of its own requests wait then replicate only
// the files that were closed before they began. The other files stay for a later round.

// hurry runs rounds in the background until no response waits for the key. The Keeper is locked.
func (k *key) hurry() {
	if k.isHurried.Swap(true) {
		return
	}
	k.users++
	k.keeper.running.Go(func() {
		defer k.release()
		for k.staysHurried() {
			if k.awaitQuiet(otherWaitMax) {
				_ = k.work() // it tells those whom an error concerns
			} else {
				k.leaveStrays()
			}
		}
	})
}

// staysHurried waits for the round that is running. It then reports whether a response still waits, and otherwise ends the hurry.
func (k *key) staysHurried() bool {
	k.turn.Lock()
	defer k.turn.Unlock()
	k.keeper.mu.Lock()
	defer k.keeper.mu.Unlock()
	isAwaited := len(k.change.closed.waiters) > 0
	k.isHurried.Store(isAwaited)
	return isAwaited
}

// leaveStrays lets the responses go without stray removals, whose series goes on.
func (k *key) leaveStrays() {
	k.keeper.mu.Lock()
	defer k.keeper.mu.Unlock()
	if k.hasStray {
		k.change.closed.release()
	}
}

// hurry implements keydir.Hurry for one round. The zero value is for a round that must leave no file out.
type hurry struct {
	key        *key
	hasLeftOut bool
}

// IsOn implements keydir.Hurry.
func (h *hurry) IsOn() bool { return h.key.isHurried.Load() }

// Needs implements keydir.Hurry.
func (h *hurry) Needs(name string) bool {
	h.key.keeper.mu.Lock()
	defer h.key.keeper.mu.Unlock()
	return h.key.running.closed.paths[name]
}

// LeaveOut implements keydir.Hurry.
func (h *hurry) LeaveOut() { h.hasLeftOut = true }

// mayLackNeeded reports whether the round may have left out a needed file, because the service has renamed it meanwhile.
func (h *hurry) mayLackNeeded() bool {
	if !h.hasLeftOut {
		return false
	}
	h.key.keeper.tree.Drain()
	h.key.keeper.mu.Lock()
	defer h.key.keeper.mu.Unlock()
	return h.key.running.closed.hasLost
}

package perkey

import (
	"errors"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
)

// sweeper looks after the directories of sleeping keys: it removes those that other nodes serve or whose lives have ended, stores last
// copies, and has the rest audited.
type sweeper struct {
	config     *Config
	life       *lifetime
	roster     *roster
	holder     *holder
	dirs       *keydir.Host
	audits     *audit.Queue
	lives      *lives
	discovered map[api.Slot]bool
}

func (s *sweeper) run() {
	for pace.Sleep(s.life.open, localdirs.SweepInterval) == nil {
		s.discover()
		s.roster.forgiveOld()
		if err := s.dirs.Local.Sweep(s.config.Node, s.removeDirectory); err != nil {
			s.config.Logger.Warn("cannot remove the directories of keys that other nodes serve", "error", err)
		}
	}
}

func (s *sweeper) removeDirectory(slot api.Slot, key []byte) error {
	return s.roster.whileAsleep(slot, key, func(a *activation) error { return s.dirs.Remove(slot, a.key, place.Leftovers{}) })
}

// discover has the sleeping keys audited that an earlier process or version has left unaudited, once each time that their slot arrives.
func (s *sweeper) discover() {
	slots, _ := s.dirs.Local.Slots() // the sweep reports the error
	for _, slot := range slots {
		isServed := s.config.Node.Owns(slot)
		_, isUnswept := s.lives.unswept.LoadAndDelete(slot)
		if isServed && (isUnswept || !s.discovered[slot]) && !s.sweepEnded(slot) {
			s.lives.unswept.Store(slot, nil)
		}
		if isServed && !s.discovered[slot] {
			s.audits.Discover(slot)
			if !s.storeLastCopies(slot) {
				continue
			}
		}
		s.discovered[slot] = isServed
	}
}

// sweepEnded removes the directories of ended lives in a slot that the node serves. It reports whether none is left.
func (s *sweeper) sweepEnded(slot api.Slot) (isDone bool) {
	keys, err := s.dirs.Local.Keys(slot)
	for _, key := range keys {
		if s.dirs.Local.HasEnded(slot, key) {
			err = errors.Join(err, s.holder.whileAsleep(slot, key, s.removeEnded))
		}
	}
	return err == nil
}

// removeEnded removes the key's directory, once the replicas have confirmed that its life has ended.
func (s *sweeper) removeEnded(a *activation) error {
	hasEnded := false
	err := a.config.Node.Read(a.stopping, a.key, func() error {
		hasEnded = s.dirs.Local.HasEnded(a.slot, a.key)
		return nil
	})
	if err != nil || !hasEnded {
		return err
	}
	return s.dirs.Remove(a.slot, a.key, place.Leftovers{})
}

// storeLastCopies brings back the keys of a slot that no request has brought back yet. It reports whether none is left.
func (s *sweeper) storeLastCopies(slot api.Slot) (isDone bool) {
	keys, err := s.dirs.Local.Keys(slot)
	for _, key := range keys {
		if s.dirs.Local.IsLastCopy(slot, key) {
			err = errors.Join(err, s.holder.whileAsleep(slot, key, func(a *activation) error { return a.files.storeLastCopy() }))
		}
	}
	return err == nil
}

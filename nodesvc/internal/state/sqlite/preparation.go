package sqlite

import (
	"maps"
	"os"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// preparation says whether this node could serve a slot at once. The Replicator's lock guards it.
type preparation struct {
	changes    uint64 // after which a standby has to be compared or written as a whole, since the process has started
	covered    uint64 // how many of them the standbys include, plus one
	isScanned  bool   // the keys with large databases are in memory
	hasReplica bool   // the store had databases of the slot then
	isBehind   bool   // a large database has changed since the standbys were last updated
}

// isPrepared reports whether a request for the slot would not have to wait until large files are written, see nodesvc.Preparer.
func (r *Replicator) isPrepared(number api.Slot) bool {
	r.mu.Lock()
	p := r.slot(number).preparation
	r.mu.Unlock()
	if p.covered > 0 || p.changes > 0 {
		return p.covered == p.changes+1
	}
	return r.config.Store.Size(number) < standbySizeMin // nothing has looked at the slot's files yet
}

// weigh reports whether a database is large after a change of these pages, as far as the change tells, and whether its standby has to be
// compared or written as a whole. Other changes do not keep the node from serving the slot: they could follow each other all the time.
func (r *Replicator) weigh(name keystate.Name, numbers []uint32) (isLarge, isLargeChange bool) {
	switch {
	case name.Key == nil:
		return false, r.config.Store.Size(name.Slot) >= standbySizeMin
	case numbers != nil && (len(numbers) == 0 || slices.Max(numbers) < standbyPageMin):
		return false, false
	}
	info, _ := r.config.Store.Info(name)              // after an error the node stops
	if info.Size < standbySizeMin && numbers == nil { // a standby from before the start has to go
		_, err := os.Lstat(standbyOf(r.config.Pattern.PathOf(name.Slot, name.Key, name.File)))
		return err == nil, false
	}
	return info.Size >= standbySizeMin, info.Size >= standbySizeMin && numbers == nil
}

// standBy brings the standbys up to date.
func (r *Replicator) standBy() {
	var behind []*slotFiles
	r.mu.Lock()
	for _, s := range r.slots {
		if p := s.preparation; !p.isScanned || p.isBehind || p.covered != p.changes+1 {
			behind = append(behind, s)
		}
	}
	r.mu.Unlock()
	for _, s := range behind {
		if r.ctx.Err() == nil {
			s.standBy()
		}
	}
}

func (s *slotFiles) standBy() {
	r := s.replicator
	r.mu.Lock()
	before := s.preparation
	s.preparation.isScanned, s.preparation.isBehind = true, false
	r.mu.Unlock()
	if !before.isScanned {
		s.findLarge()
	}
	r.mu.Lock()
	keys := slices.Collect(maps.Values(s.keys))
	keys = slices.DeleteFunc(keys, func(k *keyFiles) bool {
		return !slices.ContainsFunc(k.databases, func(d *database) bool { return d.isLarge })
	})
	r.mu.Unlock()
	isDone := true
	for _, k := range keys {
		isDone = (s.isServed() || k.ifFree(k.standBy)) && isDone
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.preparation.isBehind = s.preparation.isBehind || !isDone; isDone {
		s.preparation.covered = before.changes + 1
	}
}

// findLarge brings the keys with large databases into memory.
func (s *slotFiles) findLarge() {
	r, hasReplica := s.replicator, false
	for info, err := range r.config.Store.Infos(s.number) {
		if hasReplica = true; err == nil && info.Size >= standbySizeMin {
			r.mu.Lock()
			s.key(info.Key).add(info.File).isLarge = true
			r.mu.Unlock()
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s.preparation.hasReplica = hasReplica
}

// standBy keeps a key's large databases current while another node serves them. The caller has the turn.
func (k *keyFiles) standBy() {
	if k.slot.isServed() {
		return
	}
	for _, d := range k.list() {
		if err := d.keepStandbyCurrent(); err != nil { // the node may have to serve the database all the same
			if d.warned.isFirst(err.Error()) {
				k.replicator.logger.Warn("cannot keep a standby of a large database", "path", d.path, "error", err)
			}
		}
	}
}

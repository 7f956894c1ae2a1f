package sqlite

import (
	"errors"
	"maps"
	"syscall"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/ledger"
)

const (
	upkeepInterval = time.Second
	// idleMax is how long a file that is not used stays open.
	idleMax = time.Minute
	// openFilesMax is how many databases stay open at most. Each needs up to three descriptors, so they also take at most one in
	// descriptorShare of the limit of the process.
	// Limit (sqlite): the databases that a sidecar keeps open.
	openFilesMax    = 1000
	descriptorShare = 10
)

// hasFarTooManyOpen reports whether a key with very many databases has to close each one after its use.
func (r *Replicator) hasFarTooManyOpen() bool { return r.openCount.Load() > 2*r.openMax }

// openMax returns how many databases may stay open.
func openMax() int64 {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return openFilesMax
	}
	return int64(max(1, min(openFilesMax, limit.Cur/descriptorShare)))
}

// touch says that a key with open files is in use. The Replicator is locked.
func (k *keyFiles) touch() {
	recent := &k.replicator.recent
	if k.lastUsed = time.Now(); k.inRecent == nil {
		k.inRecent = recent.PushBack(k)
	} else {
		recent.MoveToBack(k.inRecent)
	}
}

// upkeep closes idle files, and forgets the refusals that have ended.
func (r *Replicator) upkeep() {
	r.tree.Verify()
	r.mu.Lock()
	maps.DeleteFunc(r.refused, func(_ string, refusal refusal) bool { return time.Now().After(refusal.until) })
	var idle []*keyFiles
	for e := r.recent.Front(); e != nil; e = e.Next() {
		if k := e.Value.(*keyFiles); len(k.visits) == 0 && time.Since(k.lastUsed) > idleMax {
			idle = append(idle, k)
		}
	}
	r.mu.Unlock()
	for _, k := range idle {
		k.ifFree(k.rest)
	}
}

// closeSome closes the files that were used longest ago, while too many are open.
func (r *Replicator) closeSome() {
	for range roundsMax {
		if r.openCount.Load() <= r.openMax {
			return
		}
		r.mu.Lock()
		oldest := r.recent.Front()
		if oldest != nil {
			r.recent.MoveToBack(oldest) // if it is busy, the next one is tried
		}
		r.mu.Unlock()
		if oldest != nil {
			k := oldest.Value.(*keyFiles)
			k.ifFree(k.rest)
		}
	}
}

// ifFree calls do with the turn, if that is free and the key is in memory.
func (k *keyFiles) ifFree(do func()) (wasFree bool) {
	r := k.replicator
	r.mu.Lock()
	if k.slot.keys[string(k.key)] != k || !k.turn.try() {
		r.mu.Unlock()
		return false
	}
	k.users++
	r.mu.Unlock()
	do()
	k.turn.end()
	r.mu.Lock()
	defer r.mu.Unlock()
	k.users--
	k.forgetIfIdle()
	return true
}

// rest closes the files. The caller has the turn.
func (k *keyFiles) rest() {
	r, isSettled := k.replicator, true
	for _, d := range k.list() {
		d.rest()
	}
	r.tree.Drain()
	k.takeChange()
	for _, d := range k.list() {
		events := d.eventsSoFar()
		if events.attributes == d.covered.attributes && d.isUntouched() {
			d.covered = events
		} else if events.all != d.covered.all || !d.isForeign() {
			isSettled = isSettled && d.isWaiting()
		}
	}
	r.mu.Lock()
	if k.phase == keyAwake && len(k.visits) == 0 {
		k.phase = keyPlaced
	}
	r.mu.Unlock()
	if isSettled {
		k.endChange(false)
	} else {
		k.returnChange()
	}
}

func (d *database) isWaiting() bool {
	d.replicator.mu.Lock()
	defer d.replicator.mu.Unlock()
	return d.isUnsettled
}

// rest closes the file, and leaves it as one file unless the service has it open. If all in it is replicated, the ledger says so.
func (d *database) rest() {
	if d.file == nil {
		return
	}
	r := d.replicator
	_, isKnown := d.entry()
	if isKnown && d.refusal == nil {
		if err := d.file.Tidy(); err != nil && !errors.Is(err, dbformat.ErrDamaged) {
			r.logger.Warn("cannot leave an idle database as one file", "error", err)
		}
	}
	mark := d.file.Mark()
	if isKnown && d.refusal == nil && mark.Stamp != d.notedStamp && d.key.slot.isServed() { // such as by that checkpoint
		d.noteWrites(true)
	}
	d.close()
	r.tree.Drain()
	if stamp, err := dbfile.StampOf(d.path); err == nil && stamp == mark.Stamp && d.refusal == nil && d.activity.IsUnchanged() {
		r.ledger.Update(d.name, func(e *ledger.Entry) { e.Mark, e.UsedAt = mark, 0 })
	}
}

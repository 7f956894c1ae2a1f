package audit

import (
	"bytes"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// Round is the audit of a file or directory that has writes which none has covered. It lasts from the first write to the last step.
type Round struct {
	// Progress is the keeper's. It is nil at the first step. If a step leaves it nil, the round begins again.
	Progress any
	// IsThorough says that an operator has asked for the round, which then also reads the files that were audited before.
	IsThorough bool

	queue *Queue
	name  keystate.Name

	// The Auditor's lock guards these.
	place      int // among the due rounds; -1: it has ended
	due        time.Time
	since      time.Time // the oldest write that no audit has covered
	began      time.Time // zero: no step was taken
	nextSince  time.Time // the first write after that
	covered    time.Time // when the last round began that has ended
	steps      int       // since it began
	mayWin     bool
	isAskedFor bool
	differed   []string
	dropped    error // why it has ended without an audit
}

func (r *Round) id() roundID   { return roundID{r.queue, string(r.name.Key), r.name.File} }
func (r *Round) isBegun() bool { return !r.began.IsZero() }

// FileWins counts a difference, and reports whether the store has to become equal to the file, if that is sound. Otherwise the file has
// to be set aside.
func (r *Round) FileWins(path string, standing Standing, d *Difference) bool {
	r.queue.mu.Lock()
	wins := r.mayWin && (!standing.MayRot() && !d.IsOneBit || d.IsInLog)
	r.queue.mu.Unlock()
	r.queue.Count(r.name.Key, path, d)
	return wins
}

// MayRot reports whether a difference is taken for a fault of the disk, and not for a write that was missed.
func (s Standing) MayRot() bool { return s == Audited || s == Rested }

// Count counts and logs a difference, and notes it for a Check of the key.
func (a *Auditor) Count(key []byte, path string, d *Difference) {
	a.differences.Add(1)
	a.mu.Lock()
	for _, r := range a.due {
		if r.isAskedFor && bytes.Equal(r.name.Key, key) {
			r.differed = append(r.differed, path)
		}
	}
	a.mu.Unlock()
	a.config.Logger.Error("an audit has found a file that differs from the replicated state", "key", string(key), "path", path, "difference", d.What)
}

// Healed keeps the loser of a difference that the file has won, and tells the operator. The replicas may take the file only later.
func (r *Round) Healed(d *Difference, loser Loser) {
	r.queue.Keep(loser, d.Error()+": the sidecar had missed a write to key "+api.Truncate(string(r.name.Key))+", and replicates it now",
		"find out what writes the file without being seen, or report it as a bug")
}

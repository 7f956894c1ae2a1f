package perkey

import (
	"sync"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
)

// quietTries is how many times SaveWait a response waits at most for files that keep changing.
const quietTries = 5

// lull is a time of SaveWait in which the program gets no write. Only then has it saved for certain: each write may postpone the save,
// so that no file changes. The responses that wait at the same time share one.
type lull struct {
	mu       sync.Mutex
	lastAt   time.Time     // when the program last got a write, or responded to one
	wantedAt time.Time     // since when responses wait
	over     chan struct{} // closed when they have had it; nil: none waits
	saving   int           // calls of awaitSave
	savedAt  time.Time     // when the last one has ended
}

// noteWrite begins the lull again.
func (u *lull) noteWrite() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.lastAt = time.Now()
}

// admitWrite returns when an unsafe request may reach the program. It waits for a lull that has not come by itself.
func (u *lull) admitWrite(wait time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for u.over != nil && time.Since(u.wantedAt) > wait {
		over := u.over
		u.mu.Unlock()
		<-over
		u.mu.Lock()
	}
	u.lastAt = time.Now()
}

// awaitSave returns when the program has saved a write to which it has just responded, or cannot save any more.
func (u *lull) awaitSave(wait time.Duration, p *program.Program, dir *keydir.Directory) {
	began := time.Now()
	if wait == 0 {
		return
	}
	u.countSaving(1)
	defer u.countSaving(-1)
	u.await(wait, p)
	for !p.HasEnded() {
		left := min(wait-time.Since(dir.ChangedAt()), quietTries*wait-time.Since(began))
		if left <= 0 {
			return
		}
		p.AwaitEnd(left)
	}
}

func (u *lull) countSaving(count int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.saving, u.savedAt = u.saving+count, time.Now()
}

// hasNoSavesSince reports whether no response has waited for a save since a time.
func (u *lull) hasNoSavesSince(since time.Time) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.saving == 0 && u.savedAt.Before(since)
}

func (u *lull) await(wait time.Duration, p *program.Program) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.lastAt = time.Now()
	if u.over == nil {
		u.over, u.wantedAt = make(chan struct{}), u.lastAt
	}
	for over := u.over; u.over == over; {
		left := wait - time.Since(u.lastAt)
		if left <= 0 || p.HasEnded() {
			close(over)
			u.over = nil
			return
		}
		u.mu.Unlock()
		p.AwaitEnd(left)
		u.mu.Lock()
	}
}

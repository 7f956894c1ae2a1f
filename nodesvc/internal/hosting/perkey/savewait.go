package perkey

import (
	"sync"
	"time"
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
}

// noteWrite begins the lull again.
func (a *activation) noteWrite() {
	a.lull.mu.Lock()
	defer a.lull.mu.Unlock()
	a.lull.lastAt = time.Now()
}

// admitWrite returns when an unsafe request may reach the program. It waits for a lull that has not come by itself.
func (a *activation) admitWrite() {
	u := &a.lull
	u.mu.Lock()
	defer u.mu.Unlock()
	for u.over != nil && time.Since(u.wantedAt) > a.config.SaveWait {
		over := u.over
		u.mu.Unlock()
		<-over
		u.mu.Lock()
	}
	u.lastAt = time.Now()
}

// awaitSave returns when the program has saved a write to which it has just responded, or cannot save any more.
func (a *activation) awaitSave() {
	wait, began := a.config.SaveWait, time.Now()
	if wait == 0 {
		return
	}
	for a.awaitLull(); !a.program.HasEnded(); {
		left := min(wait-time.Since(a.dir.ChangedAt()), quietTries*wait-time.Since(began))
		if left <= 0 {
			return
		}
		a.program.AwaitEnd(left)
	}
}

func (a *activation) awaitLull() {
	u := &a.lull
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.lastAt = time.Now(); u.over == nil {
		u.over, u.wantedAt = make(chan struct{}), u.lastAt
	}
	for over := u.over; u.over == over; {
		left := a.config.SaveWait - time.Since(u.lastAt)
		if left <= 0 || a.program.HasEnded() {
			close(over)
			u.over = nil
			return
		}
		u.mu.Unlock()
		a.program.AwaitEnd(left)
		u.mu.Lock()
	}
}

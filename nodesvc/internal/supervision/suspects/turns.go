package suspects

import (
	"context"
	"slices"
	"sync"
	"time"
)

// A suspect may be innocent and slow, such as a long poll. So the next one begins although the turn has not ended when the turn has
// lasted for turnMax, or when the next one has waited for that long. turnMax is well below the 10 s that a proxy gives a request.
// turnMin is enough for a request that crashes the service at once.
const (
	turnMax = 4 * time.Second
	turnMin = 100 * time.Millisecond
)

// turns lets keys run one at a time, in the order of their arrival. Requests of the same key share a turn.
type turns struct {
	mu      sync.Mutex
	current *turn   // nil: no key has its turn
	waiting []*turn // each of another key
	timer   *time.Timer
}

type turn struct {
	key      string
	requests int
	since    time.Time     // when it began, or began to wait
	begun    chan struct{} // closed when it begins
}

// await waits for the turn of a key, and returns the function that leaves it. Calls of that after the first do nothing. It returns nil
// if ctx ends before.
func (q *turns) await(ctx context.Context, key string) (leave func()) {
	joined := q.join(key)
	leave = sync.OnceFunc(func() { q.leave(joined) })
	select {
	case <-joined.begun:
		return leave
	default: // a turn that is free also begins if ctx has ended: a socket sends its last frame then
	}
	select {
	case <-joined.begun:
		return leave
	case <-ctx.Done():
		leave()
		return nil
	}
}

func (q *turns) join(key string) *turn {
	q.mu.Lock()
	defer q.mu.Unlock()
	var joined *turn
	if i := slices.IndexFunc(q.waiting, func(t *turn) bool { return t.key == key }); i >= 0 {
		joined = q.waiting[i]
	} else if len(q.waiting) == 0 && q.current != nil && q.current.key == key {
		joined = q.current
	} else {
		joined = &turn{key: key, since: time.Now(), begun: make(chan struct{})}
		q.waiting = append(q.waiting, joined)
	}
	joined.requests++
	q.advance()
	return joined
}

func (q *turns) leave(left *turn) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if left.requests--; left.requests > 0 {
		return
	}
	q.waiting = slices.DeleteFunc(q.waiting, func(t *turn) bool { return t == left })
	if q.current == left {
		q.current = nil
	}
	q.advance()
}

// advance begins the next turn if it is time for that, and otherwise sets the timer. The turns are locked.
func (q *turns) advance() {
	if q.timer != nil {
		q.timer.Stop()
	}
	for len(q.waiting) > 0 {
		if wait := q.timeLeft(); wait > 0 {
			q.timer = time.AfterFunc(wait, func() {
				q.mu.Lock()
				defer q.mu.Unlock()
				q.advance()
			})
			return
		}
		q.current, q.waiting = q.waiting[0], q.waiting[1:]
		q.current.since = time.Now()
		close(q.current.begun)
	}
}

// timeLeft returns how long the first turn that waits still has to.
func (q *turns) timeLeft() time.Duration {
	if q.current == nil {
		return 0
	}
	lasted, waited := time.Since(q.current.since), time.Since(q.waiting[0].since)
	return max(turnMin-lasted, turnMax-max(lasted, waited))
}

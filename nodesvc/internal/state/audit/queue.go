package audit

import (
	"container/heap"
	"context"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// Queue is the part of an Auditor that has the files of one Keeper. Its methods do not wait for one.
type Queue struct {
	*Auditor
	keeper Keeper
}

// slotRounds are the rounds of a slot that have not ended.
type slotRounds struct {
	rounds  map[roundID]*Round
	unwatch context.CancelFunc
}

type roundID struct {
	queue     *Queue
	key, file string
}

// For returns the queue of a keeper.
func (a *Auditor) For(keeper Keeper) *Queue {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.queues = append(a.queues, &Queue{a, keeper})
	return a.queues[len(a.queues)-1]
}

// Written says that the service has written a file, whose standing was another one before. The node serves its key.
func (q *Queue) Written(name keystate.Name, before Standing) {
	q.mu.Lock()
	defer q.mu.Unlock()
	r := q.find(name)
	if r == nil {
		r = q.add(name, before)
		q.schedule(r, q.pauses.dueAfterWrite(r))
	}
	if r.isBegun() && r.nextSince.IsZero() {
		r.nextSince = time.Now()
	}
}

// Found has a file audited soon that is not known to be written, unless a round waits for it. The node serves its key.
func (q *Queue) Found(name keystate.Name, standing Standing) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.add(name, standing)
}

// Discover calls Found for the files of a slot that has arrived, except audited ones.
func (q *Queue) Discover(slot api.Slot) {
	files, _ := q.keeper.Files(slot) // after an error, each is found when its key wakes
	for _, file := range files {
		if file.Standing != Audited {
			q.Found(file.Name, file.Standing)
		}
	}
}

// Doubt says that writes to a file were undone, or that a part of it was replaced. The store wins until a whole round has followed.
func (q *Queue) Doubt(name keystate.Name) {
	q.mu.Lock()
	defer q.mu.Unlock()
	r := q.add(name, Unaudited)
	r.mayWin, r.began = false, time.Time{}
	q.schedule(r, time.Now())
}

// Forget says that a file is gone, or equal to the store.
func (q *Queue) Forget(name keystate.Name) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if r := q.find(name); r != nil {
		q.remove(r)
	}
}

// Waits reports whether a file has a round.
func (q *Queue) Waits(name keystate.Name) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.find(name) != nil
}

// MayWin reports whether a file of some standing would win a difference now, if it is sound.
func (q *Queue) MayWin(name keystate.Name, standing Standing) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if r := q.find(name); r != nil {
		return r.mayWin && !standing.MayRot()
	}
	return standing == Earlier
}

// Step calls step with the round of a file, if one is due or will be. When step says that it has compared all, and nothing was written
// since the round began, isAudited is true. The caller keeps other steps for the file out, and calls of Written.
func (q *Queue) Step(name keystate.Name, step func(*Round) (isDone bool, err error)) (isAudited bool, err error) {
	began := time.Now()
	defer q.Charge(began)
	q.mu.Lock()
	r := q.find(name)
	if r != nil && !r.isBegun() {
		r.began, r.nextSince, r.Progress, r.IsThorough = began, time.Time{}, nil, r.isAskedFor
		r.steps = 0
	}
	q.mu.Unlock()
	if r == nil {
		return false, nil
	}
	isDone, err := step(r)
	q.mu.Lock()
	defer q.mu.Unlock()
	if r.Progress == nil {
		r.began = time.Time{}
	}
	if err == nil {
		r.steps++
	}
	q.schedule(r, time.Now())
	if !isDone || err != nil || !r.isBegun() {
		return false, err
	}
	q.pauses.begin(r, time.Now())
	r.covered, r.began, r.Progress, r.isAskedFor = r.began, time.Time{}, nil, false
	if r.nextSince.IsZero() {
		q.remove(r)
		return true, nil
	}
	r.since, r.mayWin = r.nextSince, true
	q.schedule(r, q.pauses.dueAfterWrite(r))
	return false, nil
}

// find needs the lock.
func (q *Queue) find(name keystate.Name) *Round {
	if s := q.slots[name.Slot]; s != nil {
		return s.rounds[roundID{q, string(name.Key), name.File}]
	}
	return nil
}

// add returns the round of a file, which it adds as due if need be. A file that is Unaudited without a round is from before the node
// has begun to serve its key, or from before the process. The Auditor is locked.
func (q *Queue) add(name keystate.Name, standing Standing) *Round {
	if r := q.find(name); r != nil {
		return r
	}
	name.Key = slices.Clone(name.Key)
	r := &Round{queue: q, name: name, since: time.Now(), mayWin: standing != Unaudited}
	s := q.slots[name.Slot]
	if s == nil {
		s = &slotRounds{rounds: make(map[roundID]*Round), unwatch: q.watch(name.Slot, name.Key)}
		q.slots[name.Slot] = s
	}
	s.rounds[r.id()] = r
	heap.Push(&q.due, r)
	q.schedule(r, r.since)
	return r
}

// remove needs the lock.
func (a *Auditor) remove(r *Round) {
	if r.place < 0 {
		return
	}
	heap.Remove(&a.due, r.place)
	s := a.slots[r.name.Slot]
	if delete(s.rounds, r.id()); len(s.rounds) == 0 {
		s.unwatch()
		delete(a.slots, r.name.Slot)
	}
}

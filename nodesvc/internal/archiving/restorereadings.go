package archiving

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/bucket"
	"github.com/stead-io/stead/internal/nodecall/jobcall"
	"github.com/stead-io/stead/nodesvc/internal/archiving/keypast"
	"github.com/stead-io/stead/nodesvc/internal/archiving/replay"
)

const (
	// readingRest is the least time between the end of one reading for a job and the next, and readingIdleMax how long one stays unused.
	readingRest    = 500 * time.Millisecond
	readingIdleMax = 10 * time.Second
	// readingTimeout limits a reading. It outlasts the request that has begun it, so that a repetition finds it.
	readingTimeout = 30 * time.Minute
)

// errArchiveBehind marks an error that may pass: the bucket is away, or lacks a slot's last changes.
var errArchiveBehind = errors.New("the archive cannot be used now")

// jobReadings lets all keys of a job share one reading of the archive, which costs as much as all uploads that are not merged yet. A node
// keeps only the last one. The zero value is ready.
type jobReadings struct {
	reading sync.Mutex // held while the archive is read

	mu    sync.Mutex
	last  *jobReading // may be nil
	idle  *time.Timer // nil before the first reading
	tried map[triedKey]bool
}

// triedKey is a key that this process has begun to write for a job.
type triedKey struct {
	job jobcall.Ref
	key string
}

// jobReading is the archive with all that the slots of a node had at some time.
type jobReading struct {
	agent        *Agent
	job          jobcall.Ref
	began, ended time.Time
	slots        map[api.Slot]readSlot
	chain        *keypast.Chain
	pool         *replay.Pool
	dir          string // has what was not merged; empty: memory has
	users        atomic.Int64
	isBroken     atomic.Bool // it needs an object that is gone
}

// readSlot is a slot before a reading.
type readSlot struct {
	epoch api.Epoch
	at    archive.Position
}

// get returns a reading that has all changes of a slot up to some time, and for which isTooOld returns false. The caller releases it.
func (all *jobReadings) get(
	ctx context.Context, a *Agent, ordered *orderedArchive, job jobcall.Job, slot api.Slot, isTooOld func(*jobReading) bool,
) (*jobReading, error) {
	if r, err := all.usable(job, slot, isTooOld); err == nil {
		return r, nil
	}
	all.reading.Lock()
	defer all.reading.Unlock()
	r, err := all.usable(job, slot, isTooOld)
	if err == nil {
		return r, nil
	} else if r != nil && r.job == job.Ref && time.Since(r.ended) < readingRest {
		return nil, behind(err)
	}
	if r, err = readForJob(ctx, a, ordered, job); err != nil {
		return nil, behind(err)
	}
	all.replace(r)
	if r, err = all.usable(job, slot, isTooOld); err != nil {
		return nil, behind(err)
	}
	return r, nil
}

func behind(err error) error {
	return errors.Join(api.NewProblem(api.CodeNotRestorable, "%v", err), errArchiveBehind)
}

// usable returns the last reading, which may be nil. Without an error, the caller releases it.
func (all *jobReadings) usable(job jobcall.Job, slot api.Slot, isTooOld func(*jobReading) bool) (*jobReading, error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	r := all.last
	if r == nil || r.job != job.Ref || r.isBroken.Load() || isTooOld(r) {
		return r, errOutdated
	}
	read, isRead := r.slots[slot]
	if !isRead {
		return r, fmt.Errorf("the node did not serve slot %d", slot)
	} else if _, lacks := r.chain.Key(slot, nil).Head(read.at, nil); lacks != "" {
		return r, errors.New(lacks)
	}
	r.users.Add(1)
	all.idle.Reset(readingIdleMax)
	return r, nil
}

// replace takes a reading, which may be nil, in place of the last one.
func (all *jobReadings) replace(next *jobReading) {
	all.mu.Lock()
	last := all.last
	if all.last = next; next != nil {
		if all.idle == nil {
			all.idle = time.AfterFunc(readingIdleMax, all.forgetIdle)
		}
		all.idle.Reset(readingIdleMax)
	}
	all.mu.Unlock()
	if last != nil {
		last.release()
	}
}

// ForgetReadings drops what jobs have read of the archive, which may have an erased key.
func (a *Agent) ForgetReadings() { a.readings.replace(nil) }

// forgetIdle forgets all, unless it is in use. Any later reading has what the attempts so far have written.
func (all *jobReadings) forgetIdle() {
	all.reading.Lock()
	defer all.reading.Unlock()
	all.mu.Lock()
	isInUse := all.last != nil && all.last.users.Load() > 1
	if isInUse {
		all.idle.Reset(readingIdleMax)
	} else if all.last != nil {
		all.tried = nil
	}
	if all.mu.Unlock(); !isInUse {
		all.replace(nil)
	}
}

// noteTried says that this process begins to write a key for a job.
func (all *jobReadings) noteTried(job jobcall.Job, key []byte) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.tried == nil {
		all.tried = make(map[triedKey]bool)
	}
	all.tried[triedKey{job.Ref, string(key)}] = true
}

func (all *jobReadings) hasTried(job jobcall.Job, key []byte) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.tried[triedKey{job.Ref, string(key)}]
}

// readForJob uploads what the node's slots have, and reads the archive.
func readForJob(ctx context.Context, a *Agent, ordered *orderedArchive, job jobcall.Job) (_ *jobReading, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), readingTimeout)
	defer cancel()
	go func() {
		select {
		case <-a.Draining:
			cancel()
		case <-ctx.Done():
		}
	}()
	r := &jobReading{agent: a, job: job.Ref, began: time.Now(), pool: a.newPool()}
	r.users.Add(1)
	if r.slots, err = r.flushSlots(ctx, ordered); err == nil {
		err = r.read(ctx, ordered, job.Prefix)
	}
	if r.ended = time.Now(); err != nil {
		r.release()
		return nil, err
	}
	return r, nil
}

// flushSlots uploads the slots that the node serves, and returns how far they were before.
func (r *jobReading) flushSlots(ctx context.Context, ordered *orderedArchive) (map[api.Slot]readSlot, error) {
	s, err := r.agent.requireShipper()
	if err != nil {
		return nil, err
	}
	opened, _ := r.agent.Open() // it has a shipper
	slots := make(map[api.Slot]readSlot)
	for slot, epoch := range r.agent.served() {
		slots[slot] = readSlot{epoch, opened.Log.Applied(slot)}
	}
	ctx, cancel := context.WithTimeout(ctx, flushWaitMin+time.Duration(ordered.Every))
	defer cancel()
	if err := s.FlushAll(ctx); api.CodeOf(err) != api.CodeNotOwner { // usable finds out which slots are behind
		return slots, err
	}
	return slots, nil
}

func (r *jobReading) read(ctx context.Context, ordered *orderedArchive, prefix []byte) (err error) {
	options := archive.ReadOptions{Wants: func(slot api.Slot, key []byte) bool {
		_, isServed := r.slots[slot]
		return isServed && bytes.HasPrefix(key, prefix)
	}}
	if scratch := r.agent.ScratchDir; scratch != "" {
		if err = os.MkdirAll(scratch, 0o700); err == nil {
			r.dir, err = os.MkdirTemp(scratch, "job-")
		}
		if options.Scratch = bucket.Dir(r.dir); err != nil {
			return err
		}
	}
	r.chain, err = keypast.Read(ctx, ordered.key, ordered.ID, func(ctx context.Context, id string) (*archive.Reader, error) {
		return archive.Open(ordered.bucket, ordered.key, id).Read(ctx, options)
	})
	return err
}

// isOfEpoch reports whether this node has served a slot without a break since the reading.
func (r *jobReading) isOfEpoch(slot api.Slot) bool {
	epoch, serves := r.agent.Node.Epoch(slot)
	return serves && r.slots[slot].epoch == epoch
}

// failure returns the error for a slot that could not be read. A later reading may succeed.
func (r *jobReading) failure(err error) error {
	if errors.Is(err, archive.ErrMissing) {
		r.isBroken.Store(true)
	}
	return behind(err)
}

// refusal returns the error for a key that could not be read. Only a bucket that does not respond is tried without a limit.
func (r *jobReading) refusal(err error) error {
	problem, waiting := keypast.ProblemOf(err), r.failure(err)
	_, isObject := errors.AsType[*archive.ObjectError](err)
	if problem.Code == api.CodeStorageFailed && !isObject && !isLost(err) && !errors.Is(err, replay.ErrUnfit) {
		return waiting
	}
	return problem
}

func (r *jobReading) release() {
	if r.users.Add(-1) > 0 {
		return
	}
	if r.pool.Close(); r.dir != "" {
		_ = os.RemoveAll(r.dir) // or the next start does
	}
}

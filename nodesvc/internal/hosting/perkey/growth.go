package perkey

import (
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/margin"
	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
)

const (
	// A write can take a key beyond its limit of bytes by as much again, or by excessMin.
	excessMin = 16 << 20
	// A key that has to stop growing may still add so much, once. Many programs write a little to start, or to serve a read.
	graceBytes = 1 << 20
	graceFiles = 256
	// After a full disk has undone a key's write, the next one reaches its program after fullRetryAfter. That one may shrink the key.
	fullRetryAfter = 30 * time.Second
	// announcedMax keeps sums from overflowing.
	announcedMax = 1 << 50
)

// growthGuard keeps keys from growing beyond their limits and margins, at three points: before a request enters, while its body flows,
// and before a cut reads what a program has written. Only the last one kills.
type growthGuard struct {
	config  *Config
	margins *margins
	large   *largeKeys

	mu       sync.Mutex
	undoneAt map[string]time.Time // by key: when a full disk has last undone its writes
}

// admit refuses a request that is meant to store something, if the key may not grow or its write would be undone.
func (g *growthGuard) admit(r *gate.Request) error {
	if !limits.MayStore(r.HTTP) {
		return nil
	}
	if problem := g.checkFullDisk(r.Slot, r.Key); problem != nil {
		return problem
	}
	if guard.IsAlarmOrJob(r.HTTP) { // as with limits: these may be what cleans up
		return nil
	}
	var announced keydir.Growth
	if r.HTTP.ContentLength > uploadMin {
		announced.Bytes = min(r.HTTP.ContentLength, announcedMax)
	}
	return g.refuse(r.Slot, r.Key, announced, costOfAnnounced)
}

// refuse returns key_full if a key would be at its margin with some more bytes.
func (g *growthGuard) refuse(slot api.Slot, key []byte, growth keydir.Growth, cost int64) error {
	short := g.margins.find(slot, key, growth, cost, margin.Refused)
	if short == nil {
		return nil
	}
	g.large.note(slot, key, short.incident())
	return short.problem()
}

// checkFullDisk spares a program the kill that would undo its write.
func (g *growthGuard) checkFullDisk(slot api.Slot, key []byte) *api.Problem {
	g.mu.Lock()
	left := time.Until(g.undoneAt[string(key)].Add(fullRetryAfter))
	g.mu.Unlock()
	if left <= 0 || !g.config.Node.HasFullDisk(slot) {
		return nil
	}
	return api.NewProblem(api.CodeStorageFull, "a full disk has undone the key's last write, so its program has not got this one")
}

// noteLimit learns that the node has refused a request for its key's limit of bytes.
func (g *growthGuard) noteLimit(key []byte, problem *api.Problem) {
	if slot, err := g.config.slotOf(key); err == nil {
		g.large.note(slot, key, incident{state: api.SizeRefused, cause: api.SizeCauseLimit, reason: problem.Detail})
	}
}

// noteFailure learns why a key's last writes are undone.
func (g *growthGuard) noteFailure(slot api.Slot, key []byte, err error) {
	if excess, isTooLarge := errors.AsType[tooLarge](err); isTooLarge {
		g.large.note(slot, key, incident{state: api.SizeKilled, cause: excess.cause, reason: excess.reason})
	}
	if problemOf(err).Code != api.CodeStorageFull {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.undoneAt, func(_ string, at time.Time) bool { return time.Since(at) > fullRetryAfter })
	g.undoneAt[string(key)] = time.Now()
}

// excess says that a cut would take a key too far.
type excess struct {
	tooLarge
	ceiling ceiling // that the key gets if it has none
	size    int64   // after the cut, in the unit of the ceiling
}

// ceiling is the size up to which a key may still grow. It outlasts the key's program, which would otherwise creep on at each start.
type ceiling struct {
	size     int64 // 0: there is none
	isInodes bool
}

// mayGrow is the keydir.Cut.MayGrow of a program.
func (g *growthGuard) mayGrow(slot api.Slot, key []byte, growth keydir.Growth) error {
	found, err := g.findExcess(slot, key, growth)
	if err != nil {
		return err
	}
	if found == nil {
		g.large.liftCeiling(key)
		return nil
	}
	if found.size <= g.large.lowerCeiling(slot, key, found) {
		return nil
	}
	return found.tooLarge
}

func (g *growthGuard) findExcess(slot api.Slot, key []byte, growth keydir.Growth) (*excess, error) {
	if limit := g.config.Node.Restrictions.RuleOf(key).Limits.Bytes; limit > 0 {
		stored, err := g.margins.storedBytes(slot, key)
		if err != nil {
			return nil, err
		}
		if size := stored + growth.Bytes; size-limit > max(limit, excessMin) {
			problem := api.NewProblem(api.CodeKeyFull, "the key would have %d bytes, and its limit is %d; holes and hard links count", size, limit)
			return &excess{tooLarge{problem, api.SizeCauseLimit, problem.Detail}, ceiling{size: stored + graceBytes}, size}, nil
		}
	}
	if err := g.margins.disk.mayReplicate(growth.Bytes); err != nil {
		return nil, err
	}
	short := g.margins.find(slot, key, growth, costOfWritten, margin.Stopped)
	if short == nil {
		return nil, nil
	}
	grace := int64(graceBytes)
	if short.isInodes {
		grace = graceFiles
	}
	why := tooLarge{short.problem(), api.SizeCauseDisk, short.reason()}
	return &excess{why, ceiling{short.stored + grace, short.isInodes}, short.stored + short.growth}, nil
}

// mayGrow asks the guard. The cutter is locked.
func (c *cutter) mayGrow(growth keydir.Growth) error {
	c.hasAsked = true
	return c.shared.growth.mayGrow(c.slot, c.key, growth)
}

// checkRoom returns key_full if a body has to break off. Its program can then remove what it has got, which a kill would leave.
func (v *visit) checkRoom(bytes int) error {
	c, b := v.files, &v.body
	ahead := c.received.Add(int64(bytes)) - c.covered.Load()
	b.unchecked += int64(bytes)
	if b.unchecked <= uploadMin || !limits.MayStore(v.request.HTTP) {
		return nil
	}
	b.unchecked = 0
	return c.shared.growth.refuse(c.slot, c.key, keydir.Growth{Bytes: ahead}, costOfReceived)
}

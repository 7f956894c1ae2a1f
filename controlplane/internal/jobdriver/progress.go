package jobdriver

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/nodecall/jobcall"
)

const (
	// A slot is asked again after retryDelay if its node has refused. The job says so once that has lasted for waitingShown.
	retryDelay   = 250 * time.Millisecond
	waitingShown = 2 * time.Second
)

// slotProgress is what a run knows of a slot.
type slotProgress struct {
	api.JobCounts
	begun int64 // see jobcall.Result

	isKnown   bool // the counts are from this run
	isCounted bool // they are from this round, and no request has had an unknown outcome since
	isAsked   bool // a request is in progress

	refused      api.Code // why the last request has not succeeded
	refusedSince time.Time
	notBefore    time.Time
}

// progress has the slots of a run.
type progress []slotProgress

// learn takes a node's result.
func (p progress) learn(result jobcall.Result, isOfBatch bool, now time.Time) {
	s, refused := &p[result.Slot], result.Refused
	if s.isCounted = result.Problem == nil; s.isCounted {
		s.JobCounts, s.begun, s.isKnown = result.JobCounts, result.Begun, true
	} else {
		refused = result.Problem.Code
	}
	if refused == "" {
		if isOfBatch || s.Remaining == 0 { // a slot that can be counted may still refuse to run keys
			s.refused = ""
		}
		return
	}
	if s.refused == "" {
		s.refusedSince = now
	}
	s.refused, s.notBefore = refused, now.Add(retryDelay)
}

// totals are the sums over all slots.
type totals struct {
	api.JobCounts
	unknown, uncounted int
}

func (p progress) totals() (t totals) {
	for i := range p {
		s := &p[i]
		t.Succeeded, t.Failed, t.Remaining = t.Succeeded+s.Succeeded, t.Failed+s.Failed, t.Remaining+s.Remaining
		if !s.isKnown {
			t.unknown++
		}
		if !s.isCounted {
			t.uncounted++
		}
	}
	return t
}

// toCount returns the slots that are not counted, and may be asked now.
func (p progress) toCount(now time.Time) (slots []api.Slot) {
	for i := range p {
		if s := &p[i]; !s.isCounted && !s.isAsked && !now.Before(s.notBefore) {
			slots = append(slots, api.Slot(i))
		}
	}
	return slots
}

// toRun returns a slot with remaining keys that may be asked now. Keys that may have had the request come first. With onlyBegunFirst, others
// also wait while those cannot be run.
func (p progress) toRun(state *fsm.State, now time.Time, hasRoom func(ring.NodeIndex) bool, onlyBegunFirst bool) (slot api.Slot, found bool) {
	isAnyBegun := false
	for i := range p {
		s := &p[i]
		if s.Remaining == 0 || found && s.begun == 0 {
			continue
		}
		isAnyBegun = isAnyBegun || s.begun > 0
		if !s.isCounted || s.isAsked || now.Before(s.notBefore) || !hasRoom(state.Slots.At(api.Slot(i)).Primary) {
			continue
		}
		if slot, found = api.Slot(i), true; s.begun > 0 {
			return slot, true
		}
	}
	return slot, found && !(isAnyBegun && onlyBegunFirst)
}

// waiting says which slots keep the job from ending. It names no key, because readers see it.
func (p progress) waiting(state *fsm.State, now time.Time) string {
	count, first := 0, 0
	for i, slot := range slices.Backward(p) {
		if slot.refused != "" && now.Sub(slot.refusedSince) >= waitingShown {
			count, first = count+1, i
		}
	}
	if count == 0 {
		return ""
	}
	node, code := "no node", p[first].refused
	if primary := state.Nodes.At(state.Slots.At(api.Slot(first)).Primary); primary != nil {
		node = "node " + string(primary.Registration.ID)
	}
	meaning := cmp.Or(waitingReasons[code], api.Codes[code].Meaning)
	return fmt.Sprintf("waits for %d of %d slots, such as slot %d on %s: %s (%s)", count, len(p), first, node, meaning, code)
}

// waitingReasons replace the meanings of codes that would mislead here.
var waitingReasons = map[api.Code]string{
	api.CodeConflict:      "a request of the job is still in progress",
	api.CodeNotRestorable: "the archive lacks the slot's last changes, or cannot be read; see stead archive status",
	api.CodeOwnerDown:     "the node is down",
	api.CodeOwnerFailed:   "the node or its service does not respond",
	api.CodeSlotMoving:    "the slot moves, or accepts no writes",
}

package memorystate

import (
	"container/list"
	"context"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
)

// Options implements gate.Keeper.
func (s *States) Options() gate.Options {
	return gate.Options{StateInResponse: true, Outlasts: abandonedMax, ReleasesEarly: true}
}

// Begin implements gate.Keeper. It waits for the request's turn: an unsafe request runs alone, until its response is settled.
func (s *States) Begin(r *gate.Request) (gate.Visit, error) {
	if r.Key == nil {
		return new(keylessVisit), nil
	}
	e := s.use(r.Slot, r.Key)
	if e.turns.begin(r.HTTP.Context(), !r.IsSafe()) != nil {
		s.leave(e)
		return nil, api.NewProblem(api.CodeOwnerTimeout, "the request ended while others for the same key were in progress; the service did not get it")
	}
	return &visit{states: s, entry: e, request: r, endTurn: sync.OnceFunc(e.turns.end)}, nil
}

// phase says how far a visit is.
type phase uint8

const (
	forwarded phase = iota // the service has not responded
	announced              // the header of its response has arrived
	settled                // what the header depends on is replicated
	refused                // it is not, and what the request has changed is undone
)

// visit is a request for a key. It implements gate.Visit.
type visit struct {
	states  *States
	entry   *entry
	request *gate.Request
	endTurn func()

	held     context.Context
	listed   *list.Element   // in entry.holding
	sent     counts          // of the entry when the request was sent
	replaced <-chan struct{} // closed when the version is replaced
	running  *activity       // until the header has arrived; nil: the request is a poll from its start
	changing *activity       // from then until the change is replicated; nil: the response has none
	pollTime *time.Timer     // makes a safe request a poll
	isPoll   atomic.Bool

	phase     phase
	response  announcement
	hasLength bool // the response has a Content-Length
	isEndless bool // it is a socket or an event stream
}

// Enter finds out which version the service must have.
func (v *visit) Enter(held context.Context) error {
	e, r := v.entry, v.request.HTTP
	if err := v.states.refresh(e); err != nil {
		return err
	}
	v.held = held
	if r.Header["Upgrade"] != nil {
		v.replaced = e.whenReplaced()
	}
	v.sent = e.counts()
	v.setHolding(true)
	r.Header.Set(HeaderState, strconv.FormatUint(v.sent.version, 10))
	r.Header.Set(headerSettled, e.settled(v.request.IsSafe()))
	if !v.request.IsSafe() {
		v.running = e.beginActivity(true)
		return nil
	}
	path := r.URL.Path
	if e.isPollPath(path) {
		v.becomePoll()
	} else {
		v.running = e.beginActivity(false)
	}
	v.pollTime = time.AfterFunc(v.states.pollAfter, func() {
		if e.turns.hasWaiting() || v.running.isAwaited() {
			e.addPollPath(path)
		}
		v.becomePoll()
	})
	return nil
}

func (v *visit) setHolding(holds bool) {
	v.entry.mu.Lock()
	defer v.entry.mu.Unlock()
	if holds && v.listed == nil {
		v.listed = v.entry.holding.PushBack(v)
	} else if !holds && v.listed != nil {
		v.entry.holding.Remove(v.listed)
		v.listed = nil
	}
}

// Head reads what precedes the body for the client.
func (v *visit) Head(status int, header http.Header) int {
	v.stopPollTime()
	v.phase, v.response = announced, announcementIn(header)
	v.isEndless = status == http.StatusSwitchingProtocols || gate.IsEventStream(header)
	v.hasLength = header["Content-Length"] != nil && !v.isEndless
	if v.response.isUndone {
		v.sent.undone = v.states.giveUp(v.entry, v.sent.version)
	}
	switch {
	case v.response.changes():
		v.changing = v.entry.beginActivity(true)
	case v.response.isCounted() && !v.request.IsSafe(): // it runs until its change has arrived, and is replicated
	default:
		v.running.end(true)
	}
	if v.replaced == nil && !v.hasLength {
		v.replaced = v.entry.whenReplaced()
	}
	return v.response.length
}

// Settle stores the state or record that came with the response. For later parts, it waits for the changes of other requests.
func (v *visit) Settle(own []byte) error {
	switch {
	case v.phase == announced:
		if err := v.settleHead(own); err != nil {
			v.phase = refused
			return v.problem(err)
		}
		v.phase = settled
		v.endActivities(true)
		v.setHolding(v.isEndless)
	case v.phase == settled && !v.hasLength: // a body whose length was known was made before its header
		if err := v.settleStream(); err != nil {
			return v.problem(err)
		}
	}
	return nil
}

// endActivities lets what has waited for the request continue.
func (v *visit) endActivities(replicated bool) {
	v.running.end(replicated)
	v.changing.end(replicated)
	v.endTurn()
}

// Replicated implements gate.Visit.
func (v *visit) Replicated() bool { return v.phase == settled && v.response.hasChange }

// Undone implements gate.Visit.
func (v *visit) Undone() <-chan struct{} { return v.replaced }

// LastWrite implements gate.Visit.
func (v *visit) LastWrite() time.Time {
	v.entry.mu.Lock()
	defer v.entry.mu.Unlock()
	return v.entry.written
}

// Leave undoes what the service may have changed without returning it. A poll that the gate has ended is unlikely to have changed
// anything, and an undo would fail the key's last writes before the move. Its version is replaced when the slot returns.
func (v *visit) Leave(outcome gate.Outcome) {
	s, e := v.states, v.entry
	v.stopPollTime()
	isUndone := v.phase == refused
	switch {
	case v.phase == forwarded && outcome == gate.Interrupted:
		e.mu.Lock()
		e.interrupted = true
		e.mu.Unlock()
	case v.phase == forwarded && outcome != gate.NotSent, v.phase == announced && v.response.changes():
		isUndone = true
		_ = s.undo(e, v.sent.version, errIncomplete)
	}
	v.endActivities(!isUndone)
	v.setHolding(false)
	s.leave(e)
}

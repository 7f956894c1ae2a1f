package gate

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
	"github.com/stead-io/stead/nodesvc/internal/node/slotaccess"
)

// passage is one attempt of a request to pass the gate.
type passage struct {
	Request
	gate     *Gate
	response Response

	visits  []visit
	outcome Outcome
	upload  *upload                   // nil: the body is not watched
	delay   *slotaccess.HandoverDelay // nil: the request cannot become a socket with a grace

	forwarded context.Context // of the request to the service
	cancel    context.CancelFunc
	ending    sync.Mutex  // keeps the request from ending, after which its connection may have another one
	begun     atomic.Bool // the client has the header
	unheld    atomic.Bool // the response continues without the slot
	endless   atomic.Bool // it is a socket or an event stream
	mayBePoll atomic.Bool // it is forwarded, and can be sent again
	silence   silence

	traffic        *traffic // nil: the request is not in one
	next, previous *passage // in the traffic, whose lock guards them
	mayWrite       bool     // the request is not safe
	endWrites      func()   // of Node.ShareWrites; nil: the service cannot write for the request
}

// visit is a Visit with what the service sends for it.
type visit struct {
	Visit
	own     []byte
	missing int // bytes of own
}

func (g *Gate) newPassage(w http.ResponseWriter, r *http.Request) *passage {
	route, _ := nodesvc.RouteOf(r.Context())
	p := &passage{HTTP: r, Key: route.Key, Slot: route.Slot, gate: g}
	p.response = Response{passage: p, client: w, header: make(http.Header)}
	return p
}

// run is the way through the gate. If it returns an error, the client has not got the whole response.
func (p *passage) run(service http.Handler) error {
	defer p.leave()
	if err := p.admit(); err != nil {
		return err
	}
	if err := p.delayHandover(); err != nil {
		return err
	}
	if err := p.enter(); err != nil {
		return err
	}
	if !p.gate.config.Node.Restrictions.IsSuspect(p.Key) { // a suspect has yet to wait for its turn, after which the service handler does this
		if err := guard.BeginAlarm(p.HTTP); err != nil {
			return err
		}
	}
	p.endWrites = p.gate.config.Node.Origins.ShareWrites(p.HTTP)
	complete := p.forward(service)
	return p.response.finish(complete)
}

// enter returns when the slot is held, and the state of every keeper is in place.
func (p *passage) enter() error {
	for _, keeper := range p.gate.config.Keepers {
		begun, err := keeper.Begin(&p.Request)
		if err != nil {
			return err
		}
		if begun != nil {
			p.visits = append(p.visits, visit{Visit: begun})
		}
	}
	held := p.HTTP.Context()
	if p.Key != nil {
		hold, err := p.gate.config.Node.Access.BeginHold(held, p.Key)
		if err != nil {
			return err
		}
		p.Hold, held = hold, hold.Context()
		p.HTTP.Header.Set(api.HeaderSlot, strconv.Itoa(int(p.Slot)))
		if !p.IsSafe() && hold.LacksCopies() {
			return api.NewProblem(api.CodeTooFewInSync, "too few replicas are in sync, and an earlier write to the slot lacks copies")
		}
	}
	for _, v := range p.visits {
		if err := v.Enter(held); err != nil {
			return err
		}
	}
	return nil
}

// forward has the service respond. It returns false if the response is incomplete.
func (p *passage) forward(service http.Handler) (complete bool) {
	p.outcome = Failed
	ctx := p.HTTP.Context()
	if p.gate.options.Outlasts > 0 && p.Key != nil {
		p.forwarded, p.cancel = context.WithCancel(context.WithoutCancel(ctx))
		defer context.AfterFunc(ctx, p.clientGone)()
	} else {
		p.forwarded, p.cancel = context.WithCancel(ctx)
	}
	defer func() {
		p.ending.Lock()
		defer p.ending.Unlock()
		p.cancel()
	}()
	p.silence.begin()
	if p.isRepeatable() && !guard.IsAlarmOrJob(p.HTTP) {
		p.mayBePoll.Store(true)
		defer time.AfterFunc(pollWatchDelay, p.watchPoll).Stop()
	}
	if p.gate.options.EndsAtMove && p.Key != nil {
		defer time.AfterFunc(pollWatchDelay, p.watchMove).Stop()
	}
	defer func() {
		if cause := recover(); cause != nil && cause != http.ErrAbortHandler {
			panic(cause)
		}
	}()
	r := p.HTTP.WithContext(p.forwarded)
	if p.Ending != nil && r.ContentLength != 0 {
		defer p.watchUpload(r).Stop()
	}
	service.ServeHTTP(&p.response, r)
	return true
}

// clientGone ends a request that outlasts its client: its response may have the state that it has changed.
func (p *passage) clientGone() {
	if p.begun.Load() {
		p.cancel()
		return
	}
	timer := time.AfterFunc(p.gate.options.Outlasts, p.cancel)
	context.AfterFunc(p.forwarded, func() { timer.Stop() })
}

// head shows the keepers the header of the response, and removes what is for them. It returns how many bytes of the body are.
func (p *passage) head(status int, header http.Header) (own int) {
	for i := range p.visits {
		v := &p.visits[i]
		v.missing = v.Head(status, header)
		own += v.missing
	}
	for _, name := range StateFields {
		delete(header, name)
	}
	return own
}

// take gives the keepers their bytes from the start of data, and returns the rest.
func (p *passage) take(data []byte) (rest []byte) {
	for i := range p.visits {
		v := &p.visits[i]
		n := min(v.missing, len(data))
		v.own, v.missing, data = append(v.own, data[:n]...), v.missing-n, data[n:]
	}
	return data
}

// missing returns how many bytes the keepers have yet to get.
func (p *passage) missing() (n int) {
	for _, v := range p.visits {
		n += v.missing
	}
	return n
}

// settle returns when everything is replicated that the bytes which have arrived may depend on.
func (p *passage) settle() error {
	for i := range p.visits {
		v := &p.visits[i]
		err := v.Settle(v.own)
		v.own = nil
		if err != nil {
			return p.afterPartial(i, err)
		}
	}
	return nil
}

// afterPartial returns the error for a request that one keeper has failed. A client must not be told that it may repeat a request of
// which another keeper has replicated a part.
func (p *passage) afterPartial(failed int, err error) error {
	for i, v := range p.visits {
		if i != failed && !p.IsSafe() && v.Replicated() && api.CodeOf(err) != api.CodeStateUnusable {
			return api.NewProblem(api.CodeOutcomeUnknown, "a part of what the request has written may have been replicated: %v", err)
		}
	}
	return err
}

// count tells the Meter of bytes for the client, and of those that have come from the client since the last call.
func (p *passage) count(requests, out int) {
	if p.Meter == nil {
		return
	}
	var in int64
	if p.upload != nil {
		in = p.upload.uncounted.Swap(0)
	}
	p.Meter.Count(int64(requests), in, int64(out))
}

// leave ends the visits, and releases the slot. Calls after the first do nothing.
func (p *passage) leave() {
	for _, v := range slices.Backward(p.visits) {
		v.Leave(p.outcome)
	}
	p.visits = nil
	p.releaseSlot()
	if p.delay != nil {
		p.delay.End()
	}
	p.noteAbandoned()
	if p.endWrites != nil {
		p.endWrites()
		p.endWrites = nil
	}
	p.depart()
}

func (p *passage) releaseSlot() {
	if p.Hold != nil && !p.unheld.Swap(true) {
		p.Hold.Release()
	}
}

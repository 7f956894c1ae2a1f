package restarts

import (
	"context"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/gate"
)

// Errors for requests that a restart has ended.
var (
	errNotSent = gate.Repeatable{Problem: api.NewProblem(api.CodeServiceUnhealthy, "the service is being restarted; nothing was sent")}
	errCutOff  = gate.Repeatable{Problem: api.NewProblem(api.CodeOwnerFailed, "the service was restarted before it responded")}
	errEmptied = gate.Repeatable{Problem: api.NewProblem(api.CodeServiceUnhealthy, "the service had a deleted database of the key open, and is restarted")}
	errGone    = api.NewProblem(api.CodeServiceUnhealthy, "the request ended while it waited for a restart of the service; nothing was sent")
)

// Options implements gate.Keeper.
func (r *Restarter) Options() gate.Options { return r.config.Keeper.Options() }

// Begin implements gate.Keeper. It waits until there is a process that may get the request. The slot is not held meanwhile, so it can
// move.
func (r *Restarter) Begin(request *gate.Request) (gate.Visit, error) {
	p, err := r.awaitProcess(request)
	if err != nil {
		return nil, err
	}
	inner, err := r.config.Keeper.Begin(request)
	if err != nil {
		p.leave()
		return nil, err
	}
	return &visit{Visit: inner, restarter: r, process: p, request: request}, nil
}

// awaitProcess returns a process that has admitted the request.
func (r *Restarter) awaitProcess(request *gate.Request) (*process, error) {
	for {
		var state uint64
		if r.config.Caches && request.Key != nil {
			var err error
			if state, err = r.config.Files.StateOf(request); err != nil {
				return nil, err
			}
		}
		p := r.current.Load()
		if _, hasFailed := p.emptied.Load(string(request.Key)); state > p.known || hasFailed {
			p.wantEnd()
		} else if p.admit() {
			return p, nil
		}
		select {
		case <-p.replaced:
		case <-request.HTTP.Context().Done():
			return nil, errGone
		case <-r.done:
			if !chans.IsClosed(p.replaced) {
				return nil, r.config.Slots.AwaitMove(request)
			}
		}
	}
}

// visit is a visit of the databases that a restart waits for.
type visit struct {
	gate.Visit
	restarter *Restarter
	process   *process
	request   *gate.Request

	status int           // of the response; 0: there is none yet
	left   chan struct{} // closed by Leave; nil unless Undone was called
}

// Enter implements gate.Visit. It refuses the rare request whose key or process has changed since Begin.
func (v *visit) Enter(held context.Context) error {
	if err := v.Visit.Enter(held); err != nil {
		return err
	}
	outdated := v.restarter.config.Caches && v.request.Key != nil && v.Visit.(interface{ State() uint64 }).State() > v.process.known
	if outdated || chans.IsClosed(v.process.stopped) {
		return errNotSent
	}
	return nil
}

// Head implements gate.Visit.
func (v *visit) Head(status int, header http.Header) int {
	v.status = status
	return v.Visit.Head(status, header)
}

// Settle implements gate.Visit. A long poll that ends with its process is sent to the next one.
func (v *visit) Settle(own []byte) error {
	err := v.Visit.Settle(own)
	if err == nil && v.status == 0 && chans.IsClosed(v.process.stopped) && v.request.IsSafe() && v.request.HTTP.ContentLength == 0 {
		return errCutOff
	}
	hasFailed := v.status >= http.StatusInternalServerError || v.status == 0 && v.request.IsSafe()
	if err == nil && hasFailed && v.restartIfEmptied() && v.request.IsSafe() {
		return errEmptied
	}
	return err
}

// restartIfEmptied is called when the service has failed a request. It asks for a restart if the service keeps a deleted database of the
// key open. Many services create their tables only when they open a connection, so the key would fail for as long as the process runs.
func (v *visit) restartIfEmptied() bool {
	databases, knows := v.Visit.(interface{ FoundEmptied() bool })
	if !knows || v.restarter.config.Service == nil || v.request.HTTP.Context().Err() != nil || !databases.FoundEmptied() {
		return false
	}
	v.process.emptied.Store(string(v.request.Key), true)
	v.process.wantEnd()
	return true
}

// Undone implements gate.Visit. A restart also replaces the service's state of the key, so it ends sockets and event streams.
func (v *visit) Undone() <-chan struct{} {
	if v.left == nil {
		v.left = make(chan struct{})
	}
	either, undone, left := make(chan struct{}), v.Visit.Undone(), v.left
	go func() {
		select {
		case <-undone:
		case <-v.process.ending:
		case <-left:
			return
		}
		close(either)
	}()
	return either
}

// Leave implements gate.Visit.
func (v *visit) Leave(outcome gate.Outcome) {
	if outcome == gate.Failed && v.status == 0 { // the service has broken off
		v.restartIfEmptied()
	}
	v.Visit.Leave(outcome)
	if v.left != nil {
		close(v.left)
	}
	if v.status == http.StatusSwitchingProtocols {
		time.AfterFunc(v.restarter.config.Grace, v.process.leave)
		return
	}
	v.process.leave()
}

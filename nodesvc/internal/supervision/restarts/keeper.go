package restarts

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
)

// waitMax is for how long a proxy sends a request again that waits for a restart.
const waitMax = 3 * time.Minute

// Errors for requests that a restart has ended.
var (
	errNotSent = gate.Unsent{Problem: api.NewProblem(api.CodeServiceUnhealthy, "the service is being restarted; nothing was sent")}
	errCutOff  = gate.Repeatable{Problem: api.NewProblem(api.CodeOwnerFailed, "the service was restarted before it responded")}
	errEmptied = gate.Repeatable{Problem: api.NewProblem(api.CodeServiceUnhealthy, "the service had a deleted database of the key open, and is restarted")}
	errGone    = api.NewProblem(api.CodeServiceUnhealthy, "the request ended while it waited for a restart of the service; nothing was sent")
)

// Options implements gate.Keeper.
func (r *Restarter) Options() gate.Options { return r.config.Keeper.Options() }

// Begin implements gate.Keeper. It waits until there is a process that may get the request. The slot is not held meanwhile, so it can
// move.
func (r *Restarter) Begin(request *gate.Request) (gate.Visit, error) {
	v := &visit{restarter: r, request: request}
	v.isBusy.Store(!v.isRepeatable())
	if err := v.awaitProcess(); err != nil {
		return nil, err
	}
	inner, err := r.config.Keeper.Begin(request)
	if err != nil {
		v.isBusy.Store(false)
		v.process.leave(v)
		return nil, err
	}
	v.Visit = inner
	return v, nil
}

// visit is a visit of the databases that a restart waits for.
type visit struct {
	gate.Visit
	restarter *Restarter
	process   *process
	request   *gate.Request
	isBusy    atomic.Bool // a restart would fail the request: it cannot be sent again, and is no socket or event stream

	status int           // of the response; 0: there is none yet
	left   chan struct{} // closed by Leave; nil unless Undone was called
}

func (v *visit) isRepeatable() bool { return v.request.IsSafe() && v.request.HTTP.ContentLength == 0 }

// awaitProcess returns when a process has admitted the request.
func (v *visit) awaitProcess() error {
	later := v.tryProcess()
	if later == nil {
		return nil
	}
	r := v.restarter
	patience, cancel := r.config.Slots.Patience(v.request)
	defer cancel()
	for ; later != nil; later = v.tryProcess() {
		select {
		case <-later:
		case <-patience.Done():
			if v.request.HTTP.Context().Err() != nil {
				return errGone
			}
			return guard.Starting{Within: waitMax}
		case <-r.done:
			if !chans.IsClosed(later) {
				return r.config.Slots.AwaitMove(v.request)
			}
		}
	}
	return nil
}

// tryProcess has the current process admit the request, and returns nil. Otherwise it returns a channel that says when to try again.
func (v *visit) tryProcess() (later <-chan struct{}) {
	v.process = v.restarter.current.Load()
	if _, hasFailed := v.process.emptied.Load(string(v.request.Key)); hasFailed || v.isOutdated() {
		v.process.wantEnd()
		return v.process.replaced
	}
	return v.process.admit(v)
}

func (v *visit) isOutdated() bool {
	return v.restarter.config.Caches && v.restarter.config.Files.IsOutdated(v.request.Key)
}

// Enter implements gate.Visit. The request begins again if its key turns out to be outdated, or its process has gone since Begin.
func (v *visit) Enter(held context.Context) error {
	if err := v.Visit.Enter(held); err != nil {
		return err
	}
	if v.isOutdated() || chans.IsClosed(v.process.stopped) {
		return errNotSent
	}
	return nil
}

// Head implements gate.Visit.
func (v *visit) Head(status int, header http.Header) int {
	v.status = status
	v.isBusy.Store(status != http.StatusSwitchingProtocols && !gate.IsEventStream(header))
	return v.Visit.Head(status, header)
}

// Settle implements gate.Visit. A long poll that ends with its process is sent to the next one.
func (v *visit) Settle(own []byte) error {
	err := v.Visit.Settle(own)
	if err == nil && v.status == 0 && chans.IsClosed(v.process.stopped) && v.isRepeatable() {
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
	v.isBusy.Store(false)
	if v.left != nil {
		close(v.left)
	}
	if v.status == http.StatusSwitchingProtocols {
		time.AfterFunc(v.restarter.config.Grace, func() { v.process.leave(v) })
		return
	}
	v.process.leave(v)
}

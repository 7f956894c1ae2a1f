package perkey

import (
	"net/http"
	"sync/atomic"

	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
)

// purposes counts what is in a program, to decide whether its writes may borrow from the reserve of a full disk.
type purposes struct {
	storing atomic.Int64 // requests that are meant to store something
	sockets atomic.Int64 // their messages may store something, or they may be idle for days
	reading atomic.Int64 // requests that read or delete, until their responses begin
}

// count adds to the number of a request's kind when it enters, and subtracts when it leaves.
func (p *purposes) count(r *http.Request, delta int64) {
	switch {
	case limits.MayStore(r):
		p.storing.Add(delta)
	case !limits.ReadsOrDeletes(r):
		p.sockets.Add(delta)
	}
}

// countUnanswered is count for the time until the response begins.
func (p *purposes) countUnanswered(r *http.Request, delta int64) {
	if limits.ReadsOrDeletes(r) {
		p.reading.Add(delta)
	}
}

// mayBorrow is also true without any request, because reads wait for what a program writes by itself, as at its start.
func (p *purposes) mayBorrow() bool {
	isOnlyForSockets := p.sockets.Load() > 0 && p.reading.Load() == 0
	return p.storing.Load() == 0 && !isOnlyForSockets
}

// Package strays notices a service that needs the setting sessions: its servers issue ids in the header of a key rule, and only the node
// that has issued an id knows it.
//
// It remembers some issued ids, and counts what becomes of the first request for each. It changes no request, and keeps only hashes.
package strays

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
)

const (
	// Limit (proxies): the issued ids of a service that a proxy remembers for the doctor.
	idsMax = 1024
	// countsLife is how long the counts last after their last change.
	countsLife = 10 * time.Minute
	// countsMax is the number of requests at which the counts are halved, so that old ones fade.
	countsMax = 256
)

// Watch follows the ids of one service. The zero value is ready to use.
type Watch struct {
	issued atomic.Pointer[[idsMax]atomic.Pointer[issue]] // by hash; nil until an id is issued

	mu         sync.Mutex
	header     string
	home, away outcomes // at the node that has issued the id, and at another
	changed    time.Time
}

type issue struct {
	hash   uint64
	node   api.NodeID
	header string
}

type outcomes struct{ requests, refused int }

// Issue records that a node has issued an id with a hash, in a header.
func (w *Watch) Issue(hash uint64, node api.NodeID, header string) {
	if w.issued.Load() == nil {
		w.issued.CompareAndSwap(nil, new([idsMax]atomic.Pointer[issue]))
	}
	w.issued.Load()[hash%idsMax].Store(&issue{hash: hash, node: node, header: header})
}

// HasIssued reports whether Count may be called.
func (w *Watch) HasIssued() bool { return w.issued.Load() != nil }

// Count records a node's response to a request whose key has a hash.
func (w *Watch) Count(hash uint64, node api.NodeID, status int, now time.Time) {
	place := &w.issued.Load()[hash%idsMax]
	id := place.Load()
	if id == nil || id.hash != hash || !place.CompareAndSwap(id, nil) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if id.header != w.header || now.Sub(w.changed) > countsLife {
		w.home, w.away = outcomes{}, outcomes{}
	}
	w.header, w.changed = id.header, now
	if id.node == node {
		w.home.add(status)
	} else {
		w.away.add(status)
	}
}

func (o *outcomes) add(status int) {
	if o.requests == countsMax {
		o.requests, o.refused = o.requests/2, o.refused/2
	}
	o.requests++
	if status == 400 || status == 404 {
		o.refused++
	}
}

// Report returns the counts at other nodes. It returns nil unless the issuing nodes accept most of their own ids, because refusals
// otherwise have another cause.
func (w *Watch) Report(now time.Time) *api.StraySessions {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.away.requests == 0 || 2*w.home.refused >= w.home.requests || now.Sub(w.changed) > countsLife {
		return nil
	}
	return &api.StraySessions{Header: w.header, Requests: w.away.requests, Refused: w.away.refused}
}

package nodehealth

import (
	"sync"
	"time"

	"github.com/stead-io/stead/api"
)

// nodeFaultInterval is the time between log entries about the same fault of the same node.
const nodeFaultInterval = time.Minute

// nodeFaults keeps when a fault of a node was last logged.
type nodeFaults struct {
	mu     sync.Mutex
	logged map[nodeFault]time.Time
}

type nodeFault struct {
	node  api.NodeID
	fault string
}

// shouldLog reports whether to log a fault now.
func (r *nodeFaults) shouldLog(fault nodeFault, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if last, logged := r.logged[fault]; logged && now.Sub(last) < nodeFaultInterval {
		return false
	}
	for other, last := range r.logged {
		if now.Sub(last) >= nodeFaultInterval {
			delete(r.logged, other)
		}
	}
	if r.logged == nil {
		r.logged = make(map[nodeFault]time.Time)
	}
	r.logged[fault] = now
	return true
}

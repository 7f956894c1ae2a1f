package replication

import (
	"sync"

	"github.com/stead-io/stead/api"
)

// stoppingPeers are the processes that hand their slots over because they stop. The store that takes a slot over must not hand
// it back, although the other is wanted first and looks healthy: the slot would move back and forth until the process has ended. A
// process is identified by the nonce of its connections. The node's next process has another.
type stoppingPeers struct {
	mu     sync.RWMutex
	nonces map[api.NodeID]string
}

func newStoppingPeers() *stoppingPeers { return &stoppingPeers{nonces: make(map[api.NodeID]string)} }

func (p *stoppingPeers) add(node api.NodeID, nonce string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.nonces[node] = nonce
}

func (p *stoppingPeers) contains(node api.NodeID, nonce string) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	stopping, ok := p.nonces[node]
	return ok && stopping == nonce
}

package replication

import (
	"sync"
	"time"

	"github.com/stead-io/stead/api"
)

// delayedAcks delays acknowledgements of chunks while copies arrive faster than Config.CopyIn allows. A sender has few
// chunks in flight, so the list is short.
type delayedAcks struct {
	peers    *peers
	notifier *notifier

	mu   sync.Mutex
	acks []delayedAck
}

type delayedAck struct {
	due time.Time
	to  api.NodeID
	ChunkAck
}

// add sends an acknowledgement after a delay.
func (d *delayedAcks) add(delay time.Duration, to api.NodeID, ack ChunkAck) {
	if delay <= 0 {
		d.peers.send(to, ack)
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.acks = append(d.acks, delayedAck{time.Now().Add(delay), to, ack})
	d.notifier.soon()
}

// send sends those that are due.
func (d *delayedAcks) send(now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for len(d.acks) > 0 && !d.acks[0].due.After(now) {
		d.peers.send(d.acks[0].to, d.acks[0].ChunkAck)
		d.acks = d.acks[1:]
	}
	if len(d.acks) > 0 {
		d.notifier.soon()
	}
}

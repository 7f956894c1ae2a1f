package liveness

import (
	"time"

	"github.com/stead-io/stead/api"
)

// A beat can arrive long after its process has ended: a kernel repeats it after a network cut, or a paused member forwards it. Its time
// proves nothing, because clocks differ. So a process that is down gets a number in the response, and is back with a beat that repeats it.

// challenge is a number that a process has yet to repeat.
type challenge struct {
	number uint64 // 0: there is none
	issued time.Time
}

// isMetBy reports whether a beat repeats the number in time. Otherwise there is a valid number afterwards. A sender that knows no
// challenges is believed: it could never return.
func (c *challenge) isMetBy(repeated *uint64, validFor time.Duration, now time.Time) bool {
	if repeated == nil {
		return true
	}
	if c.number == 0 || now.Sub(c.issued) >= validFor {
		*c = challenge{number: uint64(now.UnixMicro()), issued: now} // no earlier leader has used it
		return false
	}
	return *repeated == c.number
}

// Believes reports whether a healthy beat shows that a node's process runs. If not, the response must have the node's Challenge.
func (t *Tracker) Believes(node Node, repeated *uint64, now time.Time) bool {
	known := t.record(node.ID)
	hasBeaten := !known.lastBeat.Equal(t.since) && now.Sub(known.lastBeat) < node.TTL/2
	isRunning := hasBeaten && !known.stopped && !t.Refuses(node.ID) // it may be down for another reason, such as a cut
	return node.Status != api.NodeDown || isRunning || known.challenge.isMetBy(repeated, node.TTL, now)
}

// Challenge returns the number that a node has to repeat, or 0.
func (t *Tracker) Challenge(id api.NodeID) uint64 {
	known, ok := t.nodes[id]
	if !ok {
		return 0
	}
	return known.challenge.number
}

// Believes reports whether a beat shows that a proxy's process runs, or stops. If not, the response must have the proxy's Challenge.
func (f *Fleet) Believes(id api.ProxyID, beat api.ProxyBeat, now time.Time) bool {
	record, known := f.proxies[id]
	if !known || record.status(now) != api.ProxyDown || beat.Leaving {
		return true
	}
	return record.challenge.isMetBy(beat.Challenge, api.TTLDefault, now)
}

// Challenge returns the number that a proxy has to repeat, or 0.
func (f *Fleet) Challenge(id api.ProxyID) uint64 {
	record, known := f.proxies[id]
	if !known {
		return 0
	}
	return record.challenge.number
}

package cuts

import (
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// A primary that is cut off takes its followers for silent, and proposes to drop them before the verdict is due. Then no replica could
// take over. So the leader delays such a proposal while the follower sends beats.
const (
	// dropDelay is how long the witnesses have to accuse the primary.
	dropDelay = 1500 * time.Millisecond
	// dropDelayMax is how long a proposal waits for the verdict on an accused primary. Links that come and go may never lead to one.
	dropDelayMax = dropDelay + BrokenAfter + time.Second
	// followerBeatMax is how old the last beat of a follower may be. A crashed or frozen one is dropped without a delay.
	followerBeatMax = 2 * api.NodeBeatInterval
	// dropForgottenAfter is how long the proposals for further slots share the delay of the first one.
	dropForgottenAfter = 3 * time.Second
)

// pair is a primary and a follower that it wants to drop.
type pair struct{ primary, follower api.NodeID }

// drop has the times of a pair's proposals.
type drop struct{ first, last time.Time }

// DelaysDrop records that a primary wants to drop a silent follower, and reports whether that has to wait. The primary asks again until
// it need not.
func (w *Watch) DelaysDrop(primary, follower api.NodeID, now time.Time) bool {
	proposer, dropped := w.nodes[primary], w.nodes[follower]
	if proposer == nil || dropped == nil || proposer.IsCutOff || dropped.IsCutOff || now.Sub(dropped.lastBeat) > followerBeatMax {
		return false
	}
	asked, isKnown := w.drops[pair{primary, follower}]
	if !isKnown {
		asked.first = now
	}
	asked.last = now
	w.drops[pair{primary, follower}] = asked

	if w.accused[primary] != "" {
		return now.Sub(asked.first) < dropDelayMax
	}
	// The witnesses have had their time if the link is known to be broken.
	isBroken := slices.Contains(w.broken.peers[primary], follower) || slices.Contains(w.broken.peers[follower], primary)
	return !isBroken && now.Sub(asked.first) < dropDelay
}

package replication

import (
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
)

const (
	// sizeFresh is how long the size of a slot is used before it is asked for again.
	sizeFresh = 30 * time.Second
	// sizesMax is how many slots are asked for their size in one report. The others count as much as these on average.
	sizesMax = 128
)

// slotSizes are the sizes of slots that are to be copied, as far as they are known.
type slotSizes struct {
	mu    sync.Mutex
	slots map[*slot]slotSize
}

type slotSize struct {
	bytes uint64
	at    time.Time
}

// copyLeft is a slot that other nodes are to get.
type copyLeft struct {
	slot     *slot
	replicas uint64
	sent     uint64 // bytes, by the copies in progress
}

// Moves returns what the node's beats report about slots that are not held as they are wanted.
func (e *Engine) Moves() api.Moves {
	moves := api.Moves{BytesDone: e.count.bytesOut.Load() + e.count.caughtUp.Load()}
	now := time.Now()
	var copies []copyLeft
	e.slots.readActive(func(s *slot) {
		if left := s.addMoves(&moves, now); left.replicas > 0 {
			copies = append(copies, left)
		}
	})
	moves.BytesLeft = e.sizes.left(copies, now)
	return moves
}

// left returns about how many bytes are to be copied.
func (z *slotSizes) left(copies []copyLeft, now time.Time) (bytes uint64) {
	z.mu.Lock()
	defer z.mu.Unlock()
	known, asked := make(map[*slot]slotSize, len(copies)), 0
	var total, counted, unknown uint64
	for _, c := range copies {
		size, found := z.slots[c.slot]
		if (!found || now.Sub(size.at) >= sizeFresh) && asked < sizesMax {
			size, found = slotSize{c.slot.size(), now}, true
			asked++
		}
		if !found {
			unknown += c.replicas
			continue
		}
		known[c.slot] = size
		all := size.bytes * c.replicas
		total, counted = total+all, counted+c.replicas
		bytes += all - min(all, c.sent)
	}
	z.slots = known
	if counted > 0 {
		bytes += total / counted * unknown
	}
	return bytes
}

// size returns about how many bytes a new replica is sent: the state, or all records if the log still has them.
func (s *slot) size() uint64 {
	return max(s.engine.states.size(s.number), uint64(s.engine.options.Log.Size(s.number)))
}

// addMoves counts the slot if it is not held as it is wanted, and returns what is left to copy of it.
func (s *slot) addMoves(moves *api.Moves, now time.Time) (left copyLeft) {
	p := s.primary
	if p == nil || !p.open || s.isAsWanted() {
		return left
	}
	left.slot = s
	for _, node := range s.want {
		if !slices.ContainsFunc(s.config.ISR, func(replica api.Replica) bool { return replica.Node == node }) {
			left.replicas++
		}
	}
	running := p.handover != nil || len(p.pending) > 0
	for replica, r := range p.replicas {
		if r.copy != nil {
			running = true
			left.sent += r.copy.sent.Load()
		}
		why := p.blockedReason(r, now)
		if why == "" && r.noRoom {
			why = diskNearlyFull
		} else if why == "" && r.preparing {
			why = stillPreparing
		}
		if why != "" && len(moves.Blocked) < api.MovesBlockedMax {
			moves.Blocked = append(moves.Blocked, api.MoveBlocked{Slot: s.number, To: replica.Node, Reason: why})
		}
	}
	if running {
		moves.Running++
	} else {
		moves.Waiting++
		p.addUse(moves, now)
	}
	return left
}

// isAsWanted reports whether the wanted nodes hold the slot, and the first of them is primary. It is also true if the control
// plane has not said which are wanted.
func (s *slot) isAsWanted() bool {
	if len(s.want) == 0 {
		return true
	}
	if len(s.want) != len(s.config.ISR) || s.want[0] != s.config.Primary.Node {
		return false
	}
	for _, replica := range s.config.ISR {
		if !s.isWanted(replica.Node) {
			return false
		}
	}
	return true
}

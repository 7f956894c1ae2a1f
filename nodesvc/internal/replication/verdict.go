package replication

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// standing is what a comparison has shown about a replica. The values are on the wire: never renumber them.
type standing uint8

const (
	agreed   standing = 0 // all replicas that the slot should have are the same
	disputed standing = 1 // replicas differ, and this one stays as it is
	unsound  standing = 2 // replicas differ, and a copy of a sound one is to replace this one
)

// slotCheck has a slot's comparison in progress, and what earlier ones have shown. The slot's lock guards it, except for capture.
type slotCheck struct {
	capture      atomic.Pointer[capture] // nil: no state is requested
	running      *comparison             // of this store as primary; nil: none
	cancelAnswer context.CancelFunc      // of this store as follower; nil: it was never asked

	differs bool // the last comparison has shown a difference
	// isUnsound: this store gives no copy of its state, hands the slot over if it is primary, and as a follower asks for a copy.
	isUnsound  bool
	agreedBase seq // the log's Base when all replicas last agreed
}

// judge returns what the digests of the replicas in sync show. wanted is how many replicas the slot should have. There are no standings
// if the digests prove nothing.
func judge(answers map[api.Replica]Compared, keep api.NodeID, wanted int) (result api.SlotCheck, standings map[api.Replica]standing) {
	sound, isKnown := soundDigest(answers, keep)
	isSame := true
	for replica, answer := range answers {
		digest := api.ReplicaDigest{Node: replica.Node, Digest: hex.EncodeToString(answer.Digest[:]), Replaced: isKnown && answer.Digest != sound}
		result.Replicas = append(result.Replicas, digest)
		isSame = isSame && digest.Digest == result.Replicas[0].Digest
	}
	slices.SortFunc(result.Replicas, func(a, b api.ReplicaDigest) int { return cmp.Compare(a.Node, b.Node) })
	all := disputed
	switch {
	case isSame && len(answers) < wanted:
		result.Outcome, result.Detail = api.CheckIncomplete, fmt.Sprintf("only %d of %d replicas are in sync", len(answers), wanted)
		if all = agreed; keep == "" {
			return result, nil
		}
	case isSame:
		result.Outcome, all = api.CheckSame, agreed
	case isKnown:
		result.Outcome = api.CheckRepairing
	default:
		result.Outcome = api.CheckDiffers
	}
	standings = make(map[api.Replica]standing)
	for replica, answer := range answers {
		if standings[replica] = all; isKnown && answer.Digest != sound {
			standings[replica] = unsound
		}
	}
	return result, standings
}

// soundDigest returns the digest of the replica to keep. If none is named, it is the digest that two witnesses have, and more than half
// of the replicas. A copy is no witness: it has the faults of its original.
func soundDigest(answers map[api.Replica]Compared, keep api.NodeID) (digest [32]byte, isKnown bool) {
	for replica, candidate := range answers {
		same, witnesses := 0, 0
		for _, other := range answers {
			if other.Digest == candidate.Digest {
				if same++; other.Witness {
					witnesses++
				}
			}
		}
		if replica.Node == keep || keep == "" && witnesses >= 2 && 2*same > len(answers) {
			return candidate.Digest, true
		}
	}
	return digest, false
}

// isWitness reports whether this store has built its state from records, since the beginning or since all replicas last agreed.
func (s *slot) isWitness() bool { return s.log.meta.Base == s.check.agreedBase }

// announce tells a replica its standing. An unsound follower answers the next Start with the need for a copy, and so leaves the in-sync set.
func (c *comparison) announce(replica api.Replica, is standing) {
	p := c.primary
	if p.slot.isSelf(replica) {
		p.slot.acceptStanding(is)
		return
	}
	p.engine.peers.send(replica.Node, Verdict{SlotEpoch: p.slotEpoch(), Standing: is})
	if is == unsound {
		p.sendStart(p.replicas.get(replica))
	}
}

// acceptStanding records the standing of this store.
func (s *slot) acceptStanding(is standing) {
	s.check.differs, s.check.isUnsound = is != agreed, is == unsound
	if is == agreed {
		s.check.agreedBase = s.log.meta.Base
	}
	s.engine.reconciles.add(s)
}

// forgetStanding forgets what is known about a state that was deleted, or replaced by a copy.
func (s *slot) forgetStanding() { s.check.isUnsound, s.check.agreedBase = false, 0 }

// Findings are the results of comparisons that a node keeps for its next start.
type Findings struct {
	// Differing lists the slots whose replicas differed when they were last compared, in ascending order.
	Differing []api.Slot `json:"differing,omitempty"`
	// Agreed has the copies that all replicas have agreed with: for each slot, the last record in the copy.
	Agreed map[api.Slot]ownership.Seq `json:"agreed,omitempty"`
}

// Differing returns the slots of this store whose replicas differed when they were last compared, in ascending order.
func (e *Engine) Differing() (slots []api.Slot) {
	e.slots.readActive(func(s *slot) {
		if s.check.differs && (s.log.meta.HasState || s.isWanted(e.options.Self.Node)) {
			slots = append(slots, s.number)
		}
	})
	return slots
}

// Findings returns what comparisons have shown about the slots that this store holds.
func (e *Engine) Findings() (found Findings) {
	found = Findings{Differing: e.Differing(), Agreed: make(map[api.Slot]ownership.Seq)}
	e.slots.readEach(func(s *slot) {
		if s.check.agreedBase > 0 {
			found.Agreed[s.number] = s.check.agreedBase
		}
	})
	return found
}

// Remember restores the findings of an earlier process.
func (e *Engine) Remember(found Findings) {
	e.slots.lockEach(func(s *slot) {
		_, s.check.differs = slices.BinarySearch(found.Differing, s.number)
		s.check.agreedBase = found.Agreed[s.number]
	})
}

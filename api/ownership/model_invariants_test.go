package ownership_test

import "fmt"

// These are the promises to clients. The other invariants ensure them; their numbers are those in the package documentation.
const (
	lostWrite    = "an acknowledged write is lost"
	staleRead    = "a confirmed read is stale"
	twoPrimaries = "two primaries could both complete a request"
)

// broken returns the promise that a state breaks, or "".
func (m *model) broken(s *state) string {
	for index := range m.slots {
		if at := &s.slots[index]; !at.lost {
			if what := m.brokenSlot(s, at); what != "" {
				return what
			}
		}
	}
	return ""
}

func (m *model) brokenSlot(s *state, at *slot) string {
	if m.isCompared(at) && !m.damage && at.seen&^at.compared() != 0 {
		return lostWrite
	}
	for _, x := range at.history[at.epoch].isr.members() {
		if m.memory && s.silent(x) {
			continue // the store was lost with its process, and leaves the set when the next process registers
		}
		if m.damage && (m.isCompared(at) || s.nodes[x.node()].damaged.isSet) {
			continue // it serves nothing
		}
		r := &at.replicas[x.node()]
		if m.isCompared(at) || s.nodes[x.node()].older {
			if at.seen&^at.surviving() != 0 {
				return lostWrite
			}
			continue
		}
		if at.seen&^r.values(r.last) != 0 {
			return lostWrite
		}
	}
	completing := 0
	for node := range m.nodes {
		if m.completes(s, at, node) {
			completing++
		}
	}
	if completing > 1 {
		return twoPrimaries
	}
	return ""
}

// completes reports whether a node could complete a request if no message were lost.
func (m *model) completes(s *state, at *slot, node int) bool {
	r := &at.replicas[node]
	if !s.nodes[node].up || !r.serves() {
		return false
	}
	for _, x := range m.need(at, r, true) {
		if s.silent(x) || at.replicas[x.node()].adopted != r.adopted {
			return false
		}
	}
	return true
}

// brokenStep returns the invariant that a step breaks, or "".
func (m *model) brokenStep(before, after *state, taken step) string {
	for node := range m.nodes {
		if n := &after.nodes[node]; n.registered && n.boot != n.knownBoot {
			return "a process has the session of an earlier one that has ended"
		}
	}
	for index := range m.slots {
		was, is := &before.slots[index], &after.slots[index]
		for epoch := uint8(1); epoch <= was.epoch; epoch++ {
			if was.history[epoch] != is.history[epoch] {
				return "1: a configuration changed within its epoch"
			}
		}
		for node := range m.nodes {
			if what := m.brokenReplica(before, after, index, node); what != "" {
				return what
			}
		}
	}
	return ""
}

func (m *model) brokenReplica(before, after *state, index, node int) string {
	was, is := &before.slots[index].replicas[node], &after.slots[index].replicas[node]
	if before.member(node) != after.member(node) || m.memory && !after.nodes[node].up || before.snapshot.restored != after.snapshot.restored {
		return ""
	}
	if is.adopted < was.adopted || is.acked < was.acked {
		return "4: a store returned to a lower epoch"
	}
	if is.adopted != was.adopted || !is.leads() || !was.leads() {
		return ""
	}
	for _, x := range was.pending.members() {
		if !is.pending.has(x) {
			return "5: pending shrank within an epoch"
		}
	}
	return ""
}

// brokenOpening returns the invariant that a primary breaks when it opens, or "".
func brokenOpening(s *state, index, node int) string {
	at := &s.slots[index]
	r := &at.replicas[node]
	if r.applied < r.last {
		return "8: a primary serves before it has applied its log"
	}
	for _, x := range at.config(r.adopted).Others() {
		if s.silent(x) || s.nodes[x.node()].older || s.snapshot.restored && r.adopted < at.epoch { // an older disk has taken its ack back
			continue
		}
		seq, known := at.sent[x.node()][r.adopted].of(x)
		if !known || uint8(seq) < r.last {
			return "8: a primary serves before all replicas in sync have acknowledged its log"
		}
	}
	return ""
}

// brokenService returns the invariant that a primary breaks when it completes a request, or "".
func brokenService(s *state, index, node int) string {
	at := &s.slots[index]
	if at.sealEpoch == at.replicas[node].adopted && at.history[at.sealEpoch].primary == s.member(node) {
		return "7: a sealed primary serves"
	}
	return ""
}

// brokenDecision returns the invariant that is broken when the control plane accepts a proposal, or "".
func (m *model) brokenDecision(s *state, at *slot, p proposal, next membership) string {
	surplus := p >= drop && p < abort || p >= transferSole
	if surplus && len(next.ISR) < m.replicas(at) {
		return "11: a replica left the in-sync set although too few remain"
	}
	if p >= shrink {
		return ""
	}
	joined := member(p)
	primary := at.history[at.epoch].primary
	r := &at.replicas[primary.node()]
	if s.silent(joined) || s.nodes[joined.node()].older || s.silent(primary) || r.adopted != at.epoch || !r.leads() {
		return ""
	}
	seq, known := at.sent[joined.node()][at.epoch].of(joined)
	if !r.pending.has(joined) || !known || uint8(seq) < r.commit {
		return fmt.Sprintf("6: n%d is in sync but lacks a committed record", joined.node())
	}
	return ""
}

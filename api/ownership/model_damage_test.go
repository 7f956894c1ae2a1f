package ownership_test

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// In the model of damage, a node that is down loses its log, and only remembers how far it had applied it. Unlike with an older disk, no
// write may be lost then, even if only that node had it: the slot waits for an operator instead.

var damagedFiles = bounds{name: "two copies, damaged files", nodes: 2, slots: 1, epochs: 6, writes: 1, crashes: 1, suspicions: 1, olderDisk: true,
	damage: true, isr: twoNodes(), guided: true, wants: [][]int{{0, 1}}, statesMin: 70_000}

// damageSteps emits the steps that damage a node's files, and those by which it gets the slot back.
func (m *model) damageSteps(s *state, node int, to emit) {
	n, at := &s.nodes[node], &s.slots[0]
	switch {
	case !s.snapshot.restored && !n.up:
		next, r := *s, &at.replicas[node]
		had := ownership.EndOf(r.log(), ownership.Seq(r.applied))
		next.snapshot.restored, next.slots[0].replicas[node] = true, replica{}
		next.nodes[node].damaged = damagedLog{isSet: m.mutant != trustsDamaged, seq: r.applied, epoch: uint8(had.Epoch)}
		to(&next, step{action: isDamaged, node: node}, "")
	case !n.damaged.isSet || !n.registered || m.isCompared(at):
	case at.history[at.epoch].isr.has(s.member(node)) || !n.damaged.isKnown && m.mutant != joinsByLostAcks:
		for preferred := range m.nodes {
			next := *s
			next.nodes[node].damaged.isKnown = true
			if broken, ok := m.registerOlder(&next, node, preferred); ok {
				to(&next, step{action: reportsDamage, node: node}, broken)
			}
		}
	default:
		m.copyToDamaged(s, node, to)
	}
}

// copyToDamaged replaces the state of a damaged replica by what the primary has applied.
func (m *model) copyToDamaged(s *state, node int, to emit) {
	next := *s
	at := &next.slots[0]
	from := at.replicas[at.history[at.epoch].primary.node()]
	if from.adopted != at.epoch || !from.serves() {
		return
	}
	r := &at.replicas[node]
	r.adopt(at.epoch)
	copy(r.records[:], from.records[:from.applied])
	r.starts, r.last, r.commit, r.applied = from.starts, from.applied, from.applied, from.applied
	next.nodes[node].damaged = damagedLog{}
	to(&next, step{action: getsCopy, node: node}, "")
}

// damagedLog is what a node knows of a log that it has lost.
type damagedLog struct {
	isSet, isKnown bool // to the node, and to the control plane
	seq, epoch     uint8
}

// mayWin reports whether a comparison may choose the log of a node.
func (m *model) mayWin(s *state, candidate int, end api.LogEnd) bool {
	return !s.nodes[candidate].damaged.isSet && !slices.ContainsFunc(s.nodes[:], func(other node) bool {
		had := api.LogEnd{Seq: uint64(other.damaged.seq), Epoch: api.Epoch(other.damaged.epoch)}
		return other.damaged.isSet && m.mutant != takesShorterLog && !ownership.Replaces(end, had, 0)
	})
}

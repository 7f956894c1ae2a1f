package ownership_test

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// The model of older disks has one slot, which every node should have. A snapshot is taken of one node's disk at any moment, and
// restored while that node is down.

// truncatesApplied breaks invariant 13.
const truncatesApplied = "an applied record is truncated"

// storeCompared stands for api.StoreCompared. Nodes with disks have only store 0.
const storeCompared = storeMax - 1

// A snapshot is a copy of a node's disk.
type snapshot struct {
	of       member // 0: none was taken
	disk     replica
	restored bool
}

// Bounds with a disk that is restored. They are guided, because the traces are too long for a free search within go test.
var (
	olderDisk = bounds{name: "two copies, an older disk", nodes: 2, slots: 1, epochs: 5, writes: 1, crashes: 1, suspicions: 1, olderDisk: true,
		isr: twoNodes(), guided: true, wants: [][]int{{0, 1}}, statesMin: 200_000, statesLimit: 200_000}
	unnoticedDisk = bounds{name: "two copies, an older disk that is not noticed", nodes: 2, slots: 1, epochs: 5, writes: 1, crashes: 1, suspicions: 1, olderDisk: true,
		unnoticed: true, isr: twoNodes(), guided: true, wants: [][]int{{0, 1}}, statesMin: 200_000, statesLimit: 200_000}
)

// diskSteps emits the steps that take a snapshot of a node's disk, or restore it.
func (m *model) diskSteps(s *state, node int, to emit) {
	next := *s
	at := &next.slots[0]
	switch {
	case !m.olderDisk || s.snapshot.restored:
	case s.snapshot.of == 0:
		next.snapshot = snapshot{of: s.member(node), disk: at.replicas[node]}
		next.snapshot.disk.forget()
		to(&next, step{action: isCopied, node: node}, "")
	case s.snapshot.of == s.member(node) && !s.nodes[node].up && at.replicas[node] != s.snapshot.disk:
		at.replicas[node], next.snapshot = s.snapshot.disk, snapshot{restored: true}
		next.nodes[node].older = true
		at.seen &= at.surviving() // no protocol can keep what only that disk had
		to(&next, step{action: isRolledBack, node: node}, "")
	}
}

// surviving returns the values that are in any log, as bits.
func (s *slot) surviving() (bits uint8) {
	for i := range s.replicas {
		bits |= s.replicas[i].values(s.replicas[i].last)
	}
	return bits
}

// registerOlder is what the control plane does when a process registers with an older disk, after restartSlots.
func (m *model) registerOlder(s *state, node, preferred int) (broken string, ok bool) {
	at := &s.slots[0]
	s.nodes[node].older = false
	if m.unnoticed || m.mutant == trustsOlderDisk {
		return "", true
	}
	next, outcome := ownership.WithoutOlder(at.config(at.epoch), s.member(node), s.up, prefer(preferred))
	switch {
	case outcome == ownership.Lost && m.mutant == trustsSoleDisk,
		!at.config(at.epoch).InSync(s.member(node)) && m.mutant == joinsByLostAcks:
		return "", true
	case outcome == ownership.Lost:
		return "", m.beginComparison(at)
	default:
		return m.make(at, next)
	}
}

// beginComparison gives a slot a configuration in which no store is in sync.
func (m *model) beginComparison(at *slot) (ok bool) {
	next := ownership.Config[member]{Epoch: api.Epoch(at.epoch + 1), Primary: memberOf(0, storeCompared)}
	for node := range m.nodes {
		next.ISR = append(next.ISR, memberOf(node, storeCompared))
	}
	_, ok = m.make(at, next)
	return ok
}

func (m *model) isCompared(at *slot) bool {
	return m.olderDisk && at.history[at.epoch].primary.store() == storeCompared
}

// endComparison makes the node with the best log the only replica, once all have reported.
func (m *model) endComparison(s *state, to emit) {
	var ends []api.LogEnd
	for node := range m.nodes {
		r := &s.slots[0].replicas[node]
		if !s.nodes[node].registered || r.adopted != s.slots[0].epoch {
			return
		}
		ends = append(ends, ownership.EndOf(r.log(), ownership.Seq(r.last)))
	}
	most := slices.MaxFunc(ends, func(a, b api.LogEnd) int { return ownership.CompareLogs(a, b, 0) })
	for node, end := range ends {
		next := *s
		at := &next.slots[0]
		sole := ownership.Config[member]{Epoch: api.Epoch(at.epoch + 1), Primary: s.member(node), ISR: []member{s.member(node)}}
		if _, ok := m.make(at, sole); ok && ownership.CompareLogs(end, most, 0) == 0 {
			to(&next, step{action: isChosen, node: node}, "")
		}
	}
}

// object lets a replica object to a primary that lacks committed records, and reports whether it does. The model does not go on
// where an operator must choose.
func (m *model) object(s *state, node, other int, common uint8, to emit) bool {
	from, r := &s.slots[0].replicas[node], &s.slots[0].replicas[other]
	kind, objects := ownership.Objection(ownership.Seq(common), ownership.Seq(r.applied), ownership.Seq(from.commit))
	if !objects || !m.unnoticed || m.mutant == neverObjects {
		return false
	}
	next := *s
	if at := &next.slots[0]; kind == ownership.Dispute && from.adopted == at.epoch && m.beginComparison(at) {
		to(&next, step{action: disputes, node: node, other: other}, "")
	}
	return true
}

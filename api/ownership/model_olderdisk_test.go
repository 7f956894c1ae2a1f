package ownership_test

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// The model of older disks has one slot. A snapshot is taken of one node's disk at any moment, and restored while that node is
// down. Or all nodes lose power at once, and several disks lose their writes, while the slot moves or its number of replicas changes.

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

// Bounds with a power cut. A write is committed at the start.
var (
	cutWhileFewer = bounds{name: "a power cut while three copies become two", nodes: 3, slots: 1, epochs: 6, suspicions: 1, olderDisk: true,
		powerCut: true, isr: threeNodes(), guided: true, wants: [][]int{{0, 1, 2}, {1, 2}}, replans: 1, statesMin: 200_000, statesLimit: 200_000}
	cutWhileDrained = bounds{name: "a power cut before a drained node has left", nodes: 3, slots: 1, epochs: 6, suspicions: 1, olderDisk: true,
		powerCut: true, isr: threeNodes(), guided: true, wants: [][]int{{1, 2}}, statesMin: 200_000, statesLimit: 200_000}
	cutWhileMoved = bounds{name: "a power cut while the only copy moves", nodes: 2, slots: 1, epochs: 7, suspicions: 1, olderDisk: true,
		powerCut: true, isr: oneNode(), guided: true, wants: [][]int{{1}}, statesMin: 200_000, statesLimit: 200_000}
)

// diskSteps emits the steps that take a snapshot of a node's disk, or restore it.
func (m *model) diskSteps(s *state, node int, to emit) {
	next := *s
	at := &next.slots[0]
	switch {
	case m.damage:
		m.damageSteps(s, node, to)
	case !m.olderDisk || s.snapshot.restored:
	case m.powerCut:
		if node == 0 {
			m.cutPower(s, to)
		}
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

// commitFirstWrite gives all replicas in sync a committed record, which saves a search the steps of a write.
func (m *model) commitFirstWrite(at *slot) {
	at.writes, at.seen = 1, 1<<1
	primary := at.history[1].primary
	for _, x := range m.isr.members() {
		r := &at.replicas[x.node()]
		r.records[0], r.last, r.commit, r.applied = recordOf(1, 1), 1, 1, 1
		if x != primary {
			at.sent[x.node()][1], at.replicas[primary.node()].ackedBy[x.node()] = ackOf(x, 1), ackOf(x, 1)
		}
	}
}

// cutPower crashes all nodes, and lets each combination of their disks lose all writes.
func (m *model) cutPower(s *state, to emit) {
	var founded slot
	m.found(&founded)
	for older := uint8(1); older < 1<<m.nodes; older++ {
		next := *s
		next.snapshot.restored = true
		at := &next.slots[0]
		for node := range m.nodes {
			n := &next.nodes[node]
			n.up, n.registered, n.since, n.older = false, false, [slotCount]uint8{}, older&(1<<node) != 0
			if n.older {
				at.replicas[node] = founded.replicas[node]
			}
			at.replicas[node].forget()
		}
		if at.seen&^at.surviving() == 0 { // otherwise there is nothing to keep
			to(&next, step{action: losesPower, what: older}, "")
		}
	}
}

// surviving returns the values that are in any log, as bits. The log of a node that was replaced does not count.
func (s *slot) surviving() (bits uint8) {
	for i := range s.replicas {
		if s.replaced&(1<<i) == 0 {
			bits |= s.replicas[i].values(s.replicas[i].last)
		}
	}
	return bits
}

// compared returns the values that are in the logs which a comparison waits for, as bits.
func (s *slot) compared() (bits uint8) {
	for _, x := range s.history[s.epoch].isr.members() {
		r := &s.replicas[x.node()]
		bits |= r.values(r.last)
	}
	return bits
}

// mayLoseState reports whether a node must keep a slot that it does not need, because the primary could return with an older disk. The
// model assumes that the control plane misses a node without power before another one has started again and deleted the slot.
func (m *model) mayLoseState(s *state, r *replica) bool {
	at := &s.slots[0]
	primary := at.history[at.epoch].primary
	return m.powerCut && m.mutant != deletesUnproved && (r.adopted < at.epoch || !s.up(primary) || !s.nodes[primary.node()].registered)
}

// trackFormer updates the former replicas of a slot that gets its next configuration.
func (m *model) trackFormer(at *slot, next membership) {
	was, is := onDisks(at.config(at.epoch).ISR), onDisks(next.ISR)
	at.former = setOf(m.mutant.former(was, at.former.members(), is, m.replicas(at)))
}

// onDisks returns the members with their real stores, also while the logs are compared.
func onDisks(members []member) []member {
	var all set
	for _, x := range members {
		all[x.node()] = memberOf(x.node(), 0)
	}
	return all.members()
}

// noteJoined notes that a replica has joined. If the slot has all of its replicas now, the promises do not depend on other nodes.
func (m *model) noteJoined(at *slot) {
	if !m.olderDisk {
		return
	}
	isr := at.history[at.epoch].isr
	for node := range m.nodes {
		if isr[node] != 0 {
			at.replaced &^= 1 << node
		} else if len(isr.members()) >= m.replicas(at) {
			at.replaced |= 1 << node
		}
	}
	if at.replaced != 0 {
		at.seen &= at.surviving() // the proposal may be decided after a power cut
	}
}

// registerOlder is what the control plane does when a process registers with an older disk, after restartSlots.
func (m *model) registerOlder(s *state, node, preferred int) (broken string, ok bool) {
	at := &s.slots[0]
	s.nodes[node].older = false
	if m.unnoticed || m.mutant == trustsOlderDisk || m.isCompared(at) {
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

// beginComparison gives a slot a configuration in which no store is in sync. It names the nodes that have the slot, had it, or should
// have it.
func (m *model) beginComparison(at *slot) (ok bool) {
	next := ownership.Config[member]{Epoch: api.Epoch(at.epoch + 1)}
	for node := range m.nodes {
		if at.history[at.epoch].isr[node] != 0 || at.former[node] != 0 || m.wanted(at, node) {
			next.ISR = append(next.ISR, memberOf(node, storeCompared))
		}
	}
	next.Primary = next.ISR[0]
	_, ok = m.make(at, next)
	return ok
}

func (m *model) isCompared(at *slot) bool {
	return m.olderDisk && at.history[at.epoch].primary.store() == storeCompared
}

// endComparison makes the node with the best log the only replica, once all have reported.
func (m *model) endComparison(s *state, to emit) {
	var ends []api.LogEnd
	compared := s.slots[0].config(s.slots[0].epoch).ISR
	for _, x := range compared {
		r := &s.slots[0].replicas[x.node()]
		if !s.nodes[x.node()].registered || r.adopted != s.slots[0].epoch && !s.nodes[x.node()].damaged.isSet {
			return
		}
		ends = append(ends, ownership.EndOf(r.log(), ownership.Seq(r.last)))
	}
	most := slices.MaxFunc(ends, func(a, b api.LogEnd) int { return ownership.CompareLogs(a, b, 0) })
	for i, end := range ends {
		next, node := *s, compared[i].node()
		at := &next.slots[0]
		sole := ownership.Config[member]{Epoch: api.Epoch(at.epoch + 1), Primary: s.member(node), ISR: []member{s.member(node)}}
		if _, ok := m.make(at, sole); ok && ownership.CompareLogs(end, most, 0) == 0 && m.mayWin(s, node, end) {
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

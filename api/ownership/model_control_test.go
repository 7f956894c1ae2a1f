package ownership_test

import "github.com/stead-io/stead/api/ownership"

// controlSteps emits the steps of the control plane.
func (m *model) controlSteps(s *state, to emit) {
	for node := range m.nodes {
		m.suspect(s, node, to)
	}
	for index := range m.slots {
		at := &s.slots[index]
		switch {
		case at.lost:
		case m.isCompared(at):
			m.endComparison(s, to)
		case at.recovering:
			m.recover(s, index, to)
		default:
			for p := range proposalEnd {
				if at.proposed&(1<<p) != 0 {
					m.decide(s, index, p, to)
				}
			}
			m.changeWants(s, index, to)
		}
	}
	if m.restores >= s.generation {
		m.restore(s, to)
	}
}

// suspect marks a node as down, whether it is or not, or marks it as up again. Both can lead to a new primary.
func (m *model) suspect(s *state, node int, to emit) {
	n := &s.nodes[node]
	taken := step{action: isSuspected, node: node}
	switch {
	case n.down && n.up && n.registered:
		taken.action = beatsAgain
	case n.down || s.suspicions == m.suspicions || m.noRestart && n.up:
		return
	}
	failovers := []func(*state, *slot, int) (string, bool){m.failover}
	if m.stops {
		failovers = append(failovers, m.failoverAfterStop, m.removeEnded)
	}
	for preferred := range m.nodes {
		for _, failover := range failovers {
			next := *s
			next.nodes[node].down = !n.down
			if !n.down {
				next.suspicions++
			}
			broken, ok := "", true
			for index := range m.slots {
				if at := &next.slots[index]; ok && !at.lost && !at.recovering {
					broken, ok = failover(&next, at, preferred)
				}
			}
			if ok {
				to(&next, taken, broken)
			}
		}
	}
}

// failoverAfterStop is failover if all nodes that are down have said that they stop.
func (m *model) failoverAfterStop(s *state, at *slot, preferred int) (broken string, ok bool) {
	isDown := func(x member) bool { return s.nodes[x.node()].down }
	next, outcome := ownership.FailoverAfterStop(at.config(at.epoch), s.up, isDown, prefer(preferred))
	if outcome != ownership.Moved {
		return "", true
	}
	if m.mutant == stoppedOutside {
		next.ISR = nil
		for other := range m.nodes {
			next.ISR = append(next.ISR, s.member(other))
		}
	}
	return m.make(at, next)
}

// removeEnded is failover if the processes of all nodes that are down have ended. They may be running nevertheless.
func (m *model) removeEnded(s *state, at *slot, preferred int) (broken string, ok bool) {
	now := at.config(at.epoch)
	if !s.up(now.Primary) {
		return m.failover(s, at, preferred)
	}
	next, outcome := ownership.WithoutEnded(now, func(x member) bool { return !s.up(x) })
	if outcome != ownership.Moved {
		return "", true
	}
	return m.make(at, next)
}

func (m *model) changeWants(s *state, index int, to emit) {
	if s.replans == m.replans {
		return
	}
	for want := range m.wants {
		if uint8(want) != s.slots[index].want {
			next := *s
			next.replans++
			next.slots[index].want = uint8(want)
			to(&next, step{action: wantChanges, slot: index}, "")
		}
	}
}

// restore restores the control plane to an earlier epoch, in a new generation. It supports only one slot, because a snapshot
// can contain several slots in different epochs.
func (m *model) restore(s *state, to emit) {
	for epoch := uint8(1); epoch <= s.slots[0].epoch; epoch++ {
		next := *s
		at := &next.slots[0]
		next.generation++
		next.renewed = at.epoch + 1
		at.recovering, at.best, at.reported, at.proposed = true, epoch, 0, 0
		for node := range m.nodes {
			next.nodes[node].down = false
		}
		to(&next, step{action: isRestored, epoch: epoch}, "")
	}
}

// report registers a process in the new generation. The process reports the configuration that it adopted last. From then on
// it ignores configurations of earlier generations.
func (m *model) report(s *state, node int, to emit) {
	next := *s
	n, at := &next.nodes[node], &next.slots[0]
	was, is := memberOf(node, n.known), memberOf(node, n.store)
	if at.recovering {
		at.reported |= 1 << node
		at.best = max(at.best, at.replicas[node].adopted)
	}
	broken, ok := "", true
	if n.boot > n.knownBoot {
		broken, ok = m.restartSlots(&next, was, is, 0)
	}
	n.generation, n.registered, n.down = s.generation, true, false
	n.known, n.knownBoot, n.since[0] = n.store, n.boot, at.epoch
	if ok {
		to(&next, step{action: reports, node: node}, broken)
	}
}

// recover gives a slot a configuration after all nodes that may know a higher epoch have reported.
func (m *model) recover(s *state, index int, to emit) {
	best := s.slots[index].history[s.slots[index].best]
	for node := range m.nodes {
		awaited := m.awaitAllNodes && m.mutant != recoverKnowing || best.isr[node] != 0
		if awaited && s.slots[index].reported&(1<<node) == 0 && m.mutant != recoverEarly {
			return
		}
	}
	for _, primary := range best.isr.members() {
		next := *s
		at := &next.slots[index]
		config := best.config(at.epoch)
		config.Epoch, config.Primary = config.Epoch+1, primary
		broken, ok := m.make(at, config)
		at.recovering, at.best, at.reported = false, 0, 0
		if ok {
			to(&next, step{action: isRecovered, slot: index}, broken)
		}
	}
}

// guidedSteps emits the steps that Next returns for a primary.
func (m *model) guidedSteps(s *state, index, node int, to emit) {
	at := &s.slots[index]
	r := &at.replicas[node]
	config := at.config(r.adopted)
	switch {
	case r.sealed:
		if s.silent(at.history[r.adopted].isr[at.sealTo]) && m.mutant != sealsForever {
			m.propose(s, index, node, abort, to)
		}
	case r.role == opening:
		if silent := m.silentBits(s, config.Others()); silent > 0 && m.mutant != opensPatiently {
			m.propose(s, index, node, shrink+silent, to)
		}
	default:
		m.follow(s, index, node, ownership.Next(m.view(s, index, node)), to)
	}
}

func (m *model) follow(s *state, index, node int, next ownership.Step[member], to emit) {
	at := &s.slots[index]
	config := at.config(at.replicas[node].adopted)
	switch next.Action {
	case ownership.Join:
		m.join(s, index, node, next.Member, to)
	case ownership.Handover:
		m.seal(s, index, node, next.Member.node(), to)
	case ownership.Propose:
		m.propose(s, index, node, asProposal(config, next), to)
	case ownership.Wait, ownership.Copy: // the model always copies to replicas
	}
}

func asProposal(now ownership.Config[member], next ownership.Step[member]) proposal {
	leaving := proposal(0)
	for _, x := range now.ISR {
		if !setOf(next.ISR).has(x) {
			leaving |= 1 << x.node()
		}
	}
	switch {
	case next.Kind == ownership.Expand:
		return expand + proposal(next.Member)
	case next.Kind == ownership.Abort:
		return abort
	case next.Silent:
		return shrink + leaving
	default:
		return drop + leaving
	}
}

// view returns how a primary sees its slot. It notices at once that a replica does not respond.
func (m *model) view(s *state, index, node int) ownership.View[member] {
	at := &s.slots[index]
	r := &at.replicas[node]
	view := ownership.View[member]{Config: at.config(r.adopted), Pending: r.pending.members(), Commit: ownership.Seq(r.commit)}
	for _, wanted := range m.wants[at.want] {
		view.Want = append(view.Want, memberOf(wanted, s.nodes[wanted].known))
	}
	view.Of = func(x member) ownership.ReplicaStatus {
		seq, known := r.ackOf(x)
		return ownership.ReplicaStatus{
			Up: s.up(x), Silent: x.node() != node && s.silent(x), CaughtUp: known && seq == ownership.Seq(r.last), Acked: seq, Known: known,
		}
	}
	return view
}

func (s *state) silent(x member) bool {
	return !s.nodes[x.node()].up || s.member(x.node()) != x || s.nodes[x.node()].damaged.isSet
}

func (m *model) silentBits(s *state, members []member) (bits proposal) {
	for _, x := range members {
		if s.silent(x) {
			bits |= 1 << x.node()
		}
	}
	return bits
}

// concerns reports whether a primary sends records to another node.
func (m *model) concerns(s *state, index, node, other int) bool {
	at := &s.slots[index]
	r := &at.replicas[node]
	x := s.member(other)
	return r.needs(at, x) || m.wanted(at, other)
}

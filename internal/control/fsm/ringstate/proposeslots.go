package ringstate

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// isrMax limits an in-sync set: during a move it has all previous and all wanted replicas.
const isrMax = 2 * api.ReplicasMax

// ProposeSlots holds a node's proposals for slot configurations. Each proposal is decided separately. The accepted ones
// lead to one ring version.
type ProposeSlots struct {
	Node       api.NodeID         `json:"node"`
	Session    api.SessionID      `json:"session"`
	Generation uint64             `json:"generation"`
	Proposals  []api.SlotProposal `json:"proposals"`
}

func (c ProposeSlots) apply(t *Txn) *api.Problem {
	by, problem := c.check(t.state)
	if problem != nil {
		return problem
	}
	t.changes.Cause = "slots by " + string(c.Node)
	t.Result.Verdicts = make([]api.ProposalResult, len(c.Proposals))
	for i, proposal := range c.Proposals {
		if int(proposal.Slot) >= t.state.Slots.Count() {
			return api.NewProblem(api.CodeRingGeometry, "there is no slot %d: the ring has %d slots", proposal.Slot, t.state.Slots.Count()).InField("proposals")
		}
		refusal := c.propose(t, by, proposal)
		t.Result.Verdicts[i] = api.ProposalResult{Config: t.state.SlotConfig(proposal.Slot), Refusal: string(refusal)}
	}
	return nil
}

// check refuses all proposals if the node is not registered, has a newer session, or knows another generation.
func (c ProposeSlots) check(s View) (*Node, *api.Problem) {
	node, problem := s.Nodes.Require(c.Node)
	switch {
	case problem != nil:
		return nil, problem
	case c.Session == "" || c.Session != node.Session:
		return nil, sessionEnded(c.Node).WithNext("register again")
	case c.Generation != s.info.Generation:
		return nil, api.NewProblem(api.CodeConflict, "the state is of generation %d, not %d", s.info.Generation, c.Generation).InField("generation")
	case len(c.Proposals) == 0 || len(c.Proposals) > api.SlotProposalsMax:
		return nil, api.NewProblem(api.CodeInvalid, "a request has 1 to %d proposals, not %d", api.SlotProposalsMax, len(c.Proposals)).InField("proposals")
	}
	return node, nil
}

// sessionEnded is the problem with a command for or from an earlier session of a node.
func sessionEnded(node api.NodeID) *api.Problem {
	return api.NewProblem(api.CodeUnknownSession, "node %s has registered again since", node).InField("session")
}

// propose decides a proposal, and returns why it is refused. A proposal that already led to the present configuration is
// accepted again, because the node may not have received the response.
func (c ProposeSlots) propose(t *Txn, by *Node, asked api.SlotProposal) ownership.Refusal {
	if refusal, ok := t.proposeLog(by, asked); ok {
		return refusal
	}
	slot := t.state.Slots.At(asked.Slot)
	proposal, refusal := t.state.Nodes.resolveProposal(by, asked)
	switch {
	case refusal != ownership.Accepted:
		return refusal
	case slot.Recovering():
		return ownership.NotPrimary // there is no primary until the recovery ends
	case slot.isResultOf(proposal, c.Node):
		return ownership.Accepted
	}
	next, refusal := ownership.Decide(slot.config(), proposal, t.state.clusterState(asked.Slot))
	if refusal == ownership.Accepted {
		t.slots.set(asked.Slot, slot.with(next, SlotKind(proposal.Kind), c.Node))
		t.slots.failOverSlot(asked.Slot, t.state.Nodes.up, noneStopped) // the proposer may be down, and the replica that it added is up
	}
	return refusal
}

// resolveProposal translates node IDs into indexes. It refuses kinds of proposals that only operators and the control
// plane may make.
func (n *Nodes) resolveProposal(by *Node, asked api.SlotProposal) (proposal ownership.Proposal[Replica], refusal ownership.Refusal) {
	kind, known := ownership.ParseKind(asked.Kind)
	if !known || kind == ownership.Force || kind == ownership.Promote || len(asked.ISR) > isrMax {
		return proposal, ownership.Malformed
	}
	proposal = ownership.Proposal[Replica]{Kind: kind, By: by.replica(), Base: asked.Base, Primary: noReplica, Silent: asked.Silent}
	for _, member := range asked.ISR {
		node := n.Get(member.Node)
		if node == nil {
			return proposal, ownership.NotRegistered
		}
		replica := Replica{Node: node.Index, Store: member.Store}
		if slices.ContainsFunc(proposal.ISR, func(r Replica) bool { return r.Node == replica.Node }) {
			return proposal, ownership.Malformed
		}
		if member.Node == asked.Primary {
			proposal.Primary = replica
		}
		proposal.ISR = append(proposal.ISR, replica)
	}
	return proposal, ownership.Accepted
}

// isResultOf reports whether a node's proposal led to the slot's present configuration.
func (s Slot) isResultOf(p ownership.Proposal[Replica], proposer api.NodeID) bool {
	return s.Epoch == p.Base+1 && s.Kind == SlotKind(p.Kind) && s.Proposer == proposer &&
		s.Primary == p.Primary.Node && len(s.ISR) == len(p.ISR) &&
		!slices.ContainsFunc(p.ISR, func(r Replica) bool { return !slices.Contains(s.ISR, r) })
}

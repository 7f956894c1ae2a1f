package ringstate

import (
	"cmp"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/history"
)

// Register adds a node, or renews the session of a registered one.
type Register struct {
	Registration api.Registration `json:"registration"`
}

func (c Register) apply(t *Txn) *api.Problem {
	c.Registration = t.admission().WithDefaults(c.Registration)
	c.Registration.Reports = c.Registration.Reports && t.info.Level >= 2
	if !t.info.ChecksDisks() {
		c.Registration.Mark = 0
	}
	if t.info.HandsOver() {
		c.Registration.OnDown = api.OnDownWait // a node that is down still has its state
	}
	if problem := c.Registration.Validate(); problem != nil {
		return problem
	}
	if problem := cmp.Or(t.admission().Check(c.Registration), t.state.CheckOldData(c.Registration)); problem != nil {
		return problem
	}
	held := c.Registration.Holds
	c.Registration.Holds = nil
	if problem := c.admit(t); problem != nil {
		return problem
	}
	t.assignHeld(t.Result.Node, held)
	c.expectReport(t, t.Result.Node)
	return nil
}

// admit adds the node, or renews its session.
func (c Register) admit(t *Txn) *api.Problem {
	if c.Registration.Source() != "" {
		t.displace(c.Registration)
	}
	if known := t.state.Nodes.Get(c.Registration.ID); known != nil {
		if problem := checkReregister(known, c.Registration); problem != nil {
			if problem.Code == api.CodeStaleBoot && c.Registration.Mark != 0 {
				problem.Boot = known.Registration.Boot
			}
			return problem
		}
		c.renew(t, known)
	} else {
		if problem := t.state.Nodes.removed.checkRegistration(c.Registration); problem != nil {
			return problem
		}
		node, problem := t.nodes.add(c.Registration)
		if problem != nil {
			return problem
		}
		t.changes.Add("register", node.Registration.ID, api.ChangePending)
		t.Result.Node, t.Result.Created = node, true
	}
	return nil
}

// isSameProcess reports whether a registration comes from the process that has the node's session, and has no news.
func (n *Node) isSameProcess(r api.Registration) bool {
	was, hasSession := n.Registration, n.Session != "" && n.Status != api.NodeDown
	return hasSession && r.Nonce != "" && r.Nonce == was.Nonce && r.Address == was.Address && r.Unimported == was.Unimported
}

// checkReregister refuses a registration under the ID of a registered node, unless it comes from the same process or
// from one that may replace it.
func checkReregister(known *Node, r api.Registration) *api.Problem {
	is := known.Registration
	if r.Nonce != "" && r.Nonce == is.Nonce && r.StoreID == is.StoreID {
		return nil
	}
	if r.StoreID != is.StoreID {
		return checkOtherStore(known, r)
	}
	if r.StoreID != "" && r.Boot <= is.Boot && (r.Boot != 0 || is.Boot != 0) {
		return api.NewProblem(api.CodeStaleBoot, "start %d of node %s registered already; this is start %d", is.Boot, is.ID, r.Boot).InField("boot")
	}
	if r.StoreID == "" && r.Address != is.Address && known.Status != api.NodeDown && !known.Static() && !known.notSeenSinceRestore() {
		return api.NewProblem(api.CodeNodeIDInUse, "node %s is up at %s", is.ID, is.Address).InField("id").
			WithNext("choose another id, or stop that node first")
	}
	return nil
}

// checkOtherStore refuses to replace the store of a node while the old one may still be used or needed. A volatile
// store is new with each process, so a node with such a store may return as soon as its previous process is silent.
func checkOtherStore(known *Node, r api.Registration) *api.Problem {
	is := known.Registration
	bothVolatile := r.Volatile && is.Volatile
	if known.notSeenSinceRestore() && (r.Replace || bothVolatile) {
		return nil
	}
	switch {
	case known.Status == api.NodeDown && (r.Replace || bothVolatile || is.StoreID == ""):
		return nil
	case known.Status == api.NodeDown:
		return api.NewProblem(api.CodeNodeIDInUse, "node %s has another store, whose state would be lost", is.ID).InField("store_id").
			WithNext(`bring that store back, or start the node with --replace ("replace": true)`)
	case bothVolatile && known.Status == api.NodeSuspect:
		return nil
	case bothVolatile:
		return api.NewProblem(api.CodeNodeAlive, "node %s sent a heartbeat a moment ago; it can be replaced once it is silent", is.ID).InField("id")
	default:
		return api.NewProblem(api.CodeNodeIDInUse, "node %s is up with another store", is.ID).InField("id").
			WithNext("choose another id, or stop that node first")
	}
}

// renew gives a registered node a new session and updates its registration.
func (c Register) renew(t *Txn, known *Node) {
	was, is := known.Registration, c.Registration
	if known.isSameProcess(is) || t.info.Lends() && t.state.Nodes.repeatsStatic(known, is) {
		t.Result.Node = known
		return
	}
	is.Weight, is.Zone = was.Weight, was.Zone // an operator may have changed them with PATCH
	is.Replace = false
	node := *known
	node.Registration = is
	isOlder := node.keepMark(known)
	node.Session, node.Left, node.Damaged, node.UnlistedSince = t.nodes.newSession(), false, "", 0
	node.Unsteady = node.Unsteady && is.Nonce == was.Nonce // a new process has not been silent
	if is.Address != was.Address && node.CutOff != "" {
		node.CutOff = "" // the evidence was about the old address
		t.changes.AddIncidental(history.Incident{Kind: api.ChangeKindReconnect, Node: is.ID, Actor: t.changes.Actor, Detail: "it has another address"})
	}
	status := t.nodes.statusAfterRenewal(known, is)
	if status != known.Status {
		node.Status, node.Since, node.Held = status, t.info.Clock, false
	}
	node.Out = node.Out && status == api.NodeDown
	node.Unchecked = status == api.NodeSuspect && t.nodes.awaitsCheck(known, is)
	t.nodes.set(node.Index, &node)
	t.Result.Node = &node
	switch {
	case t.info.HandsOver():
		c.renewManaged(t, known, &node, isOlder)
	case was.StoreID != is.StoreID && was.StoreID != "":
		c.replaceStore(t, &node, !known.notSeenSinceRestore())
	case known.Status == api.NodeDown && status != api.NodeDown:
		t.nodeBack(&node)
	case was.Address != is.Address:
		t.changes.Add("register", is.ID, api.ChangeDone).Detail = "moved to " + is.Address
	case was.OnDown != is.OnDown && t.info.Lends():
		t.changes.Add("register", is.ID, api.ChangeDone).Detail = "with on_down " + string(is.OnDown)
	case was.Source() != is.Source() && t.info.Level >= api.SourceLevel:
		t.changes.Add("register", is.ID, api.ChangeDone).Detail = fmt.Sprintf("with source %q", is.Source())
	default:
		t.changes.Cause = "register " + string(is.ID)
	}
}

// replaceStore assigns the slots of a node to its new, empty store. The state in the old store is lost. losesState is
// false if nothing but a restored snapshot knew the old store.
func (Register) replaceStore(t *Txn, node *Node, losesState bool) {
	lost := 0
	for number, slot := range t.state.Slots.all() {
		if slot.Primary != node.Index {
			continue
		}
		slot.Epoch++
		slot.ISR = node.soleISR()
		slot.Kind, slot.Proposer = KindFlip, ""
		t.slots.set(number, slot)
		lost++
	}
	change := t.changes.AddJoin("replace", node.Registration.ID, node.ResetsOnDown()) // the planner may give it slots back
	change.Lossy = losesState && lost > 0 && t.hasState()
	change.Detail = fmt.Sprintf("another store; %d slots begin empty", lost)
	if !losesState {
		change.Detail = "another store than was restored"
	}
}

// expectReport decides whether a node that registered has to report. It has to if a slot waits for it. In a managed
// cluster, a node that was not registered before also has to while any slot recovers, because it may be in an in-sync set
// that no other node knows. A node that does not support reports is not waited for.
func (Register) expectReport(t *Txn, node *Node) {
	id := node.Registration.ID
	if !node.Registration.Reports {
		t.stopAwaiting(node)
		t.endRecoveriesFor(id)
		return
	}
	if node.Awaited {
		return
	}
	if t.state.RecoveringFrom(id) > 0 || t.Result.Created && t.info.HandsOver() && t.state.InRecovery() {
		awaited := *node
		awaited.Awaited = true
		t.nodes.set(node.Index, &awaited)
		t.Result.Node = &awaited
		t.endRecoveriesFor(id)
	}
}

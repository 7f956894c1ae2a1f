package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// Register adds a node, or renews the session of a registered one.
type Register struct {
	Registration api.Registration `json:"registration"`
}

func (c Register) apply(t *txn) *api.Problem {
	c.Registration = t.state.WithDefaults(c.Registration)
	c.Registration.Reports = c.Registration.Reports && t.state.Level >= 2
	if !t.state.ChecksDisks() {
		c.Registration.Mark = 0
	}
	if t.state.HandsOver() {
		c.Registration.OnDown = api.OnDownWait // a node that is down still has its state
	}
	if problem := c.Registration.Validate(); problem != nil {
		return problem
	}
	if problem := t.state.checkRegistration(c.Registration); problem != nil {
		return problem
	}
	if known := t.state.Node(c.Registration.ID); known != nil {
		if problem := checkReregister(known, c.Registration); problem != nil {
			if problem.Code == api.CodeStaleBoot && c.Registration.Mark != 0 {
				problem.Boot = known.Registration.Boot
			}
			return problem
		}
		c.renew(t, known)
	} else {
		if problem := t.state.removed.checkRegistration(c.Registration); problem != nil {
			return problem
		}
		node, problem := t.addNode(c.Registration)
		if problem != nil {
			return problem
		}
		t.addChange("register", node.Registration.ID, api.ChangePending)
		t.result.Node, t.result.Created = node, true
	}
	c.expectReport(t, t.result.Node)
	return nil
}

// checkRegistration refuses a node that cannot be part of this cluster: one with another service, kind, state or number of
// slots, one at the address of another node, or one at an address that members of an earlier version do not understand.
func (s *State) checkRegistration(r api.Registration) *api.Problem {
	if usesH2C(r) && s.Level < H2CLevel {
		return api.NewProblem(api.CodeUnsupported, "addresses with %s need level %d, the cluster is at level %d", api.SchemeH2C, H2CLevel, s.Level).InField("address")
	}
	if s.Level >= KindLevel {
		if problem := s.CheckKind(r); problem != nil {
			return problem
		}
	}
	if problem := cmp.Or(s.checkStateKind(r), s.parts.HasKeyRecords.checkRegistration(r), s.parts.Programs.checkRegistration(r), s.checkCache(r)); problem != nil {
		return problem
	}
	if r.Cluster != "" && r.Cluster != s.Cluster {
		return api.NewProblem(api.CodeWrongCluster, "this is cluster %s, the node belongs to %s", s.Cluster, r.Cluster).InField("cluster")
	}
	if r.Service != "" && r.Service != s.Settings.Service {
		return api.NewProblem(api.CodeServiceMismatch, "this cluster serves %s, not %s", s.Settings.Service, api.Truncate(r.Service)).InField("service")
	}
	if r.SlotBits != 0 && r.SlotBits != s.Settings.SlotBits {
		return api.NewProblem(api.CodeRingGeometry, "this ring has 2^%d slots, not 2^%d", s.Settings.SlotBits, r.SlotBits).InField("slot_bits")
	}
	for _, other := range s.nodes.byIndex {
		if other == nil || other.Registration.ID == r.ID || other.Status == api.NodeDown || other.notSeenSinceRestore() {
			continue
		}
		if api.HostPort(other.Registration.Address) == api.HostPort(r.Address) {
			return api.NewProblem(api.CodeAddressInUse, "node %s is registered at %s", other.Registration.ID, r.Address).InField("address").
				WithNext("use another address; or, if that node is gone: stead nodes remove %s", other.Registration.ID)
		}
	}
	return nil
}

// checkStateKind refuses a node whose State setting differs from the cluster's. In a managed cluster a node must also
// send heartbeats and name its store.
func (s *State) checkStateKind(r api.Registration) *api.Problem {
	kind := r.State
	if kind == "" {
		kind = api.StateNone
	}
	switch {
	case kind != s.Settings.State && kind == api.StateNone:
		return api.NewProblem(api.CodeServiceMismatch, "in this cluster nodes hand over their state (%s), and this node does not", s.Settings.State).InField("state").
			WithNext("%s", s.OwnServerAdvice())
	case kind != s.Settings.State:
		return api.NewProblem(api.CodeServiceMismatch, "this cluster has state %s, the node %s", s.Settings.State, api.Truncate(string(kind))).InField("state").
			WithNext("found a cluster for it: stead control --state %s", api.Truncate(string(kind)))
	case s.HandsOver() && r.Lease == api.LeaseNone:
		return api.NewProblem(api.CodeInvalid, "with state %s every node must send heartbeats", s.Settings.State).InField("lease").
			WithNext("%s", s.OwnServerAdvice())
	case s.HandsOver() && r.StoreID == "":
		return api.NewProblem(api.CodeInvalid, "with state %s every node must name its store", s.Settings.State).InField("store_id").
			WithNext("%s", s.OwnServerAdvice())
	}
	return nil
}

// OwnServerAdvice says what to do with a server that cannot be a node here, because the cluster's nodes hand over their state.
func (s *State) OwnServerAdvice() string {
	flags := "--per-key, --sqlite or --memory-state"
	if s.Settings.State == api.StateHooks {
		flags = "--hooks or --move-when-idle"
	}
	return "to register a server as it is, start a cluster of state none in place of this one: stead dev --state none --nodes 0 " +
		"(in production: stead control --state none). To have Stead move its state, run it behind stead sidecar with " + flags +
		"; stead dev --help shows how to try that"
}

// Repeats returns the node if a registration repeats that of a static node or of the node's running process, and so changes nothing.
// Otherwise, and whenever that is not certain, it returns nil.
func (s *State) Repeats(r api.Registration) *Node {
	known := s.Node(r.ID)
	if known == nil || r.StoreID != known.Registration.StoreID || !known.isSameProcess(r) && !s.repeatsStatic(known, r) {
		return nil
	}
	if s.InRecovery() || s.checkRegistration(r) != nil {
		return nil
	}
	return known
}

// isSameProcess reports whether a registration comes from the process that has the node's session.
func (n *Node) isSameProcess(r api.Registration) bool {
	hasSession := n.Session != "" && n.Status != api.NodeDown
	return hasSession && r.Nonce != "" && r.Nonce == n.Registration.Nonce && r.Address == n.Registration.Address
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

// addNode adds a node that is not registered yet.
func (t *txn) addNode(r api.Registration) (*Node, *api.Problem) {
	index := ring.NodeIndex(len(t.state.nodes.byIndex))
	if len(t.state.nodes.byID) < len(t.state.nodes.byIndex) {
		index = ring.NodeIndex(slices.Index(t.state.nodes.byIndex, nil))
	}
	if index >= ring.NoNode {
		return nil, api.NewProblem(api.CodeOverloaded, "the ring already has the maximum of %d nodes", ring.NoNode)
	}
	node := &Node{
		Index: index, Registration: r, Session: t.newSession(),
		Status: api.NodeUp, Since: t.header.Time, Registered: t.header.Time,
	}
	if t.state.awaitsCheck(nil, r) {
		node.Status, node.Unchecked = api.NodeSuspect, true
	}
	node.keepMark(nil)
	i, _ := t.state.nodes.search(r.ID)
	t.setNode(index, node)
	t.state.nodes.byID = slices.Insert(slices.Clone(t.state.nodes.byID), i, uint16(index))
	t.state.removed = t.state.removed.without(r)
	return node, nil
}

// newSession returns the ID of a new session. It counts as an update of the slots feed, so that the node itself
// receives one: whatever the feed contains from then on is meant for the new session.
func (t *txn) newSession() api.SessionID {
	t.state.slotsIndex = t.state.Index
	return api.SessionID(fmt.Sprintf("%d-%d", t.state.Generation, t.state.Index))
}

// renew gives a registered node a new session and updates its registration.
func (c Register) renew(t *txn, known *Node) {
	was, is := known.Registration, c.Registration
	if known.isSameProcess(is) || t.state.Lends() && t.state.repeatsStatic(known, is) {
		t.result.Node = known
		return
	}
	is.Weight, is.Zone = was.Weight, was.Zone // an operator may have changed them with PATCH
	is.Replace = false
	node := *known
	node.Registration = is
	isOlder := node.keepMark(known)
	node.Session, node.Left, node.Damaged = t.newSession(), false, ""
	node.Unsteady = node.Unsteady && is.Nonce == was.Nonce // a new process has not been silent
	if is.Address != was.Address && node.CutOff != "" {
		node.CutOff = "" // the evidence was about the old address
		t.addIncidentalChange(incident{kind: api.ChangeKindReconnect, node: is.ID, actor: t.header.Actor, detail: "it has another address"})
	}
	status := t.state.statusAfterRenewal(known, is)
	if status != known.Status {
		node.Status, node.Since, node.Held = status, t.header.Time, false
	}
	node.Out = node.Out && status == api.NodeDown
	node.Unchecked = status == api.NodeSuspect && t.state.awaitsCheck(known, is)
	t.setNode(node.Index, &node)
	t.result.Node = &node
	switch {
	case t.state.HandsOver():
		c.renewManaged(t, known, &node, isOlder)
	case was.StoreID != is.StoreID && was.StoreID != "":
		c.replaceStore(t, &node, !known.notSeenSinceRestore())
	case known.Status == api.NodeDown && status != api.NodeDown:
		t.nodeBack(&node)
	case was.Address != is.Address:
		t.addChange("register", is.ID, api.ChangeDone).Detail = "moved to " + is.Address
	case was.OnDown != is.OnDown && t.state.Lends():
		t.addChange("register", is.ID, api.ChangeDone).Detail = "with on_down " + string(is.OnDown)
	default:
		t.cause = "register " + string(is.ID)
	}
}

// replaceStore assigns the slots of a node to its new, empty store. The state in the old store is lost. losesState is
// false if nothing but a restored snapshot knew the old store.
func (Register) replaceStore(t *txn, node *Node, losesState bool) {
	lost := 0
	for number, slot := range t.state.slots.all() {
		if slot.Primary != node.Index {
			continue
		}
		slot.Epoch++
		slot.ISR = node.soleISR()
		slot.Kind, slot.Proposer = KindFlip, ""
		t.setSlot(number, slot)
		lost++
	}
	change := t.addJoin("replace", node.Registration.ID, node.ResetsOnDown()) // the planner may give it slots back
	change.Lossy = losesState && lost > 0
	change.Detail = fmt.Sprintf("another store; %d slots begin empty", lost)
	if !losesState {
		change.Detail = "another store than was restored"
	}
}

// expectReport decides whether a node that registered has to report. It has to if a slot waits for it. In a managed
// cluster, a node that was not registered before also has to while any slot recovers, because it may be in an in-sync set
// that no other node knows. A node that does not support reports is not waited for.
func (Register) expectReport(t *txn, node *Node) {
	id := node.Registration.ID
	if !node.Registration.Reports {
		t.stopAwaiting(node)
		t.endRecoveriesFor(id)
		return
	}
	if node.Awaited {
		return
	}
	if t.state.RecoveringFrom(id) > 0 || t.result.Created && t.state.HandsOver() && t.state.InRecovery() {
		awaited := *node
		awaited.Awaited = true
		t.setNode(node.Index, &awaited)
		t.result.Node = &awaited
		t.endRecoveriesFor(id)
	}
}

package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// Limits beyond which there is a warning.
const (
	skewMax      = 1.25 // slots of a node, relative to its share by weight
	slotsFew     = 20   // slots per node; with fewer, shares cannot be exact
	lagMax       = 5    // ring versions
	troublesMax  = 10   // recent errors of a proxy with a node; a restart of the node causes some
	historySpan  = 24 * time.Hour
	notKnownHere = "this needs a member that responds, and a leader"
	notKnownNow  = "not known: there is no leader to which the nodes could report"
)

// checkPorts: its own machine can connect to all advertised addresses. The subject "links" covers the connections between
// the processes.
func checkPorts(f *Facts, r *report) {
	if f.isOutside() {
		r.ok("not checked: %s reaches the cluster only through %s", f.Here, f.Tunnels[0].API)
		return
	}
	down := map[string]bool{}
	if f.Nodes != nil {
		for _, node := range f.Nodes.Nodes {
			down[node.Address] = node.Status == api.NodeDown
		}
	}
	for _, member := range f.Members {
		down[member.Raft] = member.Err != nil
	}
	if f.Proxies != nil {
		for _, proxy := range f.Proxies.Proxies {
			down[proxy.Address] = proxy.Status == api.ProxyDown
			down[proxy.Admin] = proxy.Status == api.ProxyDown
		}
	}
	for _, id := range slices.Sorted(maps.Keys(f.WrongNodes)) {
		if f.isBehindTunnel() { // its network may use the same addresses as the cluster's
			r.warn("run stead doctor on a machine of the cluster", "from this machine, the address of node %s leads to another process: %s", id, f.WrongNodes[id])
			continue
		}
		r.fail("start the node at another address, or end the other one", "the address of node %s leads to another process: %s", id, f.WrongNodes[id])
	}
	var shut []string
	for _, member := range f.Members {
		if member.IsOutOfReach {
			shut = append(shut, fmt.Sprintf("member %s at %s (%v)", member.Label(), member.API, rootCause(member.Err)))
		}
	}
	for _, port := range f.Ports {
		if port.Err != nil && !down[port.Address] { // other checks report processes that are down
			shut = append(shut, fmt.Sprintf("%s at %s", port.Owner, port.Address))
		}
	}
	if len(shut) > 0 {
		do := "check that the process is running, and the firewall" + orCorrectAddress(f)
		if len(f.Tunnels) > 0 {
			do = "behind a tunnel or a balancer, that may be intended; otherwise check the firewall"
		}
		r.warn(do, "cannot be reached from this machine: %s", joinLimited(shut))
	}
	r.ok("%d advertised addresses can be reached from this machine", len(f.Ports))
}

// checkRing: each slot has a node, and each node has its share by weight, besides slots that were balanced, moved or pinned.
func checkRing(f *Facts, r *report) {
	slots := 1 << f.Cluster.Settings.SlotBits
	if f.Nodes == nil {
		r.warn(notKnownHere, "the nodes are not known")
		return
	}
	if f.isUnused() {
		r.ok("it has no nodes and no routes; the other services have the work")
		return
	}
	if len(f.Nodes.Nodes) == 0 {
		r.warn(firstNodeAdvice(f), "there are no nodes")
		return
	}
	if f.Cluster.Unassigned > 0 {
		r.fail(unassignedAdvice(f), "%d of %d slots have no node: requests for their keys get 503", f.Cluster.Unassigned, slots)
	}
	weights, loads := 0, loadsOf(f)
	for _, node := range f.Nodes.Nodes {
		if !node.Draining && !loads[node.ID].Alone {
			weights += max(node.Weight, 1)
		}
	}
	worst, skew := api.Node{}, 0.0
	for _, node := range f.Nodes.Nodes {
		share := float64(slots) * float64(max(node.Weight, 1)) / float64(max(weights, 1))
		if ratio := float64(node.Slots-loads[node.ID].Placed) / share; ratio > skew {
			worst, skew = node, ratio
		}
	}
	isLending := slices.ContainsFunc(f.Nodes.Nodes, func(node api.Node) bool { return node.Lent > 0 })
	mayBeUneven := isLending || anyDown(f) || anyBrokenLinks(f) || slotsWait(f) || slotsInUse(f) > 0 || slices.ContainsFunc(f.Nodes.Nodes, isUnsteady)
	hasGroups := f.Cluster.Settings.Groups != 0 // the slots of groups and the empty slots are shared out separately, so each share is rounded twice
	isRounded := hasGroups && float64(worst.Slots)*(1-1/skew) < 2
	if skew > skewMax && !mayBeUneven && !isRounded && !f.Cluster.Settings.HasSessions() {
		// The node has more than [skewMax] times its share. Stead also gives a node with a small disk less than its share, because moves
		// fill at most 80 % of the space that a node can use for slots.
		r.warn(rebalanceAdvice(f), "%s holds %d slots, %.2f times its share by weight", worst.ID, worst.Slots, skew)
	}
	if each := slots / len(f.Nodes.Nodes); each < slotsFew && !hasGroups {
		// There are fewer than [slotsFew] slots for each node. The cluster still works.
		r.warn(fewSlotsAdvice(slots, len(f.Nodes.Nodes)), "%d slots for %d nodes is %d each: their shares cannot be exact", slots, len(f.Nodes.Nodes), each)
	}
	r.ok("version %s, all %d slots held, at most %.2f times a node's share by weight", f.Cluster.Version, slots, skew)
}

// checkCopies: each slot has as many copies in sync as the cluster has replicas.
func checkCopies(f *Facts, r *report) {
	if degraded := f.Cluster.Degraded; degraded != nil {
		do := "wait, and stop no other node before stead nodes wait succeeds"
		switch {
		case anyBrokenLinks(f):
			do = "follow the findings about links: no copy is made over a broken one"
		case degraded.Blocked != "":
			do = "start the nodes that are missing, or add a node"
		case degraded.Replaced != nil:
			do = "start the nodes that are down, or wait until others have copied the slots"
		}
		// Some slots are degraded: they are served, but with too few replicas. The finding counts them, and says why. To shorten the time
		// for which slots depend on a single replica, give the members a --replace-last-after that is longer than a restart, such as 2m.
		// New replicas are not created while no node has space for them.
		r.warn(do, "%s", degraded.Summary)
	}
	r.ok("each slot that is served has all copies in sync: %d", cmp.Or(f.Cluster.Copies, f.Cluster.Settings.Replicas))
}

// checkMoves: no change of the ring waits for a node that is down.
func checkMoves(f *Facts, r *report) {
	running := 0
	for _, change := range f.Changes {
		if change.Status == api.ChangeRunning {
			running++
		}
		for _, wait := range change.Progress.Waits {
			// The advice says whether other nodes will replace that node, and when. Otherwise start the node, or add one.
			r.warn(unlessCutOff(f, wait.Next), "change %d (%s) waits for %s, which is down since %s: %d slots",
				change.ID, change.Cause, wait.Node, wait.Since.UTC().Format(time.RFC3339), wait.Slots)
		}
	}
	if f.Cluster.Leader == "" {
		r.ok("no slots move while there is no leader")
		return
	}
	if inUse := slotsInUse(f); inUse > 0 {
		r.ok("%d changes are moving slots; slots that wait until they are idle: %d (see stead slots)", running, inUse)
		return
	}
	r.ok("%d changes are moving slots, none waits for a node that is down", running)
}

// slotsInUse counts the slots that move only when their rooms have ended. Until then the shares of nodes are uneven on purpose.
func slotsInUse(f *Facts) (slots int) {
	if f.Nodes == nil {
		return 0
	}
	for _, node := range f.Nodes.Nodes {
		if node.Moves != nil && node.Moves.InUse != nil {
			slots += node.Moves.InUse.Slots
		}
	}
	return slots
}

// checkNodes: no node is down, silent or without slots. While a node that counts as down still runs, the doctor gives no advice that would
// lose state.
func checkNodes(f *Facts, r *report) {
	if f.Nodes == nil {
		r.warn(notKnownHere, "the nodes are not known")
		return
	}
	checkReports(f, r)
	checkKinds(f, r)
	checkFailovers(f, r)
	var suspect, empty []string
	loads := loadsOf(f)
	for _, node := range f.Nodes.Nodes {
		name := string(node.ID)
		switch {
		case hasLeftRing(node):
		case node.DisplacedBy != "":
			r.add(levelOf(node), "stead nodes remove "+name, "%s is down, because node %s has registered at its address", name, node.DisplacedBy)
		case node.StaysDown():
			r.add(levelOf(node), "list it there again"+orTakeOut(f, node), "%s is down%s, and stays so while %s does not list it", name, withItsSlots(node), node.Source())
		case node.Store != nil && node.Store.Damaged != "":
			r.add(levelOf(node), damageAdvice(node), "%s is down, because its data directory is damaged", name)
		case node.Status == api.NodeDown && node.Unhealthy != "" && node.Slots == 0:
			r.warn("repair its service or disk", "%s is down, because it cannot serve. Its beats say: %s", name, node.Unhealthy)
		case node.Status == api.NodeDown && node.Unhealthy != "":
			r.add(levelOf(node), "repair its service or disk", "%s is down, because it cannot serve its %d slots. Its beats say: %s", name, node.Slots, node.Unhealthy)
		case node.FailedCheck != "":
			reportFailedCheck(f, r, node)
		case isDownForCut(node):
			r.add(levelOf(node), "follow the findings about links", "%s is down, because it is cut off", name)
		case slices.Contains(f.CutOff, name):
			r.add(levelOf(node), reconnectAdvice(f), "%s is down although it runs: the leader gets no beats from it", name)
		case lacksOwnBeats(f, node):
			reportMissingBeats(f, r, node)
		case node.Status == api.NodeDown && f.Cluster.Settings.HasSessions() && node.OnDown == api.OnDownWait && !node.Draining:
			r.fail(unlessCutOff(f, "start it again; or, to end its sessions: stead nodes remove --force "+name), "%s is down: its sessions get 503", name)
		case node.Status == api.NodeDown && node.Slots > 0:
			do := unlessCutOff(f, "start it again; or, if its state may be lost: "+evictCommand(f, name))
			r.fail(do, "%s is down and holds %d slots: requests for their keys get 503", name, node.Slots)
		case node.Status == api.NodeDown:
			r.warn(returnAdvice(f, name), "%s is down; %s", name, whoServes(f, node))
		case node.Status == api.NodeSuspect && node.Check != nil:
			r.warn("stead nodes wait "+name, "%s has not passed its health check yet", name)
		case node.Status == api.NodeSuspect:
			suspect = append(suspect, name)
		case hasBrokenLinks(node): // a rebalance would not help
		case node.Unsteady || node.Lent > 0 || loads[node.ID].Alone || loads[node.ID].Placed < 0: // it may lack slots on purpose
		case node.Slots == 0 && !node.Draining && !f.Cluster.Settings.HasSessions() && (node.Store == nil || node.Store.Full == ""):
			empty = append(empty, name)
		}
	}
	if len(suspect) > 0 {
		r.warn("run stead doctor again in a few seconds", "no beats for half their ttl: %s", joinLimited(suspect))
	}
	if len(empty) > 0 && !slotsWait(f) && slotsInUse(f) == 0 { // slots that are not served, or in use, cannot move
		r.warn("stead ring rebalance gives them some", "up, but without slots: %s", joinLimited(empty))
	}
	r.ok("%d up, %d of them draining%s", f.Cluster.Nodes.Up, f.Cluster.Nodes.Draining, describeUnsteady(f))
}

// levelOf returns how severe it is that a node is down: requests fail if it is still the primary of slots.
func levelOf(node api.Node) Level {
	if node.Slots > 0 {
		return Fail
	}
	return Warn
}

// anyDown reports whether a node is down. Then others may serve its slots, until it is back.
func anyDown(f *Facts) bool {
	return slices.ContainsFunc(f.Nodes.Nodes, func(n api.Node) bool { return n.Status == api.NodeDown })
}

// slotsWait reports whether slots are not served until nodes are back: those that have their state, or must report what they hold.
func slotsWait(f *Facts) bool {
	return f.Cluster.Recovering > 0 || f.Cluster.Slots[api.SlotStranded] > 0
}

// whoServes says who serves the slots of a node that is down and primary of none.
func whoServes(f *Facts, node api.Node) string {
	switch {
	case node.Lent > 0:
		return fmt.Sprintf("other nodes serve its %d slots until it is back", node.Lent)
	case slotsWait(f):
		return "slots that are not served may wait for it"
	case f.Cluster.Degraded != nil:
		return "other nodes serve its slots"
	}
	return "it holds no slots"
}

// checkNodeDisks: no node's disk is nearly full. Such a node blocks the writes of all slots of which it is an in-sync replica.
func checkNodeDisks(f *Facts, r *report) {
	reporting := map[api.NodeID]bool{}
	if f.Nodes != nil {
		for _, node := range f.Nodes.Nodes {
			reporting[node.ID] = node.Store != nil && node.Store.Full != ""
			checkReportedDisk(node, r)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(f.NodesFull)) {
		if f.NodesFull[id] && !reporting[id] {
			r.fail("free disk space there"+orDrain(f, id),
				"the disk of node %s is nearly full: writes to all slots of which it has a replica are rejected (507)", id)
		}
	}
}

// returnAdvice says what to do about a node that is down and primary of no slot.
func returnAdvice(f *Facts, node string) string {
	if slotsWait(f) {
		return unlessCutOff(f, "start it again; or, if its state may be lost: stead nodes remove "+node+" --force")
	}
	return "start it again, or stead nodes remove " + node
}

// evictCommand returns the command that moves slots off a node that is down, without their state.
func evictCommand(f *Facts, node string) string {
	if f.Cluster.Settings.State == api.StateNone {
		return "stead nodes drain " + node
	}
	return "stead nodes remove " + node + " --force"
}

func rebalanceAdvice(f *Facts) string {
	if f.Cluster.Settings.State == api.StateNone {
		return "stead ring rebalance; slots move without their state"
	}
	return "stead ring rebalance; or wait, if slots are moving now (see stead slots)"
}

// checkProxies: each proxy has the current ring and can reach the nodes.
func checkProxies(f *Facts, r *report) {
	if f.Proxies == nil {
		r.warn(notKnownHere, "the proxies are not known")
		return
	}
	up := 0
	for _, proxy := range f.Proxies.Proxies {
		switch {
		case proxy.Status == api.ProxyDown:
			r.warn("start it again; or, if it is gone for good: stead proxies dismiss "+string(proxy.ID), "proxy %s has sent no beats for %v or more", proxy.ID, proxy.LastBeat)
			continue
		case proxy.Nack != "":
			r.fail("start it with the cluster's key rules in --keys, or upgrade it", "proxy %s rejects the ring: %s", proxy.ID, proxy.Nack)
		case proxy.Lag > lagMax:
			// The proxy has stayed more than [lagMax] ring versions behind for a second.
			r.warn("check its connection to the members", "proxy %s is %d versions behind", proxy.ID, proxy.Lag)
		case proxy.Version.Generation != f.Proxies.Version.Generation:
			r.warn("check its connection to the members", "proxy %s is in generation %d, the ring in %d", proxy.ID, proxy.Version.Generation, f.Proxies.Version.Generation)
		}
		checkTroubles(f, r, &proxy)
		up++
	}
	if up == 0 && !f.Proxies.IsPartial {
		r.warn("start one: stead proxy", "no proxy is up")
	}
	checkFloating(f, r)
	r.ok("%d up, all with version %s", up, f.Proxies.Version)
}

// checkTroubles: a proxy has no errors with nodes that are up. A node can send beats and yet be unreachable for a proxy.
func checkTroubles(f *Facts, r *report, proxy *api.Proxy) {
	if proxy.CutOff != "" {
		return // the nodes are not at fault, and checkLinks names the proxy
	}
	for _, trouble := range proxy.Troubles {
		address, up := addressOf(f, trouble.Node)
		switch {
		case !up:
		case lacksCertificate(f, trouble.Node):
			r.warn(tlsAdvice(f, trouble.Node, address), "requests of proxy %s to node %s fail, because the server shows no certificate of the cluster", proxy.ID, trouble.Node)
		case trouble.GivenUp:
			r.warn(fmt.Sprintf("check that the node listens at %s, and the network between the proxy and that address", address)+orDrain(f, trouble.Node),
				"node %s is up, but proxy %s cannot connect to it, and rejects requests for it", trouble.Node, proxy.ID)
		case trouble.Total() > troublesMax:
			// The proxy has counted more than [troublesMax] failures at this node within 10 s.
			r.warn("see the logs of the proxy and of the node",
				"%d recent requests of proxy %s to node %s failed: %d without a connection, %d with a timeout, %d interrupted",
				trouble.Total(), proxy.ID, trouble.Node, trouble.Connects, trouble.Timeouts, trouble.Breaks)
		}
	}
}

// addressOf returns the address of a node, and whether it is up.
func addressOf(f *Facts, id api.NodeID) (address string, up bool) {
	if f.Nodes == nil {
		return "", false
	}
	for _, node := range f.Nodes.Nodes {
		if node.ID == id && node.Status == api.NodeUp {
			return node.Address, true
		}
	}
	return "", false
}

// checkWarnings: the control plane has no warnings. `stead cluster show` prints them too. In JSON, this subject has the name "alarms".
func checkWarnings(f *Facts, r *report) {
	fine := "none"
	for _, warning := range f.Cluster.Alarms {
		if degraded := f.Cluster.Degraded; degraded != nil && warning == degraded.Summary {
			fine = "none, except for the missing copies"
			continue // checkCopies reports it at level Warn: requests are served
		}
		r.fail(unlessCutOff(f, "decide what to do; stead ring history shows the change"), "%s", warning)
	}
	r.ok("%s", fine)
}

// checkHistory: no state was lost recently. A forced change of settings deletes nothing, and the nodes may have had no state then.
func checkHistory(f *Facts, r *report) {
	if f.Changes == nil {
		r.warn("run stead doctor again", "it is not known whether state was lost: no member has listed the changes")
		return
	}
	var lossy, forced []string
	for _, change := range f.Changes {
		switch name := fmt.Sprintf("change %d (%s)", change.ID, change.Cause); {
		case !change.Lossy || f.Cluster.Time.Sub(change.Time) >= historySpan:
		case change.Kind == "settings":
			forced = append(forced, name)
		case f.Cluster.Settings.Cache: // the origin has all that a cache had
		case f.Cluster.Settings.State == api.StateNone && isOfResettingNodes(change):
		default:
			lossy = append(lossy, name)
		}
	}
	slices.Sort(lossy)
	slices.Sort(forced)
	if len(lossy) > 0 {
		// A change has given up state, as `stead slots force` and `stead nodes remove --force` can.
		r.warn("stead ring history shows who requested it", "state was lost in the last 24 hours: %s", joinLimited(lossy))
	}
	if len(forced) > 0 {
		r.warn("nothing, if no key had state then; otherwise check that requests still find it",
			"settings were changed by force in the last 24 hours: %s", joinLimited(forced))
	}
	remarkLeftState(f, r)
	r.ok("no state was lost %s", describeSpan(f))
}

// isOfResettingNodes reports whether a change in mode none takes slots only from nodes with on_down "reset": they are down, or gone from
// their source.
func isOfResettingNodes(change api.Change) bool {
	return slices.Contains([]string{"expire", "leave", "out", api.ChangeKindSync}, change.Kind)
}

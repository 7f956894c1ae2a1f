package doctor

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodeadvice"
)

// This file has the findings about servers that users register by hand, in clusters of state none.

// firstNodeAdvice says how a cluster without nodes gets one.
func firstNodeAdvice(f *Facts) string {
	if f.Cluster.Settings.State == api.StateNone {
		return "register your server: " + nodeadvice.RegisterStatic(memberURL(f), nodeadvice.Example, "/")
	}
	if flag := serviceFlag(f); flag != "" {
		return "start one with stead node" + flag + ", or stead sidecar" + flag
	}
	return "start one with stead node or stead sidecar; to register a server as it is, use a cluster of state none: stead dev --state none --nodes 0"
}

// unassignedAdvice says what to do about slots that have no node.
func unassignedAdvice(f *Facts) string {
	if f.Cluster.Nodes.Up == 0 {
		return "no node is up: follow the findings about nodes, then run stead nodes wait"
	}
	return "the first nodes get them within seconds: stead nodes wait; if that lasts, see stead ring history"
}

// hasLeftRing reports whether a node was stopped on purpose, and others serve its slots. It is listed only so that it can get them back.
func hasLeftRing(node api.Node) bool {
	isPlanned := node.Left || node.Status == api.NodeDown && (node.Draining || node.Maintenance != nil)
	return isPlanned && node.OnDown == api.OnDownReset && node.Slots == 0
}

// reportFailedCheck reports a static node whose last health check has failed.
func reportFailedCheck(f *Facts, r *report, node api.Node) {
	do := fmt.Sprintf("start or repair the server, until that URL returns 2xx; or register it again with another address or PATH: %s%s",
		nodeadvice.RegisterStatic(memberURL(f), node.Registration, "/PATH"), orTakeOut(f, node))
	if node.Check != nil && node.Check.HTTP == "" {
		do = "start or repair the server; or register it again with another address or check" + orTakeOut(f, node)
	}
	failure, lacksTLS := strings.CutSuffix(node.FailedCheck, api.LacksTLS)
	if lacksTLS {
		do = tlsAdvice(f, node.ID, node.Address)
	}
	if strings.HasSuffix(failure, api.OnlyLeaderIsCutOff) {
		do = "repair the network or the firewall between the leader and " + node.Address
	}
	if node.Status != api.NodeDown {
		r.warn(do, "%s has failed its health check: %s", node.ID, failure)
		return
	}
	r.add(levelOf(node), do, "%s is down%s, because it fails its health check: %s", node.ID, withItsSlots(node), failure)
}

// tlsAdvice names both ways for a static node that has failed a handshake.
func tlsAdvice(f *Facts, id api.NodeID, address string) string {
	return fmt.Sprintf("the cluster has TLS: give the server a certificate (stead pki issue node %s%s), or register it again at %s (stead nodes sync --plain-http)",
		id, serviceFlag(f), api.NodeAddress(address, false, true))
}

// lacksCertificate reports whether a static node has shown the doctor no certificate.
func lacksCertificate(f *Facts, id api.NodeID) bool {
	return slices.ContainsFunc(f.Certificates, func(c Certificate) bool { return c.Owner == "node "+string(id) && c.Static && c.IsMissing })
}

// lacksOwnBeats reports whether a node is down because its user's program sends no beats. That user may not know that it has to.
func lacksOwnBeats(f *Facts, node api.Node) bool {
	isOwn := f.Cluster.Settings.State == api.StateNone && nodeadvice.IsByHand(node.Registration)
	return isOwn && node.Lease == api.LeaseBeat && node.Status == api.NodeDown
}

func reportMissingBeats(f *Facts, r *report, node api.Node) {
	do := fmt.Sprintf("start the program that sends its beats; if it has none, let the members check its health: %s%s",
		nodeadvice.RegisterStatic(memberURL(f), node.Registration, "/"), orTakeOut(f, node))
	r.add(levelOf(node), do, "%s is down%s, because it sends no beats", node.ID, withItsSlots(node))
}

// orCorrectAddress says how to correct the first static node that cannot be reached, and counts as up because nothing checks it.
func orCorrectAddress(f *Facts) string {
	if f.Nodes == nil {
		return ""
	}
	for _, node := range f.Nodes.Nodes {
		isShut := func(port Port) bool { return port.Address == api.HostPort(node.Address) && port.Err != nil }
		if node.Lease == api.LeaseNone && node.Check == nil && slices.ContainsFunc(f.Ports, isShut) {
			return fmt.Sprintf("; or register %s again, with the right address and a health check: %s",
				node.ID, nodeadvice.RegisterStatic(memberURL(f), node.Registration, "/"))
		}
	}
	return ""
}

func withItsSlots(node api.Node) string {
	if node.Slots == 0 {
		return ""
	}
	return fmt.Sprintf(" and holds %d slots", node.Slots)
}

// orTakeOut says how to go on without a node, if the cluster can.
func orTakeOut(f *Facts, node api.Node) string {
	switch {
	case node.Slots == 0:
		return fmt.Sprintf("; or stead nodes remove %s", node.ID)
	case canDrain(f, node.ID):
		return fmt.Sprintf("; or give its slots to others, without their state: stead nodes drain %s", node.ID)
	}
	return ""
}

// memberURL returns the base URL of the service's API at a member, one that has responded if there is any.
func memberURL(f *Facts) string {
	var prefix string
	if f.Cluster.Settings.Added {
		prefix = api.ServicesPrefix + f.Cluster.Settings.Service
	}
	for _, member := range f.Members {
		if member.Err == nil && member.API != "" {
			return member.API + prefix
		}
	}
	return "http://MEMBER" + prefix
}

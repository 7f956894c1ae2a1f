package decide

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
)

// Server is an entry of a source.
type Server struct {
	ID      api.NodeID
	Address string // host:port, or h2c://host:port
	// Alias is the id that the server has in other answers: SRV records can name a host with one port, or with several. A node with that id
	// and the server's port is this server.
	Alias api.NodeID
}

// Answer is what a source lists. No two servers have the same id.
type Answer struct {
	Servers []Server
	// Unresolved are servers that the source names, but whose addresses it has not told. Their nodes stay as they are.
	Unresolved []api.NodeID
	// LacksIPv4 and LacksIPv6 say that the source has not told its servers of that kind. Their nodes stay as they are.
	LacksIPv4, LacksIPv6 bool
	// Failures say why the answer is not whole.
	Failures []string
	// IsSample says that the source may list only some of its servers, without saying so.
	IsSample bool
	// Others is nil unless the source knows every server that exists. It then has those that should get no new requests, and any other
	// server has ended.
	Others map[Place]Fate
}

// Place is a server that has an IP address.
type Place struct {
	ID api.NodeID
	IP netip.Addr
}

// Fate is what an answer says about the server of a node.
type Fate int

// The fates. The last two are the source's own word, so they count however many servers have them.
const (
	Unaffected Fate = iota // the answer lists the server, says nothing about it, or is of another source
	Doubtful               // a sample lacks the server, which may be chance
	Missing                // the source does not list it
	Stopping               // it is about to end, and may still serve
	Ended                  // another server may have its address
)

// fateOf returns the fate of a node's server that the answer does not list.
func (a Answer) fateOf(node api.Node) Fate {
	switch {
	case a.omits(node):
		return Unaffected
	case a.IsSample:
		return Doubtful
	case a.Others == nil:
		return Missing
	}
	address, _ := netip.ParseAddrPort(api.HostPort(node.Address)) // such a source has made the node with an IP address
	if fate, exists := a.Others[Place{node.ID, address.Addr()}]; exists {
		return fate
	}
	return Ended
}

// omits reports whether the answer says nothing about a node that it does not list.
func (a Answer) omits(node api.Node) bool {
	address, err := netip.ParseAddrPort(api.HostPort(node.Address))
	isOfLackingKind := a.LacksIPv4 && address.Addr().Is4() || a.LacksIPv6 && address.Addr().Is6()
	return err == nil && isOfLackingKind || slices.Contains(a.Unresolved, node.ID)
}

// identify returns the servers, each with the id of its node if it has one.
func (a Answer) identify(nodes map[api.NodeID]api.Node) []Server {
	servers := slices.Clone(a.Servers)
	for i, server := range servers {
		port := portOf(server.Address)
		if portOf(nodes[server.ID].Address) == port || portOf(nodes[server.Alias].Address) != port {
			continue
		}
		if !slices.ContainsFunc(servers, func(s Server) bool { return s.ID == server.Alias }) {
			servers[i].ID = server.Alias
		}
	}
	return servers
}

func portOf(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }

// IsEmpty reports whether the answer says nothing, so that the source has probably failed.
func (a Answer) IsEmpty() bool { return len(a.Servers) == 0 && a.Others == nil }

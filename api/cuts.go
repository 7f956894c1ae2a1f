package api

import (
	"slices"
	"time"
)

// Kinds of changes that begin and end the time in which a node or a proxy is cut off. The change of a proxy has no Node.
const (
	ChangeKindCutOff    = "cutoff"
	ChangeKindReconnect = "reconnect"
)

// LinksMax is the maximum length of Links.Unreached, CheckOrder.Nodes, and each list of LinkChecks.
const LinksMax = 256

// LinkCheckInterval is the time between two checks of a node by a proxy, and how long one takes at most.
const LinkCheckInterval = 500 * time.Millisecond

// CheckOrder asks a proxy to check its links.
type CheckOrder struct {
	Nodes []NodeID `json:"nodes"` // that the proxy is to check, at most LinksMax
}

// LinkChecks has the results of a proxy's last checks. A node passes if it has just responded to a request, or accepts a TCP connection.
// In mode none, it also passes while it acknowledges packets of an open connection. A node without a result is in neither list.
type LinkChecks struct {
	Reached   []NodeID `json:"reached,omitempty"`   // the nodes that have passed
	Unreached []NodeID `json:"unreached,omitempty"` // the nodes that have not
	// Served are those of Reached whose server has just responded without an error, or has taken a connection while it had no requests.
	Served []NodeID `json:"served,omitempty"`
}

// Callers are processes that connect to a node.
type Callers struct {
	Nodes   []NodeID  `json:"nodes,omitempty"`   // by id
	Proxies []ProxyID `json:"proxies,omitempty"` // by id
}

// IsZero reports whether there are none.
func (c Callers) IsZero() bool { return len(c.Nodes) == 0 && len(c.Proxies) == 0 }

// Names returns each caller's role and id, such as "proxy p1".
func (c Callers) Names() (names []string) {
	for _, id := range c.Nodes {
		names = append(names, "node "+string(id))
	}
	for _, id := range c.Proxies {
		names = append(names, "proxy "+string(id))
	}
	return names
}

// LimitLinks returns the first LinksMax ids of a report, sorted and each once. It modifies sent.
func LimitLinks(sent []NodeID) []NodeID {
	sent = sent[:min(len(sent), LinksMax)]
	slices.Sort(sent)
	return slices.Compact(sent)
}

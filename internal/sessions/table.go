package sessions

import (
	"math/bits"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// Node is a node of the ring, with its tag.
type Node struct {
	ring.Node
	Tag Tag
}

// IsGone reports whether the sessions of a node have ended. Those of a nil node have.
func (n *Node) IsGone() bool { return n == nil || n.Resets && n.Status == ring.StatusDown }

// Table has the tags and the weights of one ring. It is immutable.
type Table struct {
	Rule api.SessionRule

	byTag   map[Tag]*Node
	byID    map[api.NodeID]*Node
	up      shares
	hashKey string
}

// NewTable returns the table of a ring, or nil if its service has no sessions.
func NewTable(view *ring.View) (*Table, *api.Problem) {
	if !view.Settings.HasSessions() {
		return nil, nil
	}
	rule, problem := view.Settings.Sessions.Rule()
	if problem != nil {
		return nil, problem
	}
	t := &Table{Rule: rule, hashKey: view.Settings.HashKey, byTag: make(map[Tag]*Node), byID: make(map[api.NodeID]*Node)}
	for _, listed := range view.Table.Nodes {
		if listed.ID == "" {
			continue
		}
		node := &Node{Node: listed, Tag: TagOf(view.Settings.HashKey, listed.ID)}
		t.byTag[node.Tag], t.byID[node.ID] = node, node
		if node.Status == ring.StatusUp {
			t.up.add(node)
		}
	}
	return t, nil
}

// Node returns the node with an id, or nil.
func (t *Table) Node(id api.NodeID) *Node { return t.byID[id] }

// TagOf returns the tag of a node, which may be that of a newer ring.
func (t *Table) TagOf(id api.NodeID) Tag {
	if node := t.byID[id]; node != nil {
		return node.Tag
	}
	return TagOf(t.hashKey, id)
}

// Masks returns the key rules, and one that finds the id of a session in a path. Logs hide what these find. The table may be nil.
func (t *Table) Masks(rules []api.KeyRule) []api.KeyRule {
	if t == nil || t.Rule.Source != api.SessionInLocation {
		return rules
	}
	return append(slices.Clip(rules), api.KeyRule{Source: api.KeyFromPath, Prefix: t.Rule.Name, Subtree: true})
}

// Choose returns the node for a new session, or nil if none is up. The caller counts the turns, of which each node gets a share by its
// weight. A node that has failed for this request is chosen only if all have.
func (t *Table) Choose(turn uint64, failed []api.NodeID) *Node {
	if len(failed) == 0 {
		return t.up.at(turn)
	}
	var others shares
	for _, node := range t.up.nodes {
		if !slices.Contains(failed, node.ID) {
			others.add(node)
		}
	}
	if len(others.nodes) == 0 {
		return t.up.at(turn)
	}
	return others.at(turn)
}

// shares lays the weights of some nodes end to end.
type shares struct {
	nodes []*Node
	ends  []uint64
	total uint64
}

func (s *shares) add(node *Node) {
	s.total += uint64(max(api.WeightMin, node.Weight))
	s.nodes, s.ends = append(s.nodes, node), append(s.ends, s.total)
}

// goldenStep is 2^64 divided by the golden ratio. Its multiples spread evenly, so that any few turns in a row follow the weights.
const goldenStep = 0x9E3779B97F4A7C15

func (s *shares) at(turn uint64) *Node {
	if len(s.nodes) == 0 {
		return nil
	}
	point, _ := bits.Mul64(turn*goldenStep, s.total)
	i, _ := slices.BinarySearch(s.ends, point+1)
	return s.nodes[i]
}

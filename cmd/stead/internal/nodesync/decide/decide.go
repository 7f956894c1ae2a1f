// Package decide says which steps make the static nodes of a cluster equal to a source's answer.
//
// It reads and writes nothing, and remembers nothing. The cluster has all that must last: a node's meta names its source, UnlistedSince says
// since when the source has lacked it, and GoneSince tells a drain of this package from an operator's. So every copy of stead nodes sync
// decides the same, once it has watched for Rules.MissingFor.
//
// Only the source brings a server back: the members keep an unlisted node down, whatever its check says.
package decide

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// Rules are the operator's choices.
type Rules struct {
	Source string // the value of api.MetaSource
	// Check and OnDown are for all nodes. Without them, a node keeps what it has, and a new one gets a tcp check and the cluster's default.
	Check  *api.Check
	OnDown api.OnDown
	// H2C says that all servers speak HTTP/2 without an upgrade, and Plain that they have no TLS although the cluster has.
	H2C, Plain bool
	// MissingFor is how long samples must lack a server that is not down, before it counts as gone.
	MissingFor time.Duration
	// WatchedSince is when that time begins at the earliest: two samples say nothing about the time between them.
	WatchedSince time.Time
	// RemoveAfter is how long a node that is gone stays drained, and so can get its slots back.
	RemoveAfter time.Duration
	// AllowsLoss is the operator's confirmation that more than half of the nodes may be gone.
	AllowsLoss bool
}

// Step changes one node.
type Step struct {
	Action       api.SourceAction `json:"action"`
	Node         api.NodeID       `json:"node"`
	Address      string           `json:"address"`
	Registration api.Registration `json:"-"`
}

// Plan is a decision. Its steps are right only while the cluster has no other change.
type Plan struct {
	Steps []Step `json:"steps"`
	// Notes are about nodes that only an operator may take out.
	Notes []string `json:"notes,omitempty"`
	// Doubts are about healthy servers that a sample lacks.
	Doubts []string `json:"doubts,omitempty"`
	// Problems say why the nodes will still differ from the source.
	Problems []string `json:"problems,omitempty"`
	// NeedsConfirmation says that Rules.AllowsLoss would add steps.
	NeedsConfirmation bool `json:"needs_confirmation,omitempty"`
}

// decision has what the parts of Decide share.
type decision struct {
	Rules
	Plan
	now       time.Time
	nodes     map[api.NodeID]api.Node
	at        map[string][]api.Node   // by host:port
	listers   map[string][]api.NodeID // the servers, by host:port
	fates     map[api.NodeID]Fate     // of the source's nodes that it does not list
	isOmitted map[api.NodeID]bool     // those of them about which it says nothing
	isHeld    bool                    // too many are missing
}

// Decide returns the plan for an answer. now is the cluster's time.
func Decide(rules Rules, answer Answer, nodes []api.Node, now time.Time) Plan {
	d := decision{
		Rules: rules, Problems: slices.Clone(answer.Failures), now: now,
		nodes: make(map[api.NodeID]api.Node), at: make(map[string][]api.Node), listers: make(map[string][]api.NodeID),
		fates: make(map[api.NodeID]Fate), isOmitted: make(map[api.NodeID]bool),
	}
	if answer.IsEmpty() {
		d.problem("%s lists no server, so all nodes stay", rules.Source)
		return d.Plan
	}
	for _, node := range nodes {
		d.nodes[node.ID] = node
		d.at[api.HostPort(node.Address)] = append(d.at[api.HostPort(node.Address)], node)
		if d.owns(node) {
			d.fates[node.ID], d.isOmitted[node.ID] = d.resolveDoubt(node, answer.fateOf(node)), answer.omits(node)
		}
	}
	servers := answer.identify(d.nodes)
	slices.SortFunc(servers, func(a, b Server) int { return cmp.Or(d.rank(a)-d.rank(b), cmp.Compare(a.ID, b.ID)) })
	for _, server := range servers {
		d.listers[api.HostPort(server.Address)] = append(d.listers[api.HostPort(server.Address)], server.ID)
		d.fates[server.ID], d.isOmitted[server.ID] = Unaffected, false
	}
	lost := d.countLoss(servers)
	d.isHeld = lost.isMost() && !rules.AllowsLoss
	for _, server := range servers {
		d.keep(server)
	}
	for _, node := range nodes {
		if d.fates[node.ID] != Unaffected {
			d.release(node)
		}
	}
	if d.NeedsConfirmation {
		d.problem("%d of %d nodes are gone from %s and not replaced, which is more than half, so all nodes stay", lost.gone, lost.of, rules.Source)
	}
	return d.Plan
}

// resolveDoubt counts a server that a sample lacks as missing if it is down, or if all samples have lacked it for long enough.
func (d *decision) resolveDoubt(node api.Node, fate Fate) Fate {
	isDue := d.now.Sub(cmp.Or(node.UnlistedSince, d.now)) >= d.MissingFor && d.now.Sub(d.WatchedSince) >= d.MissingFor
	if fate == Doubtful && (isDue || node.Status == api.NodeDown || !node.GoneSince.IsZero()) {
		return Missing
	}
	return fate
}

func (d *decision) owns(node api.Node) bool { return node.Source() == d.Source }

// rank puts servers last whose address another node has. That node may move away first, and then need not go down.
func (d *decision) rank(server Server) int {
	if slices.ContainsFunc(d.at[api.HostPort(server.Address)], func(node api.Node) bool { return node.ID != server.ID }) {
		return 1
	}
	return 0
}

// keep adds the steps for a server that the source lists.
func (d *decision) keep(server Server) {
	if !d.mayRegister(server) {
		return
	}
	node, exists := d.nodes[server.ID]
	wanted := d.registration(server)
	step := Step{Node: server.ID, Address: wanted.Address, Registration: wanted}
	switch {
	case !exists:
		d.add(api.SourceAdd, step)
	case node.Address != wanted.Address:
		d.add(api.SourceMove, step)
	case !reflect.DeepEqual(wanted, node.Registration) || d.isDisplaced(node):
		d.add(api.SourceUpdate, step)
	case !node.UnlistedSince.IsZero() && node.GoneSince.IsZero(): // all other steps imply it
		d.add(api.SourceRelist, step)
	}
	if !node.GoneSince.IsZero() {
		d.add(api.SourceUndrain, step)
	}
}

// mayRegister reports whether a server's id and address are the source's to give. If they are not, the plan says why.
func (d *decision) mayRegister(server Server) bool {
	address := api.HostPort(server.Address)
	if node, exists := d.nodes[server.ID]; exists && !d.owns(node) {
		d.problem("node %s was not made from %s; to replace it: stead nodes drain %[1]s && stead nodes remove %[1]s", node.ID, d.Source)
		return false
	}
	if listers := d.listers[address]; len(listers) > 1 {
		if server.ID == listers[0] {
			d.problem("%s lists both %s and %s at %s, so neither changes", d.Source, listers[0], listers[1], address)
		}
		return false
	}
	for _, other := range d.at[address] {
		if !d.owns(other) {
			d.problem("node %s has the address of %s, and was not made from %s; to replace it: stead nodes drain %[1]s && stead nodes remove %[1]s",
				other.ID, server.ID, d.Source)
			return false
		}
		if d.isHeld && d.fates[other.ID] == Missing && other.Status != api.NodeDown {
			d.NeedsConfirmation = true // the registration would take that node down
			return false
		}
	}
	return true
}

// registration returns what a server's node should be. It keeps what an operator has added.
func (d *decision) registration(server Server) api.Registration {
	node := d.nodes[server.ID]
	r := node.Registration
	r.ID, r.Address, r.Lease = server.ID, api.NodeAddress(server.Address, d.H2C, d.Plain), api.LeaseNone
	r.OnDown = cmp.Or(d.OnDown, r.OnDown)
	r.Check = api.Registration{Check: cmp.Or(d.Check, r.Check, &api.Check{TCP: true})}.WithDefaults().Check
	r.Meta = map[string]string{api.MetaSource: d.Source}
	maps.Copy(r.Meta, node.Meta)
	return r
}

// isDisplaced reports whether another node keeps a node down, by having its address. A registration claims the address again.
func (d *decision) isDisplaced(node api.Node) bool {
	isRunning := func(other api.Node) bool { return other.Status != api.NodeDown }
	return node.Status == api.NodeDown && (node.DisplacedBy != "" || slices.ContainsFunc(d.at[api.HostPort(node.Address)], isRunning))
}

// release adds the steps for a node whose server is not listed.
func (d *decision) release(node api.Node) {
	step, action := Step{Node: node.ID, Address: node.Address}, d.takeOut(node)
	if action != "" {
		d.add(action, step)
	}
	switch {
	case action == api.SourceRemove:
	case d.fates[node.ID] == Ended && node.Status != api.NodeDown:
		d.add(api.SourceEnd, step)
	case action == "" && node.UnlistedSince.IsZero(): // all other steps imply it
		d.add(api.SourceUnlist, step)
	}
}

// takeOut returns what takes the slots from such a node now, or "".
func (d *decision) takeOut(node api.Node) api.SourceAction {
	switch fate := d.fates[node.ID]; {
	case fate == Doubtful:
		d.Doubts = append(d.Doubts, fmt.Sprintf("%s is missing from %s; it counts as gone once it is down, or --watch has missed it for %v",
			node.ID, d.Source, api.Duration(d.MissingFor)))
	case node.Maintenance != nil: // an operator expects it back
	case isDrainedByOperator(node):
		d.note("%s is gone from %s, and an operator has drained it; if it will not return: stead nodes remove %[1]s", node.ID, d.Source)
	case node.OnDown != api.OnDownReset:
		d.note("%s is gone from %s, and its slots wait for it; to give up their state: stead nodes drain %[1]s && stead nodes remove %[1]s", node.ID, d.Source)
	case node.Draining && (d.now.Sub(node.GoneSince) < d.RemoveAfter || node.Slots > 0): // no other node could take its slots
	case d.isHeld && fate == Missing:
		d.NeedsConfirmation = true
	case node.Draining:
		return api.SourceRemove
	default:
		return api.SourceDrain
	}
	return ""
}

func isDrainedByOperator(node api.Node) bool { return node.Draining && node.GoneSince.IsZero() }

func (p *Plan) add(action api.SourceAction, step Step) {
	step.Action = action
	p.Steps = append(p.Steps, step)
}

func (p *Plan) note(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

func (p *Plan) problem(format string, args ...any) {
	p.Problems = append(p.Problems, fmt.Sprintf(format, args...))
}

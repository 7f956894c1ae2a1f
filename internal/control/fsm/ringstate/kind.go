package ringstate

import (
	"cmp"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
)

// Kinds returns the kinds of service that new nodes may have, in order: the one that an operator has set, or else those of the
// registered nodes. If there is none, a node may have any kind.
func (n *Nodes) Kinds() []api.Kind {
	if n.kind != "" {
		return []api.Kind{n.kind}
	}
	return n.kinds()
}

// CheckKind refuses a node of another kind of service than the cluster's. Kinds that mix are accepted unless an operator has set one.
// The leader calls it before it proposes a registration. From clusterinfo.KindLevel on, Register calls it too, which also decides between nodes
// that register at the same time.
func (a Admission) CheckKind(r api.Registration) *api.Problem {
	kind := r.Kind()
	if kind == "" || r.Cluster != "" && r.Cluster != a.info.Cluster || a.nodes.keepsKind(r) {
		return nil
	}
	allowed := a.nodes.Kinds()
	if len(allowed) == 0 || slices.Contains(allowed, kind) || a.nodes.kind == "" && slices.ContainsFunc(allowed, kind.MixesWith) {
		return nil
	}
	var names []string
	for _, other := range allowed {
		names = append(names, other.Describe())
	}
	next := "start the node like the cluster's other nodes; or, if it belongs to another cluster, correct --control and use an empty --data-dir"
	if a.nodes.Get(r.ID) != nil {
		next = "start the node as before"
	}
	if (SetKind{Kind: kind, Force: true}).check(a.nodes, a.info.Settings) == nil {
		next += "; to change the kind of all nodes: stead cluster set kind=" + string(kind)
	}
	return api.NewProblem(api.CodeServiceMismatch, "the nodes of this cluster are of kind %s, and this one is of kind %s",
		strings.Join(names, " and "), kind.Describe()).InField("kind").WithNext("%s", next)
}

// ChosenKind returns the kind that an operator has set, or "".
func (n *Nodes) ChosenKind() api.Kind { return n.kind }

// keepsKind reports whether a registered node returns with the kind that it had, or names its kind for the first time after an upgrade.
// Such a node may have the only copy of some state, so the kinds of other nodes must not keep it out.
func (n *Nodes) keepsKind(r api.Registration) bool {
	known := n.Get(r.ID)
	if known == nil {
		return false
	}
	was := known.Registration
	return was.Kind() == r.Kind() || was.Kind() == "" && (was.StoreID == r.StoreID || was.Volatile && r.Volatile)
}

// CheckServedBy refuses a kind whose nodes could not serve the state of this cluster, if they got it from a backup.
func (n *Nodes) CheckServedBy(kind api.Kind) *api.Problem {
	had := n.Kinds()
	if kind == "" || len(had) == 0 || slices.ContainsFunc(had, kind.Serves) {
		return nil
	}
	return api.NewProblem(api.CodeServiceMismatch, "it is of kind %s, and the state is of kind %s", kind.Describe(), had[0].Describe())
}

// SetKind sets the kind of service that new nodes must have. Registered nodes keep their kind, or change to this one.
type SetKind struct {
	Kind api.Kind `json:"kind"`
	// Force allows a kind that does not serve all state of the registered nodes.
	Force bool `json:"force,omitempty"`
}

func (c SetKind) apply(t *Txn) *api.Problem {
	if c.Kind != "" && c.Kind == t.state.Nodes.kind {
		t.changes.Note = "the cluster has this kind already"
		return nil
	}
	if problem := c.check(t.state.Nodes, t.info.Settings); problem != nil {
		return problem
	}
	change := t.changes.Add("settings", "", api.ChangeDone)
	change.Detail, change.Lossy = "kind "+string(c.Kind), c.unserved(t.state.Nodes) != ""
	if had := t.state.Nodes.Kinds(); len(had) > 0 && t.info.Level >= api.PastSettingsLevel {
		change.Detail = api.SettingChange{Name: "kind", Before: string(had[0]), After: string(c.Kind)}.String()
	}
	t.state.Nodes.kind = c.Kind
	if slices.ContainsFunc(t.state.Nodes.kinds(), func(kind api.Kind) bool { return kind != c.Kind }) {
		t.changes.Note = "restart the nodes one after another, as kind " + c.Kind.Describe()
	}
	return nil
}

func (c SetKind) check(nodes *Nodes, settings api.Settings) *api.Problem {
	if problem := cmp.Or(c.Kind.Validate(), settings.Groups.CheckKind(c.Kind)); problem != nil {
		return problem
	}
	if c.Kind == api.KindRooms { // members of the last release refuse it, and all must apply a command alike
		return api.NewProblem(api.CodeSettingFixed, "a cluster cannot change to the kind %s", c.Kind.Describe()).
			InField("kind").WithNext("found another cluster for such nodes: stead control --state hooks")
	}
	if !c.Kind.RunsWith(settings.State) {
		return api.NewProblem(api.CodeSettingFixed, "nodes of kind %s cannot run in a cluster with state %s", c.Kind.Describe(), settings.State).
			InField("kind").WithNext("found another cluster for them")
	}
	for _, kind := range nodes.kinds() {
		if settings.State == api.StateManaged && !c.Kind.Reads(kind) {
			return api.NewProblem(api.CodeSettingFixed, "nodes of kind %s cannot read the state of those of kind %s", c.Kind.Describe(), kind.Describe()).
				InField("kind").WithNext("found another cluster for them; or, if that state may be lost, first remove the nodes of kind %s", kind)
		}
	}
	if kind := c.unserved(nodes); kind != "" && !c.Force {
		return api.NewProblem(api.CodeSettingGuarded, "nodes of kind %s would not serve all state of those of kind %s", c.Kind.Describe(), kind.Describe()).
			InField("kind")
	}
	return nil
}

// unserved returns a kind of registered nodes whose state the new kind does not serve, or "".
func (c SetKind) unserved(nodes *Nodes) api.Kind {
	for _, kind := range nodes.kinds() {
		if !c.Kind.Serves(kind) {
			return kind
		}
	}
	return ""
}

package fsm

import (
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
)

// KindLevel is the level from which on the cluster's kind of service can be set, and the state machine refuses other kinds.
const KindLevel = 10

// Kinds returns the kinds of service that new nodes may have, in order: the one that an operator has set, or else those of the
// registered nodes. If there is none, a node may have any kind.
func (s *State) Kinds() []api.Kind {
	if s.kind != "" {
		return []api.Kind{s.kind}
	}
	return s.nodes.kinds()
}

// CheckKind refuses a node of another kind of service than the cluster's. Kinds that mix are accepted unless an operator has set one.
// The leader calls it before it proposes a registration. From KindLevel on, Register calls it too, which also decides between nodes
// that register at the same time.
func (s *State) CheckKind(r api.Registration) *api.Problem {
	kind := r.Kind()
	if kind == "" || r.Cluster != "" && r.Cluster != s.Cluster || s.nodes.keepsKind(r) {
		return nil
	}
	allowed := s.Kinds()
	if len(allowed) == 0 || slices.Contains(allowed, kind) || s.kind == "" && slices.ContainsFunc(allowed, kind.MixesWith) {
		return nil
	}
	var names []string
	for _, other := range allowed {
		names = append(names, other.Describe())
	}
	next := "start the node like the cluster's other nodes; or, if it belongs to another cluster, correct --control and use an empty --data-dir"
	if s.Node(r.ID) != nil {
		next = "start the node as before"
	}
	if (SetKind{Kind: kind, Force: true}).check(s) == nil {
		next += "; to change the kind of all nodes: stead cluster set kind=" + string(kind)
	}
	return api.NewProblem(api.CodeServiceMismatch, "the nodes of this cluster are of kind %s, and this one is of kind %s",
		strings.Join(names, " and "), kind.Describe()).InField("kind").WithNext("%s", next)
}

// keepsKind reports whether a registered node returns with the kind that it had, or names its kind for the first time after an upgrade.
// Such a node may have the only copy of some state, so the kinds of other nodes must not keep it out.
func (n *nodeTable) keepsKind(r api.Registration) bool {
	known := n.get(r.ID)
	if known == nil {
		return false
	}
	was := known.Registration
	return was.Kind() == r.Kind() || was.Kind() == "" && (was.StoreID == r.StoreID || was.Volatile && r.Volatile)
}

// checkServedBy refuses a kind whose nodes could not serve the state of this cluster, if they got it from a backup.
func (s *State) checkServedBy(kind api.Kind) *api.Problem {
	had := s.Kinds()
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

func (c SetKind) apply(t *txn) *api.Problem {
	if c.Kind != "" && c.Kind == t.state.kind {
		t.result.Note = "the cluster has this kind already"
		return nil
	}
	if problem := c.check(&t.state); problem != nil {
		return problem
	}
	t.state.kind = c.Kind
	change := t.addChange("settings", "", api.ChangeDone)
	change.Detail, change.Lossy = "kind "+string(c.Kind), c.unserved(&t.state) != ""
	if slices.ContainsFunc(t.state.nodes.kinds(), func(kind api.Kind) bool { return kind != c.Kind }) {
		t.result.Note = "restart the nodes one after another, as kind " + c.Kind.Describe()
	}
	return nil
}

func (c SetKind) check(s *State) *api.Problem {
	if problem := c.Kind.Validate(); problem != nil {
		return problem
	}
	if c.Kind == api.KindRooms { // members of the same level may not know it, and all must refuse alike
		return api.NewProblem(api.CodeSettingFixed, "a cluster cannot change to the kind %s", c.Kind.Describe()).
			InField("kind").WithNext("found another cluster for such nodes: stead control --state hooks")
	}
	if !c.Kind.RunsWith(s.Settings.State) {
		return api.NewProblem(api.CodeSettingFixed, "nodes of kind %s cannot run in a cluster with state %s", c.Kind.Describe(), s.Settings.State).
			InField("kind").WithNext("found another cluster for them")
	}
	for _, kind := range s.nodes.kinds() {
		if s.Settings.State == api.StateManaged && !c.Kind.Reads(kind) {
			return api.NewProblem(api.CodeSettingFixed, "nodes of kind %s cannot read the state of those of kind %s", c.Kind.Describe(), kind.Describe()).
				InField("kind").WithNext("found another cluster for them; or, if that state may be lost, first remove the nodes of kind %s", kind)
		}
	}
	if kind := c.unserved(s); kind != "" && !c.Force {
		return api.NewProblem(api.CodeSettingGuarded, "nodes of kind %s would not serve all state of those of kind %s", c.Kind.Describe(), kind.Describe()).
			InField("kind")
	}
	return nil
}

// unserved returns a kind of registered nodes whose state the new kind does not serve, or "".
func (c SetKind) unserved(s *State) api.Kind {
	for _, kind := range s.nodes.kinds() {
		if !c.Kind.Serves(kind) {
			return kind
		}
	}
	return ""
}

package ringstate

import (
	"cmp"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
)

// Admission decides whether a node may register.
type Admission struct {
	info         *clusterinfo.Info
	nodes        *Nodes
	tenants      Requirements
	isInRecovery bool
}

// Requirements are those that the tenants' data and programs have of a node.
type Requirements interface {
	// CheckRegistration refuses a node that could not serve the tenants.
	CheckRegistration(api.Registration) *api.Problem
}

// Admission returns the rules for registrations.
func (v View) Admission(tenants Requirements) Admission {
	return Admission{info: v.info, nodes: v.Nodes, tenants: tenants, isInRecovery: v.InRecovery()}
}

// Check refuses a node that cannot be part of this cluster: one with another service, kind, state or number of
// slots, one at the address of another node, or one at an address that members of an earlier version do not understand.
func (a Admission) Check(r api.Registration) *api.Problem {
	if usesH2C(r) && a.info.Level < clusterinfo.H2CLevel {
		return api.NewProblem(api.CodeUnsupported, "addresses with %s need level %d, the cluster is at level %d", api.SchemeH2C, clusterinfo.H2CLevel, a.info.Level).
			InField("address")
	}
	if api.IsPlain(r.Address) && a.info.Level < api.PlainLevel {
		return api.NewProblem(api.CodeUnsupported, "addresses with %s need level %d, the cluster is at level %d", api.SchemePlain, api.PlainLevel, a.info.Level).
			InField("address")
	}
	if a.info.Level >= clusterinfo.KindLevel {
		if problem := a.CheckKind(r); problem != nil {
			return problem
		}
	}
	if problem := cmp.Or(a.checkStateKind(r), a.tenants.CheckRegistration(r), a.checkCache(r), a.info.Settings.Groups.CheckKind(r.Kind())); problem != nil {
		return problem
	}
	if r.Cluster != "" && r.Cluster != a.info.Cluster {
		return api.NewProblem(api.CodeWrongCluster, "this is cluster %s, the node belongs to %s", a.info.Cluster, r.Cluster).InField("cluster")
	}
	if r.Service != "" && r.Service != a.info.Settings.Service {
		return api.NewProblem(api.CodeServiceMismatch, "this cluster serves %s, not %s", a.info.Settings.Service, api.Truncate(r.Service)).InField("service")
	}
	if r.SlotBits != 0 && r.SlotBits != a.info.Settings.SlotBits {
		return api.NewProblem(api.CodeRingGeometry, "this ring has 2^%d slots, not 2^%d", a.info.Settings.SlotBits, r.SlotBits).InField("slot_bits")
	}
	for _, other := range a.nodes.byIndex {
		if other == nil || other.Registration.ID == r.ID || other.Status == api.NodeDown || other.notSeenSinceRestore() {
			continue
		}
		if api.HostPort(other.Registration.Address) == api.HostPort(r.Address) && !a.yieldsTo(other, r) {
			return api.NewProblem(api.CodeAddressInUse, "node %s is registered at %s", other.Registration.ID, r.Address).InField("address").
				WithNext("use another address; or, if that node is gone: stead nodes remove %s", other.Registration.ID)
		}
	}
	return nil
}

// checkStateKind refuses a node whose State setting differs from the cluster's. In a managed cluster a node must also
// send heartbeats and name its store.
func (a Admission) checkStateKind(r api.Registration) *api.Problem {
	kind := r.State
	if kind == "" {
		kind = api.StateNone
	}
	switch {
	case kind != a.info.Settings.State && kind == api.StateNone:
		return api.NewProblem(api.CodeServiceMismatch, "in this cluster nodes hand over their state (%s), and this node does not", a.info.Settings.State).
			InField("state").WithNext("%s", a.OwnServerAdvice())
	case kind != a.info.Settings.State:
		return api.NewProblem(api.CodeServiceMismatch, "this cluster has state %s, the node %s", a.info.Settings.State, api.Truncate(string(kind))).InField("state").
			WithNext("found a cluster for it: stead control --state %s", api.Truncate(string(kind)))
	case a.info.HandsOver() && r.Lease == api.LeaseNone:
		return api.NewProblem(api.CodeInvalid, "with state %s every node must send heartbeats", a.info.Settings.State).InField("lease").
			WithNext("%s", a.OwnServerAdvice())
	case a.info.HandsOver() && r.StoreID == "":
		return api.NewProblem(api.CodeInvalid, "with state %s every node must name its store", a.info.Settings.State).InField("store_id").
			WithNext("%s", a.OwnServerAdvice())
	}
	return nil
}

// OwnServerAdvice says what to do with a server that cannot be a node here, because the cluster's nodes hand over their state.
func (a Admission) OwnServerAdvice() string {
	flags := "--per-key, --sqlite or --memory-state"
	if a.info.Settings.State == api.StateHooks {
		flags = "--hooks or --move-when-idle"
	}
	return "to register a server as it is, start a cluster of state none in place of this one: stead dev --state none --nodes 0 " +
		"(in production: stead control --state none). To have Stead move its state, run it behind stead sidecar with " + flags +
		"; stead dev --help shows how to try that"
}

// Repeats returns the node if a registration repeats that of a static node or of the node's running process, and so changes nothing.
// Otherwise, and whenever that is not certain, it returns nil.
func (a Admission) Repeats(r api.Registration) *Node {
	known := a.nodes.Get(r.ID)
	if known == nil || r.StoreID != known.Registration.StoreID || !known.isSameProcess(r) && !a.nodes.repeatsStatic(known, r) {
		return nil
	}
	if a.isInRecovery || a.Check(r) != nil {
		return nil
	}
	return known
}

func usesH2C(registration api.Registration) bool {
	_, h2c := api.SplitH2C(registration.Address)
	return h2c
}

package controlplane

import (
	"cmp"
	"net"
	"net/netip"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/liveness"
)

// storeSilenceMin is how long a node must have been silent before its store may be registered at another address.
const storeSilenceMin = time.Second

// CheckNode refuses a registration whose address is outside the allow-list, whose kind is not the cluster's, whose build is too old,
// or whose store is a copy of a running node's.
func (b *beats) CheckNode(registration api.Registration) *api.Problem {
	if problem := checkAddress(registration, b.nodeCIDRs); problem != nil {
		return problem
	}
	state := b.local.State()
	if problem := cmp.Or(state.Admission().CheckKind(registration), state.Ring().CheckOldData(registration)); problem != nil {
		return problem
	}
	if registration.Surveying {
		return b.awaitSurvey()
	}
	if leader := b.local.leading.Load(); leader != nil {
		if problem := leader.builds.checkNode(registration); problem != nil {
			return problem
		}
	}
	return b.checkCopy(registration, time.Now())
}

// awaitSurvey has the delay of a plan for new nodes begin again, because another node is about to register.
func (b *beats) awaitSurvey() *api.Problem {
	if leader := b.local.leading.Load(); leader != nil {
		leader.hasSurvey.Store(true)
	}
	return api.NewProblem(api.CodeExistingData, "the node has yet to find out which slots its service holds").InField("surveying").
		WithNext("register when it knows")
}

// checkAddress refuses addresses outside allowed, unless that is empty. A name could resolve to any address, so with an
// allow-list only IP addresses are accepted.
func checkAddress(registration api.Registration, allowed []netip.Prefix) *api.Problem {
	if len(allowed) == 0 {
		return nil
	}
	host, _, err := net.SplitHostPort(api.HostPort(registration.Address))
	address, parseErr := netip.ParseAddr(host)
	if err != nil || parseErr != nil {
		return api.NewProblem(api.CodeAddressRefused, "this cluster accepts only IP addresses from its allow-list").InField("address").
			WithNext("use the node's IP address in place of its name")
	}
	for _, network := range allowed {
		if network.Contains(address.Unmap()) {
			return nil
		}
	}
	return api.NewProblem(api.CodeAddressRefused, "%s is in none of the networks that nodes may register from", address).InField("address").
		WithNext("use an address in %v, or add its network to --node-cidr of the members", allowed)
}

// checkCopy refuses to register a store at a new address while the leader still hears from the process that has it. Such
// a store is a copy of the node's data directory: it lacks what was acknowledged since it was made, and would replace the
// original. A registration from the old address is accepted: it has the port, so the previous process has ended.
func (b *beats) checkCopy(registration api.Registration, now time.Time) *api.Problem {
	node := b.local.State().Nodes.Get(registration.ID)
	if node == nil || node.Session == "" || node.Status == api.NodeDown || registration.StoreID == "" {
		return nil
	}
	current := node.Registration
	if registration.StoreID != current.StoreID || registration.Nonce == current.Nonce ||
		registration.Address == current.Address || registration.Boot <= current.Boot {
		return nil
	}
	silent := true
	b.withTrackers(func(nodes *liveness.Tracker, _ *liveness.Fleet) {
		silent = nodes.Silent(registration.ID, storeSilenceMin, now)
	})
	if silent {
		return nil
	}
	return api.NewProblem(api.CodeNodeAlive, "node %s sent a beat a moment ago, from %s, with this same store", current.ID, current.Address).InField("id").
		WithNext("stop it first; if it is to keep running, this is a copy of its data directory: start with an empty one, under another id")
}

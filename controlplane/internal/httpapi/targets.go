package httpapi

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// targetRoutes tell Prometheus where the processes serve their metrics. Any member responds from what it knows, because metrics
// matter most while there is no leader.
type targetRoutes struct {
	replica  Replica
	services Services
	members  Membership
	roster   RosterHolder
}

func (g *targetRoutes) routes() []route {
	return []route{{"GET", "/v1/targets", anyMember, g.listTargets}}
}

// listTargets answers GET /v1/targets, with the nodes of all services unless the path names one. After an error Prometheus keeps its last list, so an error is better than a list that lacks
// the proxies.
func (g *targetRoutes) listTargets(w http.ResponseWriter, r *http.Request) error {
	roster := g.roster.Roster()
	if roster == nil {
		return api.NewProblem(api.CodeNoLeader, "this member has just started, and no leader has told it of the proxies yet")
	}
	scheme := "http"
	if r.TLS != nil { // all processes of a cluster use TLS, or none
		scheme = "https"
	}
	var nodes []target
	cluster := g.services.Cluster()
	for _, service := range cluster.All() {
		if isOwn := service.Founded == g.replica.State().Founded; isOwn || !hasChosen(r) && !isFromNode(r) {
			nodes = append(nodes, nodeTargets(scheme, cluster.Label(service), service.Nodes.List())...)
		}
	}
	return writeJSON(w, http.StatusOK, targetGroups(scheme, g.members.Members(), roster.Proxies, nodes))
}

// target is a process that serves metrics.
type target struct {
	role     transport.Role
	id, zone string
	service  string // of a node, if there are several
	metrics  url.URL
	isDown   bool
}

// targetGroups lists the processes that Prometheus can reach. A process that is down stays listed, so that its metric "up" is 0. It
// is left out once a running process has its address or its name, because the two would share their metrics.
func targetGroups(scheme string, members []api.Member, proxies []api.RosterEntry, nodes []target) []api.TargetGroup {
	all := memberTargets(members)
	// If members have other addresses, a loopback address leads to the scraper's own machine.
	isOneMachine := !slices.ContainsFunc(all, func(member target) bool { return !api.IsLoopback(member.metrics.Host) })
	all = slices.Concat(all, proxyTargets(scheme, proxies), nodes)

	isTaken := make(map[string]bool)
	for _, t := range all {
		if !t.isDown {
			isTaken[t.metrics.Host], isTaken[t.name()] = true, true
		}
	}
	groups := []api.TargetGroup{}
	for _, t := range all {
		isReplaced := t.isDown && (isTaken[t.metrics.Host] || isTaken[t.name()])
		isReachable := isOneMachine || !api.IsLoopback(t.metrics.Host)
		if isReachable && !isReplaced {
			groups = append(groups, api.TargetGroup{
				Targets: []string{t.metrics.Host},
				Labels:  api.TargetLabels{Instance: t.id, Role: string(t.role), Zone: t.zone, Service: t.service, Scheme: t.metrics.Scheme, Path: t.metrics.Path},
			})
		}
	}
	return groups
}

func (t target) name() string { return string(t.role) + " " + t.service + "/" + t.id }

// memberTargets leaves out a member whose address this one has never learned.
func memberTargets(members []api.Member) (targets []target) {
	for _, member := range members {
		base, err := url.Parse(member.API)
		if err == nil && base.Host != "" {
			targets = append(targets, target{role: transport.RoleMember, id: member.Name, metrics: metricsAt(base.Scheme, base.Host), isDown: !member.Alive})
		}
	}
	slices.SortFunc(targets, func(a, b target) int { return cmp.Compare(a.id, b.id) })
	return targets
}

func proxyTargets(scheme string, proxies []api.RosterEntry) (targets []target) {
	for _, proxy := range proxies {
		if proxy.Admin != "" {
			targets = append(targets, target{
				role: transport.RoleProxy, id: string(proxy.ID), metrics: metricsAt(scheme, proxy.Admin), isDown: proxy.Status == api.ProxyDown,
			})
		}
	}
	return targets
}

// nodeTargets has the nodes that have named their metrics, and those of the key-value store. At any other node's address, /metrics
// is a path of the service.
func nodeTargets(scheme, service string, nodes []*ringstate.Node) (targets []target) {
	for _, node := range nodes {
		r := node.Registration
		metrics, _ := r.MetricsURL() // an invalid entry names none
		if metrics == nil && r.Kind() == api.KindKV {
			metrics = new(metricsAt(scheme, r.Address))
		}
		if metrics != nil {
			targets = append(targets, target{
				role: transport.RoleNode, id: string(r.ID), zone: r.Zone, service: service, metrics: *metrics, isDown: node.Status == api.NodeDown,
			})
		}
	}
	return targets
}

func metricsAt(scheme, address string) url.URL {
	return url.URL{Scheme: scheme, Host: address, Path: "/metrics"}
}

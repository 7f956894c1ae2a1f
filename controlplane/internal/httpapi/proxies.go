package httpapi

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/site"
)

const (
	proxyBeatPath = "/v1/proxies/{id}/beat"
	// Limit (cluster): the beat of a proxy, which has a report about each service.
	proxyBeatMax = 16 << 20
)

// proxyRoutes take the beats and claims of proxies, and show the proxies and their traffic.
type proxyRoutes struct {
	replica   Replica
	beats     Beats
	links     Links
	addresses AddressVoter
	scheme    *site.Scheme
	members   *memberFeed
	server    *Server
}

func (g *proxyRoutes) routes() []route {
	return []route{
		{"POST", proxyBeatPath, onLeaderNow, g.beatProxy},
		{"POST", "/v1/proxies/{id}/addresses", anyMember, g.claimAddresses},
		{"GET", "/v1/proxies", onLeader, g.listProxies},
		{"DELETE", "/v1/proxies/{id}", onLeader, g.dismissProxy},
		{"GET", "/v1/traffic", onLeader, g.showTraffic},
	}
}

// beatProxy answers POST /v1/proxies/{id}/beat.
func (g *proxyRoutes) beatProxy(w http.ResponseWriter, r *http.Request) error {
	id := api.ProxyID(r.PathValue("id"))
	if err := id.Validate(); err != nil {
		return api.NewProblem(api.CodeInvalid, "%v", err).InField("id")
	}
	var beat api.ProxyBeat
	if problem := decodeLenient(r, &beat); problem != nil {
		return problem
	}
	if err := api.ValidateAddress(beat.Address); err != nil {
		return api.NewProblem(api.CodeInvalid, "%v", err).InField("address")
	}
	if beat.Admin != "" {
		if err := api.ValidateAddress(beat.Admin); err != nil {
			return api.NewProblem(api.CodeInvalid, "%v", err).InField("admin")
		}
	}
	if api.ValidateAddress(beat.Entrance) != nil {
		beat.Entrance = "" // it only serves for links
	}
	beat.CertifiedNames = slices.DeleteFunc(beat.CertifiedNames[:min(len(beat.CertifiedNames), api.CertifiedNamesMax)], func(name string) bool {
		return len(name) > domains.HostMax
	})
	beat.Scheme, beat.Routes = api.Truncate(beat.Scheme), api.Truncate(beat.Routes)
	limitFloating(&beat)
	reports := beat.Services
	beat.Services = nil
	orders, problem := g.record(id, beat)
	if problem != nil {
		return problem
	}
	g.members.answerBeat(w, r, "proxy "+string(id))
	response := api.ProxyBeatResponse{Version: orders.Version, Domains: orders.Domains, Check: orders.Check, Challenge: g.beats.ProxyChallenge(id)}
	_, response.CutOff, response.KeepsFloating = g.links.OrdersFor(id)
	response.Routes = g.server.services.Cluster().Digest()
	if isStead := beat.Domains != nil; isStead && response.Challenge == 0 && g.server == g.server.first {
		response.Services = g.recordAdded(id, beat, reports)
	}
	return writeJSON(w, http.StatusOK, response)
}

// recordAdded gives a proxy's beat to each added service. One that the proxy does not know yet learns that it runs, and has no ring.
func (g *proxyRoutes) recordAdded(id api.ProxyID, beat api.ProxyBeat, reports map[string]api.ServiceBeat) map[string]api.ServiceOrders {
	beat.Challenge = nil // the first service has believed it
	all := make(map[string]api.ServiceOrders)
	for _, server := range g.server.services.Added() {
		state := server.replica.State()
		report := reports[state.Settings.Service]
		isKnown := report.Cluster == state.Cluster
		if !isKnown {
			report = api.ServiceBeat{}
		}
		if report.Domains == nil {
			report.Domains = new(*beat.Domains)
			report.Domains.Revision = api.Version{}
		}
		if orders, problem := server.proxies.record(id, beat.With(report)); problem == nil && isKnown {
			all[state.Settings.Service] = orders
		}
	}
	return all
}

// record takes what a beat says about this service.
func (g *proxyRoutes) record(id api.ProxyID, beat api.ProxyBeat) (orders api.ServiceOrders, problem *api.Problem) {
	state := g.replica.State()
	beat.Nack, beat.Troubles = api.Truncate(beat.Nack), api.LimitNodeErrors(beat.Troubles)
	if checks := beat.Checks; checks != nil {
		checks.Reached, checks.Unreached, checks.Served = api.LimitLinks(checks.Reached), api.LimitLinks(checks.Unreached), api.LimitLinks(checks.Served)
	}
	maps.DeleteFunc(beat.InFlight, func(id api.NodeID, requests int64) bool { return state.Nodes.Get(id) == nil || requests < 0 })
	maps.DeleteFunc(beat.Quiet, func(id api.NodeID, _ api.Duration) bool { return state.Nodes.Get(id) == nil })
	if beat.Strays != nil {
		beat.Strays.Header = api.Truncate(beat.Strays.Header)
	}
	if beat.Domains != nil {
		beat.Domains.Seal = api.Truncate(beat.Domains.Seal)
	}
	limitTraffic(beat.Traffic, state)
	if problem := g.beats.ProxyBeat(id, beat, time.Now()); problem != nil {
		return orders, problem
	}
	g.scheme.Hear(beat.Scheme)
	state = g.replica.State()
	orders = api.ServiceOrders{Version: state.Version(), Domains: state.Tenants().Domains().Revision}
	if check, _, _ := g.links.OrdersFor(id); len(check) > 0 {
		orders.Check = &api.CheckOrder{Nodes: check}
	}
	return orders, nil
}

// listProxies answers GET /v1/proxies.
func (g *proxyRoutes) listProxies(w http.ResponseWriter, _ *http.Request) error {
	return writeJSON(w, http.StatusOK, g.proxies())
}

// dismissProxy answers DELETE /v1/proxies/{id}.
func (g *proxyRoutes) dismissProxy(w http.ResponseWriter, r *http.Request) error {
	id := api.ProxyID(r.PathValue("id"))
	if problem := g.beats.DismissProxy(id, time.Now()); problem != nil {
		return problem
	}
	for _, server := range g.server.all() {
		_ = server.control.Beats.DismissProxy(id, time.Now()) // a service may have forgotten it already
	}
	return g.listProxies(w, r)
}

func (g *proxyRoutes) proxies() api.ProxyList {
	now := time.Now()
	isPartial := g.beats.ExpectsProxies(now) // before the list, which can only become complete
	return api.ProxyList{Proxies: g.beats.Proxies(now), Version: g.replica.State().Version(), Time: now.UTC(), IsPartial: isPartial}
}

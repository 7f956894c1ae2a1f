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

// proxyRoutes take the beats and claims of proxies, and show the proxies and their traffic.
type proxyRoutes struct {
	replica   Replica
	beats     Beats
	links     Links
	addresses AddressVoter
	scheme    *site.Scheme
	members   *memberFeed
}

func (g *proxyRoutes) routes() []route {
	return []route{
		{"POST", "/v1/proxies/{id}/beat", onLeaderNow, g.beatProxy},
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
	beat.Nack, beat.Scheme = api.Truncate(beat.Nack), api.Truncate(beat.Scheme)
	beat.Troubles = api.LimitNodeErrors(beat.Troubles)
	if checks := beat.Checks; checks != nil {
		checks.Reached, checks.Unreached, checks.Served = api.LimitLinks(checks.Reached), api.LimitLinks(checks.Unreached), api.LimitLinks(checks.Served)
	}
	maps.DeleteFunc(beat.InFlight, func(id api.NodeID, requests int64) bool {
		return g.replica.State().Nodes.Get(id) == nil || requests < 0
	})
	if beat.Domains != nil {
		beat.Domains.Seal = api.Truncate(beat.Domains.Seal)
	}
	limitFloating(&beat)
	limitTraffic(beat.Traffic, g.replica.State())
	if problem := g.beats.ProxyBeat(id, beat, time.Now()); problem != nil {
		return problem
	}
	g.members.answerBeat(w, r, "proxy "+string(id))
	g.scheme.Hear(beat.Scheme)
	state := g.replica.State()
	check, cutOff, keepsFloating := g.links.OrdersFor(id)
	response := api.ProxyBeatResponse{Version: state.Version(), Domains: state.Tenants().Domains().Revision, CutOff: cutOff, KeepsFloating: keepsFloating}
	response.Challenge = g.beats.ProxyChallenge(id)
	if len(check) > 0 {
		response.Check = &api.CheckOrder{Nodes: check}
	}
	return writeJSON(w, http.StatusOK, response)
}

// listProxies answers GET /v1/proxies.
func (g *proxyRoutes) listProxies(w http.ResponseWriter, _ *http.Request) error {
	return writeJSON(w, http.StatusOK, g.proxies())
}

// dismissProxy answers DELETE /v1/proxies/{id}.
func (g *proxyRoutes) dismissProxy(w http.ResponseWriter, r *http.Request) error {
	if problem := g.beats.DismissProxy(api.ProxyID(r.PathValue("id")), time.Now()); problem != nil {
		return problem
	}
	return g.listProxies(w, r)
}

func (g *proxyRoutes) proxies() api.ProxyList {
	now := time.Now()
	isPartial := g.beats.ExpectsProxies(now) // before the list, which can only become complete
	return api.ProxyList{Proxies: g.beats.Proxies(now), Version: g.replica.State().Version(), Time: now.UTC(), IsPartial: isPartial}
}

package httpapi

import (
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// purgeRoutes keep caches from serving what was purged while they were away.
type purgeRoutes struct {
	replica  Replica
	beats    Beats
	commands *commandWriter
}

func (g *purgeRoutes) routes() []route {
	return []route{{"POST", "/v1/proxies/{id}/purges", onLeaderNow, g.passCaches}}
}

// passCaches answers POST /v1/proxies/{id}/purges. Only the first purge of an absence writes to the log.
func (g *purgeRoutes) passCaches(w http.ResponseWriter, r *http.Request) error {
	var passed api.PassedCaches
	if problem := decodeLenient(r, &passed); problem != nil {
		return problem
	}
	if err := g.replica.Linearize(r.Context()); err != nil {
		return err
	}
	for {
		stale, renewed, problem := g.replica.State().Ring().PassedCaches(passed.Nodes)
		if problem != nil {
			return problem
		}
		if len(stale) == 0 {
			return g.nameAwaited(w, api.ProxyID(r.PathValue("id")), passed.Version, renewed)
		}
		if _, err := g.commands.propose(w, r, ringstate.RenewCaches{Nodes: stale}); err != nil {
			return err
		}
	}
}

// nameAwaited responds with the proxies that may use a ring before the one with the last new epoch, by the rule of drains.
func (g *purgeRoutes) nameAwaited(w http.ResponseWriter, asker api.ProxyID, version, renewed api.Version) error {
	now := time.Now()
	if g.beats.ExpectsProxies(now) {
		return api.NewProblem(api.CodeConflict, "the leader is new, and has not heard from all proxies")
	}
	response := api.PassedCachesResponse{Awaited: []api.ProxyID{}}
	if version.Compare(renewed) < 0 {
		response.Awaited = append(response.Awaited, asker)
	}
	for _, proxy := range g.beats.Proxies(now) {
		if proxy.ID != asker && !proxy.Ended && proxy.Version.Compare(renewed) < 0 {
			response.Awaited = append(response.Awaited, proxy.ID)
		}
	}
	return writeJSON(w, http.StatusOK, response)
}

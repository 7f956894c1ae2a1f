package httpapi

import (
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/archives"
)

// rebuildRoutes keep clients away from a cluster while its nodes fill their slots from an archive.
type rebuildRoutes struct{ limits limitRoutes }

func (g *rebuildRoutes) routes() []route {
	return []route{
		{"POST", "/v1/archive/rebuild", onLeader, g.begin},
		{"POST", "/v1/archive/rebuild/end", onLeader, g.end},
	}
}

// begin answers POST /v1/archive/rebuild.
func (g *rebuildRoutes) begin(w http.ResponseWriter, r *http.Request) error {
	var rebuild api.ArchiveRebuild
	if problem := decodeStrict(r, &rebuild); problem != nil {
		return problem
	}
	if problem := rebuild.Validate(); problem != nil {
		return problem
	}
	return g.limits.propose(w, r, "", nil, archives.SetRebuild{Rebuild: &rebuild})
}

// end answers POST /v1/archive/rebuild/end.
func (g *rebuildRoutes) end(w http.ResponseWriter, r *http.Request) error {
	return g.limits.propose(w, r, "", nil, archives.SetRebuild{})
}

package httpapi

import (
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/archivewatch"
	"github.com/stead-io/stead/internal/archive/archiveprobe"
)

// check answers POST /v1/archive/check. Nothing else looks at the bucket while the cluster is idle.
func (g *archiveSettingRoutes) check(w http.ResponseWriter, r *http.Request) error {
	if problem := decodeStrict(r, &struct{}{}); problem != nil {
		return problem
	}
	state := g.replica.State()
	current := state.Archives.Current
	if current == nil {
		return api.NewProblem(api.CodeUnsupported, "the cluster has no archive").WithNext("stead archive enable URL")
	}
	ctx, nodes, err := g.nodes.forRequest(r)
	if err != nil {
		return err
	}
	up, _ := upAndDown(state)
	return respondWithProgress(w, r, func(func(api.KeyProgress)) (any, error) {
		checked, err := archiveprobe.CheckAny(ctx, nodes, up, archiveprobe.Check{ID: current.ID, Catalog: current.Catalog.Number})
		result := api.ArchiveCheck{Findings: []api.Finding{}}
		if checked.Lacks != "" {
			result.Findings = append(result.Findings, archivewatch.Lacks(checked.Lacks))
		}
		if checked.Lifecycle != "" {
			result.Findings = append(result.Findings, archivewatch.Lifecycle(checked.Lifecycle))
		}
		return result, err
	})
}

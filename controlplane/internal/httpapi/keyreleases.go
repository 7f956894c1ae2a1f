package httpapi

import (
	"context"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keylist"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/internal/nodecall/releasecall/census"
	"github.com/stead-io/stead/internal/slotclient"
)

// countReleases answers GET /v1/keys/releases.
func (g *keyListRoutes) countReleases(w http.ResponseWriter, r *http.Request) error {
	list := g.replica.State().Tenants().Programs()
	response := api.ReleaseCounts{Releases: []api.ReleaseCount{}}
	if len(list.Programs) == 0 {
		return writeJSON(w, http.StatusOK, response)
	}
	ctx, client, err := g.nodes.forRequest(r)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, keyPageTimeout)
	defer cancel()
	counted, missing := census.Take(ctx, client, slotclient.Rounds{Slots: client.AllSlots(), Patience: slotPatience}, list.Revision, "")
	for _, m := range missing {
		response.Missing = keylist.AddMissing(response.Missing, api.MissingSlots{Slots: m.Slots, Node: m.Node, Reason: slotclient.Reason(m.Err)})
	}
	for _, program := range list.Programs {
		if len(program.Releases) == 0 {
			continue
		}
		response.Releases = append(response.Releases, releaseCount(&counted, program.Name, 0))
		for _, release := range program.Releases {
			response.Releases = append(response.Releases, releaseCount(&counted, program.Name, release.Number))
		}
	}
	return writeJSON(w, http.StatusOK, response)
}

func releaseCount(counted *releasecall.Census, program string, release int) api.ReleaseCount {
	keys, traffic := counted.Counts.Of(program, release), counted.Traffic.Of(program, release)
	count := api.ReleaseCount{
		Program: program, Release: release, Keys: keys.Keys, Pinned: keys.Pinned, Due: keys.Due, Failed: keys.Failed,
		Requests: traffic.Requests, Errors: traffic.Errors,
	}
	for _, failure := range keys.Failures {
		count.Failures = append(count.Failures, api.KeyStartError(failure))
	}
	return count
}

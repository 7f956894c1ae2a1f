package httpapi

import (
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
)

// programRoutes list, add and roll out releases. Their files go straight to the nodes.
type programRoutes struct {
	replica  Replica
	commands *commandWriter
}

func (g *programRoutes) routes() []route {
	return []route{
		{"GET", "/v1/programs", onLeaderOrStale, g.list},
		{"POST", "/v1/programs/releases", onLeader, g.stage},
		{"POST", "/v1/programs/rollout", onLeader, g.change},
		{"POST", "/v1/nodes/{id}/releases", onLeader, g.report},
	}
}

func stoppedRollouts(replica Replica) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "stead_rollouts_stopped", Help: "Programs whose newest release has not started for some keys, so that no further key gets it.",
	}, func() (count float64) {
		for _, program := range replica.State().Tenants().Programs().Programs {
			if program.HasStopped() {
				count++
			}
		}
		return count
	})
}

// list answers GET /v1/programs.
func (g *programRoutes) list(w http.ResponseWriter, _ *http.Request) error {
	list := g.replica.State().Tenants().Programs()
	shown := api.ProgramList{Revision: list.Revision}
	for _, program := range list.Programs {
		program.Releases = slices.Clone(program.Releases)
		for i, release := range program.Releases {
			program.Releases[i].Env = api.VariableNames(release.Env)
			if release.Image != nil {
				image := *release.Image
				image.Env = api.VariableNames(image.Env)
				program.Releases[i].Image = &image
			}
		}
		if len(program.Releases) > 0 {
			shown.Programs = append(shown.Programs, program)
		}
	}
	return writeJSON(w, http.StatusOK, shown)
}

// stage answers POST /v1/programs/releases.
func (g *programRoutes) stage(w http.ResponseWriter, r *http.Request) error {
	var command tenants.StageRelease
	if problem := decodeStrict(r, &command.NewRelease); problem != nil {
		return problem
	}
	command.Command = releasecall.KeepShellVariables(command.Command)
	command.Env = releasecall.KeepShellVariables(command.Env)
	command.Overrides.Entrypoint = releasecall.KeepShellVariables(command.Overrides.Entrypoint)
	if problem := command.Validate(); problem != nil {
		return problem
	}
	return g.commands.proposeAndRespond(w, r, command)
}

// change answers POST /v1/programs/rollout.
func (g *programRoutes) change(w http.ResponseWriter, r *http.Request) error {
	var command tenants.ChangeRelease
	if problem := decodeStrict(r, &command.ReleaseChange); problem != nil {
		return problem
	}
	return g.commands.proposeAndRespond(w, r, command)
}

// report answers POST /v1/nodes/{id}/releases.
func (g *programRoutes) report(w http.ResponseWriter, r *http.Request) error {
	var command tenants.ReportRelease
	if problem := decodeLenient(r, &command.ReleaseReport); problem != nil {
		return problem
	}
	return g.commands.proposeAndRespond(w, r, command)
}

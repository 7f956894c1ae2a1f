package httpapi

import (
	"net/http"
	"reflect"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/issuer"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/random"
	"github.com/stead-io/stead/internal/routetable"
)

// serviceRoutes list and change the services and their routes. They are the same in the API of every service.
type serviceRoutes struct{ server *Server }

func (g *serviceRoutes) routes() []route {
	return []route{
		{"GET", "/v1/services", onLeaderOrStale, g.list},
		{"POST", "/v1/services", onLeader, g.add},
		{"DELETE", "/v1/services/{name}", onLeader, g.remove},
		{"DELETE", "/v1/services/{name}/routes", onLeader, g.free},
	}
}

// list answers GET /v1/services.
func (g *serviceRoutes) list(w http.ResponseWriter, _ *http.Request) error {
	return writeJSON(w, http.StatusOK, g.server.services.Cluster().List())
}

// add answers POST /v1/services.
func (g *serviceRoutes) add(w http.ResponseWriter, r *http.Request) error {
	var asked api.ServiceAdd
	if problem := decodeStrict(r, &asked); problem != nil {
		return problem
	}
	command, problem := newAddService(asked, g.server.replica.State().Level)
	if problem != nil {
		return problem
	}
	return g.change(w, r, asked.Name, command)
}

func newAddService(asked api.ServiceAdd, level int) (command fsm.AddService, problem *api.Problem) {
	if problem = api.ValidateAddedName(asked.Name); problem != nil {
		return command, problem
	}
	settings, problem := asked.Settings()
	if problem != nil {
		return command, problem
	}
	founding := fsm.NewBootstrap(settings, level, random.Hex)
	if _, problem = api.ParseKeyRules(founding.Settings.Keys); problem != nil {
		return command, problem
	}
	routes, problem := routetable.ParseAll(asked.Routes)
	return fsm.AddService{Cluster: founding.Cluster, Settings: founding.Settings, Routes: routes}, problem
}

// remove answers DELETE /v1/services/{name}.
func (g *serviceRoutes) remove(w http.ResponseWriter, r *http.Request) error {
	if problem := decodeStrict(r, &struct{}{}); problem != nil {
		return problem
	}
	return g.change(w, r, r.PathValue("name"), fsm.RemoveService{Name: r.PathValue("name")})
}

// free answers DELETE /v1/services/{name}/routes.
func (g *serviceRoutes) free(w http.ResponseWriter, r *http.Request) error {
	if problem := decodeStrict(r, &struct{}{}); problem != nil {
		return problem
	}
	return g.change(w, r, r.PathValue("name"), fsm.FreeRoutes{Name: r.PathValue("name")})
}

// change proposes a command about the service with a name, and responds when the proxies know the result.
func (g *serviceRoutes) change(w http.ResponseWriter, r *http.Request, name string, command fsm.Command) error {
	before := g.server.services.Cluster().Find(name)
	result, err := g.propose(w, r, g.server.first, command)
	if err != nil {
		return err
	}
	changed := api.ServiceChanged{Service: api.Service{Name: name}, Note: result.Note}
	for _, state := range []*fsm.State{before, g.server.services.Cluster().Find(name)} {
		if state != nil {
			changed.Service = state.Describe()
		}
	}
	return writeJSON(w, http.StatusOK, changed)
}

// setRoutes answers a PATCH /v1/cluster with routes.
func (g *serviceRoutes) setRoutes(w http.ResponseWriter, r *http.Request, patch api.SettingsPatch) error {
	if !reflect.DeepEqual(patch, api.SettingsPatch{Routes: patch.Routes, Force: patch.Force}) {
		return api.NewProblem(api.CodeInvalid, "change the routes on their own, without other settings").InField("routes")
	}
	routes, problem := routetable.ParseAll(*patch.Routes)
	if problem != nil {
		return problem
	}
	result, err := g.propose(w, r, g.server, fsm.SetRoutes{Routes: routes})
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, api.ChangeResponse{Change: result.Change, Version: result.Version, Note: result.Note})
}

// propose proposes a command for a service, and waits until the proxies route by the list that results.
func (g *serviceRoutes) propose(w http.ResponseWriter, r *http.Request, service *Server, command fsm.Command) (fsm.Result, error) {
	result, err := service.commands.propose(w, r, command)
	if err != nil {
		return result, err
	}
	down, err := awaitConfirmed(r.Context(), g.server.first.replica, g.lacking)
	result.Note = joinNotes(result.Note, noteOfDown(down))
	return result, err
}

func (g *serviceRoutes) lacking() (late, down []string) {
	control, digest := g.server.first.control, g.server.services.Cluster().Digest()
	return issuer.ProxiesWithout(func(proxy api.Proxy) bool { return proxy.Routes == digest }, control.Roster.Roster(), control.Beats.Proxies(time.Now()))
}

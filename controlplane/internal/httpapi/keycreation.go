package httpapi

import (
	"context"
	"net/http"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/keycreator"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/site"
)

const keyCreatePath = "/v1/keys/create"

// keyCreationRoutes create keys with their settings, limits and hosts.
type keyCreationRoutes struct {
	replica Replica
	nodes   *keyNodes
	hosts   *domainRoutes
	creator *keycreator.Creator
}

func (g *keyCreationRoutes) routes() []route {
	return []route{{"POST", keyCreatePath, onLeader, g.create}}
}

// create answers POST /v1/keys/create.
func (g *keyCreationRoutes) create(w http.ResponseWriter, r *http.Request) error {
	var asked api.KeyCreation
	if problem := decodeStrict(r, &asked); problem != nil {
		return problem
	}
	request, problem := parseCreation(asked)
	if problem != nil {
		return problem
	}
	request.Origin = originOf(r)
	request.ByToken = scopeOf(r) != nil
	stored, problem := g.replica.State().StoredResult(request.Origin)
	if stored != nil {
		w.Header().Set(api.HeaderReplayed, "true")
	} else if problem == nil {
		problem = g.check(request)
	}
	if problem != nil {
		return problem
	}
	ctx, nodes, err := g.nodes.forRequest(r)
	if err != nil {
		return err
	}
	return respondWithProgress(w, r, func(func(api.KeyProgress)) (any, error) {
		created, err := g.creator.Create(ctx, nodes, request)
		if err != nil {
			return nil, err
		}
		if created.IsReplayed && !acceptsEvents(r) { // a stream may have sent its header
			w.Header().Set(api.HeaderReplayed, "true")
		}
		return g.describe(ctx, request, created), nil
	})
}

func parseCreation(asked api.KeyCreation) (keycreator.Request, *api.Problem) {
	key, problem := asked.Decode()
	if problem != nil {
		return keycreator.Request{}, problem
	}
	request := keycreator.Request{Key: key, Settings: asked.Settings(), Limits: asked.Limits}
	for _, typed := range asked.Hosts {
		host, problem := domains.ParseHost(typed)
		if problem != nil {
			return keycreator.Request{}, problem.InField("hosts")
		}
		if !slices.Contains(request.Hosts, host) {
			request.Hosts = append(request.Hosts, host)
		}
	}
	return request, nil
}

// check refuses a key that this cluster cannot create, or that its clients could not reach.
func (g *keyCreationRoutes) check(request keycreator.Request) *api.Problem {
	state := g.replica.State()
	if kinds := state.Nodes.Kinds(); len(kinds) > 0 && !slices.ContainsFunc(kinds, api.Kind.RunsPrograms) {
		return api.NewProblem(api.CodeUnsupported, "only a cluster whose nodes run stead sidecar --per-key creates keys")
	}
	if problem := state.Settings.Groups.Check(request.Key); problem != nil {
		return problem.WithNext("a service with groups needs no creation: send the key's requests")
	}
	if reason := site.WhyUnreachable(state.Settings, request.Key); reason != "" {
		return api.NewProblem(api.CodeInvalid, "%s", reason).InField("key")
	}
	host := site.HostByRules(state.Settings, request.Key)
	listed := state.Tenants().Domains().Find(host)
	if listed != nil && listed.Key != api.EncodeKey(request.Key) {
		return api.NewProblem(api.CodeKeyExists, "%s is listed for another purpose", host).InField("key")
	}
	if len(request.Hosts) > 0 {
		return g.hosts.survey().CheckProxies()
	}
	return nil
}

// describe returns the response, when the proxies route the key's hosts. The key exists, so their delay is no error.
func (g *keyCreationRoutes) describe(ctx context.Context, request keycreator.Request, created keycreator.Created) api.KeyCreated {
	response := api.KeyCreated{Key: api.EncodeKey(request.Key), Life: created.Life, Hosts: []string{}, Change: created.Change}
	byRules := site.HostByRules(g.replica.State().Settings, request.Key)
	if byRules != "" {
		response.Hosts = append(response.Hosts, byRules)
	}
	for _, host := range request.Hosts {
		if host != byRules {
			response.Hosts = append(response.Hosts, host)
		}
	}
	if len(request.Hosts) == 0 {
		return response
	}
	if down, err := g.hosts.awaitProxies(ctx); err != nil || len(down) > 0 {
		response.Note = "some proxies have not confirmed the hosts, and route them as soon as they hear from the leader"
	}
	return response
}

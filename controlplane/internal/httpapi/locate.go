package httpapi

import (
	"cmp"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/explain"
	"github.com/stead-io/stead/internal/shardkey"
)

// locateRoutes say where a key or a request goes.
type locateRoutes struct {
	replica Replica
	server  *Server
}

func (g *locateRoutes) routes() []route {
	return []route{
		{"GET", "/v1/ring/locate", onLeaderOrStale, g.locateKey},
		{"POST", "/v1/ring/explain", onLeaderOrStale, g.explainRequest},
	}
}

// locateKey answers GET /v1/ring/locate?key= or ?key_hex=, and with ?at= for the past.
func (g *locateRoutes) locateKey(w http.ResponseWriter, r *http.Request) error {
	key, problem := api.LookupKey(r.URL.Query())
	if problem != nil {
		return problem
	}
	point, field, problem := pointOf(r.URL.Query())
	if problem != nil {
		return problem
	}
	state := g.replica.State()
	if point != "" {
		return locateEarlier(w, r, state, key, point, field)
	}
	view, err := ring.NewView(state.Settings, state.Ring().Table())
	if err != nil {
		return err
	}
	location := view.Location(key)
	location.Hint = hintFor(state.Settings.Keys, key)
	addPublicAddresses(&location, state)
	return writeJSON(w, http.StatusOK, location)
}

func locateEarlier(w http.ResponseWriter, r *http.Request, state *fsm.State, key []byte, point api.RingPoint, field string) error {
	past := state.Past()
	then, problem := past.Ring(point, time.Now())
	if problem != nil {
		return inField(problem, field)
	}
	location, err := past.Locate(key, then)
	if err != nil {
		return err
	}
	location.Past.At, location.Hint = point, hintFor(location.Past.Keys, key)
	if seesKeys(r) {
		location.Past.Absence = past.Absence(api.EncodeKey(key), point)
	}
	return writeJSON(w, http.StatusOK, location)
}

// hintFor returns the hint of key rules. There is none if the rules are not known.
func hintFor(keys []string, key []byte) *api.KeyHint {
	rules, problem := api.ParseKeyRules(keys)
	if problem != nil {
		return nil
	}
	return shardkey.Hint(rules, key)
}

// explainRequest answers POST /v1/ring/explain. It changes nothing, but requests are too long for a query.
func (g *locateRoutes) explainRequest(w http.ResponseWriter, r *http.Request) error {
	var asked api.ExplainRequest
	if problem := decodeStrict(r, &asked); problem != nil {
		return problem
	}
	if asked.Target == "" {
		return api.NewProblem(api.CodeInvalid, "it is missing; it is what follows the method in a request, such as /users/7").InField("target")
	}
	request, err := explain.Parse(cmp.Or(asked.Method, http.MethodGet), asked.Target, asked.Headers, len(asked.Body))
	if err != nil {
		return err
	}
	host, _ := domains.ParseHost(string(request.Host)) // other names are not listed
	cluster := g.server.services.Cluster()
	state, route, problem := cluster.Choose(request.Host, request.Target)
	if hasChosen(r) && len(request.Host) == 0 { // the client has named the service in place of the host
		state, route, problem = g.replica.State(), "", nil
	}
	if problem != nil {
		return problem
	}
	if caller, isKnown := callerOf(r); isKnown && !caller.HoldsFor(state.Settings) {
		return api.NewProblem(api.CodeForbidden, "the request goes to another service than that of %s", caller)
	}
	view, err := ring.NewView(state.Settings, state.Ring().Table())
	if err != nil {
		return err
	}
	hostKey := state.Tenants().Domains().KeyOf(host)
	if hostKey != "" && !seesKeys(r) {
		return api.NewProblem(api.CodeForbidden, "the host is listed for a key, which only operators see")
	}
	found, err := explain.WithHostKey(view, request, []byte(asked.Body), cmp.Or(asked.StickyCookie, api.KeyCookie), hostKey)
	if err != nil {
		return err
	}
	addPublicAddresses(&found.Location, state)
	found.Service, found.Route = cluster.Label(state), route
	return writeJSON(w, http.StatusOK, found)
}

// addPublicAddresses adds what the ring does not have.
func addPublicAddresses(location *api.Location, state *fsm.State) {
	for i := range location.Replicas {
		if node := state.Nodes.Get(location.Replicas[i].ID); node != nil {
			location.Replicas[i].PublicAddress = node.Registration.PublicAddress
		}
	}
}

package httpapi

import (
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/controlplane/internal/archivewatch"
)

// registerNode answers POST /v1/nodes.
func (g *nodeRoutes) registerNode(w http.ResponseWriter, r *http.Request) error {
	asked, problem := g.readRegistration(r)
	if problem != nil {
		return problem
	}
	origin := originOf(r)
	if origin.Actor == anonymous {
		origin.Actor = "node " + string(asked.ID)
	}
	before := g.replica.State().Node(asked.ID)
	result, err := g.registrar.register(r.Context(), origin, asked)
	if err != nil {
		return err
	}
	cursor, err := api.ParseSlotCursor(string(result.Node.Session)) // the session id is the log index of the registration
	if err != nil {
		return err
	}
	_ = g.beats.Beat(asked.ID, api.Beat{Session: result.Node.Session}, time.Now()) // the registration itself is a sign of life
	if result.Replayed {
		w.Header().Set(api.HeaderReplayed, "true")
	}
	status := http.StatusOK
	if result.Created {
		status = http.StatusCreated
	}
	state := g.replica.State()
	return writeJSON(w, status, api.RegisterResponse{
		Node:    g.show(result.Node, nil, seesKeys(r)),
		Session: result.Node.Session, BeatEvery: beatEvery(asked),
		Change: result.Change, Version: result.Version, Note: adviseRegistered(state, before, result.Node, asked),
		Report: asked.Reports && state.InRecovery(), Cursor: cursor, Level: state.Level,
		Mark:         result.Node.Mark,
		Restrictions: restrictionsFor(state, 0),
		Archive:      archivewatch.Order(state),
	})
}

// readRegistration returns the request's registration with its defaults, unless the leader can refuse it without the log.
func (g *nodeRoutes) readRegistration(r *http.Request) (api.Registration, *api.Problem) {
	asked := api.Registration{}.WithDefaults() // set before decoding, so that an explicit zero stays a zero
	if problem := decodeStrict(r, &asked); problem != nil {
		return asked, problem
	}
	if asked.Check != nil {
		asked = asked.WithDefaults()
	}
	if problem := asked.Validate(); problem != nil {
		return asked, problem
	}
	if problem := checkSelf(r, transport.RoleNode, string(asked.ID)); problem != nil {
		return asked, problem
	}
	return asked, g.beats.CheckNode(asked)
}

// beatEvery lets several beats fit into half of the ttl, after which a silent node becomes suspect.
func beatEvery(asked api.Registration) api.Duration {
	if asked.Lease == api.LeaseNone {
		return 0
	}
	return min(api.Duration(api.NodeBeatInterval), asked.TTL/8)
}

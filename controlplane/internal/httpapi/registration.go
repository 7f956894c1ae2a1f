package httpapi

import (
	"cmp"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/controlplane/internal/archivewatch"
)

// registerNode answers POST /v1/nodes.
func (g *nodeRoutes) registerNode(w http.ResponseWriter, r *http.Request) error {
	asked, given, problem := g.readRegistration(r)
	if problem != nil {
		return problem
	}
	origin := originOf(r)
	if origin.Actor == anonymous {
		origin.Actor = "node " + string(asked.ID)
	}
	before := g.replica.State().Nodes.Get(asked.ID)
	result, err := g.registrar.register(r.Context(), origin, asked)
	if err != nil {
		return err
	}
	cursor, err := api.ParseSlotCursor(string(result.Node.Session)) // the session id is the log index of the registration
	if err != nil {
		return err
	}
	if !result.Node.Static() { // anyone may have registered a static node
		_ = g.beats.Beat(asked.ID, api.Beat{Session: result.Node.Session}, time.Now()) // the registration itself is a sign of life
	}
	if result.Replayed {
		w.Header().Set(api.HeaderReplayed, "true")
	}
	status := http.StatusOK
	if result.Created {
		status = http.StatusCreated
	}
	state := g.replica.State()
	var shares slotShares
	if !result.Created { // counting takes time, which matters when thousands of new nodes register
		shares = sharesOf(state)
	}
	note := joinNotes(ignoredNote(result.Node.Registration, given), adviseRegistered(state, before, result.Node, asked))
	return writeJSON(w, status, api.RegisterResponse{
		Node:    g.show(result.Node, shares, seesKeys(r)),
		Session: result.Node.Session, BeatEvery: beatEvery(asked),
		Change: result.Change, Version: result.Version, Note: note,
		Report: asked.Reports && state.Ring().InRecovery(), Cursor: cursor, Level: state.Level,
		Mark:         result.Node.Mark,
		Restrictions: restrictionsFor(state, 0),
		Archive:      archivewatch.Order(state),
	})
}

// readRegistration returns the request's registration with its defaults and without them, unless the leader can refuse it without the log.
func (g *nodeRoutes) readRegistration(r *http.Request) (asked, given api.Registration, _ *api.Problem) {
	state := g.replica.State()
	asked = state.Admission().WithDefaults(asked) // set before decoding, so that an explicit zero stays a zero
	body, problem := textBody(r)
	if problem != nil {
		return asked, given, problem
	}
	if problem := cmp.Or(api.DecodeStrict(body, &asked), api.DecodeStrict(body, &given)); problem != nil {
		return asked, given, problem
	}
	if asked.Check != nil {
		asked = state.Admission().WithDefaults(asked)
	}
	return asked, given, checkRegistration(r, g.beats, asked)
}

// checkRegistration refuses a registration, which has its defaults, if the leader can do so without the log.
func checkRegistration(r *http.Request, beats Beats, asked api.Registration) *api.Problem {
	if problem := asked.Validate(); problem != nil {
		return problem
	}
	if _, err := asked.MetricsURL(); err != nil { // not in Validate: members of all versions must apply the log alike
		return api.NewProblem(api.CodeInvalid, "%v", err).InField("meta")
	}
	if problem := checkSelf(r, transport.RoleNode, string(asked.ID)); problem != nil {
		return problem
	}
	if caller, isKnown := callerOf(r); isKnown && caller.Role != transport.RoleOperator && api.IsPlain(asked.Address) {
		return api.NewProblem(api.CodeForbidden, "only an operator can register a node without TLS").InField("address").
			WithNext("use an operator's certificate or token, or leave %s out", api.SchemePlain)
	}
	return beats.CheckNode(asked)
}

// beatEvery lets several beats fit into half of the ttl, after which a silent node becomes suspect.
func beatEvery(asked api.Registration) api.Duration {
	if asked.Lease == api.LeaseNone {
		return 0
	}
	return min(api.Duration(api.NodeBeatInterval), asked.TTL/8)
}

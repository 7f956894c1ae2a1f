package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/controlplane/fsm"
	"github.com/stead-io/stead/controlplane/planner"
)

// settleTimeout is how long an operator's request waits for the plan that it leads to.
const settleTimeout = 3 * time.Second

// registerNode answers POST /v1/nodes.
func (s *Server) registerNode(w http.ResponseWriter, r *http.Request) error {
	asked := api.Registration{}.WithDefaults() // set before decoding, so that an explicit zero stays a zero
	if problem := decodeStrict(r, &asked); problem != nil {
		return problem
	}
	if asked.Check != nil {
		asked = asked.WithDefaults()
	}
	if problem := asked.Validate(); problem != nil {
		return problem
	}
	if problem := checkSelf(r, transport.RoleNode, string(asked.ID)); problem != nil {
		return problem
	}
	if problem := s.control.CheckNode(asked); problem != nil {
		return problem
	}
	by := actor(r)
	if by == anonymous {
		by = "node " + string(asked.ID)
	}
	result, err := s.proposeFor(w, r, by, fsm.Register{Registration: asked})
	if err != nil {
		return err
	}
	cursor, err := api.ParseSlotCursor(string(result.Node.Session)) // the session id is the log index of the registration
	if err != nil {
		return err
	}
	_ = s.control.Beat(asked.ID, api.Beat{Session: result.Node.Session}, time.Now()) // the registration itself is a sign of life
	status := http.StatusOK
	if result.Created {
		status = http.StatusCreated
	}
	return writeJSON(w, status, api.RegisterResponse{
		Node:    s.show(result.Node, nil),
		Session: result.Node.Session, BeatEvery: beatEvery(asked),
		Change: result.Change, Version: result.Version, Note: s.joinNote(result),
		Report: asked.Reports && s.control.State().InRecovery(), Cursor: cursor, Level: s.control.State().Level,
		Mark:         result.Node.Mark,
		Restrictions: restrictionsFor(s.control.State(), 0),
	})
}

// beatEvery lets several beats fit into half of the ttl, after which a silent node becomes suspect.
func beatEvery(asked api.Registration) api.Duration {
	if asked.Lease == api.LeaseNone {
		return 0
	}
	return min(api.Duration(api.NodeBeatInterval), asked.TTL/8)
}

// joinNote explains to a new node why it gets no slots, if all other nodes keep theirs.
func (s *Server) joinNote(result fsm.Result) string {
	state := s.control.State()
	if !result.Created || state.InRecovery() || state.HandsOver() {
		return ""
	}
	keeping := 0
	for index, slots := range state.SlotsHeld() {
		if node := state.NodeAt(index); node != nil && !node.ResetsOnDown() {
			keeping += slots
		}
	}
	if keeping < state.SlotCount() {
		return ""
	}
	return "holds no slots yet: the other nodes keep theirs (on_down: wait); `stead ring rebalance` moves some, without their state"
}

// show describes a node for the API. held is the number of slots of each node; if it is nil, the number is left out.
func (s *Server) show(node *fsm.Node, held map[uint16]int) api.Node {
	shown := api.Node{
		Registration: node.Registration,
		Status:       node.Status, Draining: node.Draining,
		Registered: time.UnixMilli(node.Registered).UTC(), Since: time.UnixMilli(node.Since).UTC(),
		Slots:    held[uint16(node.Index)],
		Stopping: node.Status != api.NodeDown && s.control.Stopping(node.Registration.ID),
	}
	if node.Maintained(s.control.State().Time()) {
		until := time.UnixMilli(node.Maintenance).UTC()
		shown.Maintenance = &until
	}
	if ago, load, known := s.control.LastHeard(node.Registration.ID, time.Now()); known {
		rounded := api.Duration(ago.Round(time.Millisecond))
		shown.LastBeat, shown.Load = &rounded, load
	}
	shown.Unhealthy = s.control.Unhealthy(node, time.Now())
	shown.Store, shown.DiskFull = s.control.StoreOf(node), node.DiskFull
	shown.Moves = s.control.MovesOf(node.Registration.ID, time.Now())
	if files := s.control.FilesOf(node.Registration.ID); files != nil {
		shown.Files = &api.FileReport{Kinds: files.Kinds}
	}
	return shown
}

func slotsHeld(state *fsm.State) map[uint16]int {
	held := make(map[uint16]int)
	for index, slots := range state.SlotsHeld() {
		held[uint16(index)] = slots
	}
	return held
}

// listNodes answers GET /v1/nodes.
func (s *Server) listNodes(w http.ResponseWriter, r *http.Request) error {
	page, problem := parseNodePage(r.URL.Query())
	if problem != nil {
		return problem
	}
	return writeJSON(w, http.StatusOK, s.nodes(page))
}

func (s *Server) nodes(page nodePage) api.NodeList {
	state := s.control.State()
	held := slotsHeld(state)
	nodes, total := page.of(state.Nodes())
	list := api.NodeList{Nodes: []api.Node{}, Version: state.Version(), Total: total}
	for _, node := range nodes {
		list.Nodes = append(list.Nodes, s.show(node, held))
	}
	return list
}

// showNode answers GET /v1/nodes/{id}.
func (s *Server) showNode(w http.ResponseWriter, r *http.Request) error {
	state := s.control.State()
	node := state.Node(api.NodeID(r.PathValue("id")))
	if node == nil {
		return api.NewProblem(api.CodeNodeUnknown, "no node %s is registered", api.Truncate(r.PathValue("id")))
	}
	shown := s.show(node, slotsHeld(state))
	if caller, known := callerOf(r); !known || caller.Role == transport.RoleOperator {
		shown.Files = s.control.FilesOf(node.Registration.ID) // with their names, which may contain keys
	}
	return writeJSON(w, http.StatusOK, shown)
}

// beatNode answers POST /v1/nodes/{id}/beat.
func (s *Server) beatNode(w http.ResponseWriter, r *http.Request) error {
	var beat api.Beat
	if problem := decodeLenient(r, &beat); problem != nil {
		return problem
	}
	limitMoves(beat.Moves)
	limitAlarms(beat.Alarms)
	if beat.Files != nil {
		*beat.Files = beat.Files.Limited()
	}
	if beat.Links != nil {
		beat.Links.Lost = beat.Links.Lost[:min(len(beat.Links.Lost), api.LinksLostMax)]
	}
	id := api.NodeID(r.PathValue("id"))
	if problem := s.control.Beat(id, beat, time.Now()); problem != nil {
		return problem
	}
	if beat.Leaving {
		s.awaitState(r.Context(), func(state *fsm.State) bool {
			node := state.Node(id)
			return node == nil || node.Status == api.NodeDown
		})
	}
	state := s.control.State()
	response := api.BeatResponse{Version: state.Version(), Level: state.Level, Restrictions: s.informed.exchange(state, id, beat.Restrictions)}
	if node := state.Node(id); node != nil {
		response.Status = node.Status
	}
	return writeJSON(w, http.StatusOK, response)
}

// awaitState waits until reached returns true, for at most settleTimeout.
func (s *Server) awaitState(ctx context.Context, reached func(*fsm.State) bool) {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	for {
		changed := s.control.Changed()
		if reached(s.control.State()) {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func (s *Server) drainNode(w http.ResponseWriter, r *http.Request) error {
	return s.changeRing(w, r, fsm.Drain{Node: api.NodeID(r.PathValue("id")), On: true}, nil)
}

func (s *Server) undrainNode(w http.ResponseWriter, r *http.Request) error {
	return s.changeRing(w, r, fsm.Drain{Node: api.NodeID(r.PathValue("id"))}, nil)
}

// patchNode answers PATCH /v1/nodes/{id}.
func (s *Server) patchNode(w http.ResponseWriter, r *http.Request) error {
	var patch api.NodePatch
	return s.changeRing(w, r, nil, func() (fsm.Command, *api.Problem) {
		if problem := decodeStrict(r, &patch); problem != nil {
			return nil, problem
		}
		if patch.Weight == nil && patch.Zone == nil {
			return nil, api.NewProblem(api.CodeInvalid, "weight or zone is required")
		}
		return fsm.Patch{Node: api.NodeID(r.PathValue("id")), Patch: patch}, nil
	})
}

// removeNode answers DELETE /v1/nodes/{id}.
func (s *Server) removeNode(w http.ResponseWriter, r *http.Request) error {
	force := r.URL.Query().Get("force")
	if force != "" && force != "lossy" {
		return api.NewProblem(api.CodeInvalid, "%q is not lossy", api.Truncate(force)).InField("force")
	}
	return s.changeRing(w, r, fsm.Remove{Node: api.NodeID(r.PathValue("id")), Force: force == "lossy"}, nil)
}

func (s *Server) rebalanceRing(w http.ResponseWriter, r *http.Request) error {
	return s.changeRing(w, r, nil, func() (fsm.Command, *api.Problem) {
		return fsm.Rebalance{}, decodeStrict(r, &api.Rebalance{})
	})
}

// changeRing proposes an operator's command and responds with the plan that it led to.
func (s *Server) changeRing(w http.ResponseWriter, r *http.Request, command fsm.Command, read func() (fsm.Command, *api.Problem)) error {
	response, err := s.change(w, r, command, read)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, response)
}

// change proposes an operator's command and waits for the plan that it leads to. If read is not nil, it returns the command.
func (s *Server) change(w http.ResponseWriter, r *http.Request, command fsm.Command, read func() (fsm.Command, *api.Problem)) (api.ChangeResponse, error) {
	if read != nil {
		var problem *api.Problem
		if command, problem = read(); problem != nil {
			return api.ChangeResponse{}, problem
		}
	} else if problem := decodeStrict(r, &struct{}{}); problem != nil {
		return api.ChangeResponse{}, problem
	}
	before := s.control.State()
	result, err := s.propose(w, r, command)
	if err != nil {
		return api.ChangeResponse{}, err
	}
	response := api.ChangeResponse{Change: result.Change, Version: result.Version, Note: result.Note}
	if change := s.awaitPlan(r.Context(), result.Change); change != nil {
		response.Version, response.LeavesState = change.Last, change.LeavesState
		if change.Status == api.ChangePending {
			response.Note = "recorded; the ring follows within seconds"
		} else if response.Note == "" {
			response.Note = s.explainChange(before, change.ID)
		}
	}
	return response, nil
}

// explainChange returns a remark about a change that an operator would not expect: slots have fewer copies afterwards, or wait
// for a node that is down until an operator acts.
func (s *Server) explainChange(before *fsm.State, id api.ChangeID) string {
	after := s.control.State()
	if fewer := planner.FewerCopies(before, after); fewer != "" {
		return fewer + "; to keep all copies, add a node"
	}
	for _, wait := range planner.Waits(after, id, s.replace, time.Now()) {
		if wait.Until == nil {
			return fmt.Sprintf("%d slots wait for %s, which is down: %s", wait.Slots, wait.Node, wait.Next)
		}
	}
	return ""
}

// awaitPlan waits until a change is planned. It does not wait for an undrain, which the planner delays like a join.
func (s *Server) awaitPlan(ctx context.Context, id api.ChangeID) *fsm.Change {
	planned := func(state *fsm.State) (*fsm.Change, bool) {
		change, problem := state.Change(id)
		return change, problem != nil || change.Status != api.ChangePending || change.Kind == "undrain"
	}
	if id == 0 {
		return nil
	}
	s.awaitState(ctx, func(state *fsm.State) bool { _, done := planned(state); return done })
	change, _ := planned(s.control.State())
	return change
}

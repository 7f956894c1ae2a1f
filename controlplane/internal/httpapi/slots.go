package httpapi

import (
	"fmt"
	"net/http"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// slotRoutes show and change the configurations of slots.
type slotRoutes struct {
	replica  Replica
	links    Links
	commands *commandWriter
	metrics  *metrics
}

func (g *slotRoutes) routes() []route {
	return []route{
		{"GET", slotsPath + "/{slot}", onLeaderOrStale, g.showSlot},
		{"POST", slotsPath + "/cas", onLeaderNow, g.proposeSlots},
		{"POST", slotsPath + "/recreate", onLeader, g.recreateSlots},
		{"POST", slotsPath + "/{slot}/force", onLeader, g.forceSlot},
	}
}

// showSlot answers GET /v1/slots/{slot}.
func (g *slotRoutes) showSlot(w http.ResponseWriter, r *http.Request) error {
	state := g.replica.State()
	slot, problem := slotOf(r, state)
	if problem != nil {
		return problem
	}
	return writeJSON(w, http.StatusOK, state.Ring().SlotConfig(slot))
}

func slotOf(r *http.Request, state *fsm.State) (api.Slot, *api.Problem) {
	text := r.PathValue("slot")
	number, err := strconv.ParseUint(text, 10, api.SlotBitsMax)
	if err != nil || int(number) >= state.Slots.Count() {
		return 0, api.NewProblem(api.CodeInvalid, "%q is not one of the slots 0 to %d", api.Truncate(text), state.Slots.Count()-1).InField("slot")
	}
	return api.Slot(number), nil
}

// nodeKinds are the changes that nodes may propose. The others are for the control plane and for operators.
var nodeKinds = map[ownership.ProposalKind]bool{
	ownership.Expand: true, ownership.Shrink: true, ownership.Transfer: true, ownership.Abort: true, ownership.Yield: true,
	ownership.Dispute: true, ownership.Diverge: true, ownership.Compare: true,
}

// proposeSlots answers POST /v1/slots/cas. All proposals go into one log entry, and each is accepted or refused on its own.
func (g *slotRoutes) proposeSlots(w http.ResponseWriter, r *http.Request) error {
	var asked api.SlotProposals
	if problem := decodeLenient(r, &asked); problem != nil {
		return problem
	}
	if problem := asked.Validate(); problem != nil {
		return problem
	}
	if problem := checkSelf(r, transport.RoleNode, string(asked.Node)); problem != nil {
		return problem
	}
	if problem := checkProposals(g.replica.State(), asked); problem != nil {
		return problem
	}
	if g.links.DelaysDrops(asked) { // the node repeats them; a request that waited here would run into its timeout
		return api.NewProblem(api.CodeConflict, "the primary that would drop a follower may be the one that is cut off").
			InField("proposals").WithNext("send the proposals again in a moment")
	}
	result, err := g.commands.proposeFor(w, r, "node "+string(asked.Node), ringstate.ProposeSlots{
		Node: asked.Node, Session: asked.Session, Generation: asked.Generation, Proposals: asked.Proposals,
	})
	if err != nil {
		return err
	}
	g.metrics.countVerdicts(asked.Proposals, result.Verdicts)
	// The state may have changed since: with its cursor, the node would take the next update of the feed for an older one.
	cursor := api.SlotCursor{Generation: result.Version.Generation, Index: result.Index}
	return writeJSON(w, http.StatusOK, api.ProposalResults{Version: result.Version, Cursor: cursor, Verdicts: result.Verdicts})
}

// checkProposals refuses proposals for another ring, and kinds that nodes may not propose.
func checkProposals(state *fsm.State, asked api.SlotProposals) *api.Problem {
	if bits := state.Settings.SlotBits; asked.SlotBits != bits {
		return api.NewProblem(api.CodeRingGeometry, "the ring has 2^%d slots, not 2^%d", bits, asked.SlotBits).InField("slot_bits")
	}
	if asked.Generation != state.Generation {
		return api.NewProblem(api.CodeConflict, "the ring is in generation %d, not %d", state.Generation, asked.Generation).
			InField("generation").WithNext("read the slots again")
	}
	for i, proposal := range asked.Proposals {
		if int(proposal.Slot) >= state.Slots.Count() {
			return api.NewProblem(api.CodeInvalid, "%d is not one of the slots 0 to %d", proposal.Slot, state.Slots.Count()-1).
				InField(fmt.Sprintf("proposals[%d].slot", i))
		}
		if kind, known := ownership.ParseKind(proposal.Kind); !known || !nodeKinds[kind] {
			return api.NewProblem(api.CodeInvalid, "nodes cannot propose %q", api.Truncate(proposal.Kind)).
				InField(fmt.Sprintf("proposals[%d].kind", i))
		}
	}
	return nil
}

// forceSlot answers POST /v1/slots/{slot}/force.
func (g *slotRoutes) forceSlot(w http.ResponseWriter, r *http.Request) error {
	slot, problem := slotOf(r, g.replica.State())
	if problem != nil {
		return problem
	}
	return g.commands.changeRing(w, r, nil, func() (fsm.Command, *api.Problem) {
		var asked api.SlotForce
		if problem := decodeStrict(r, &asked); problem != nil {
			return nil, problem
		}
		if err := asked.Node.Validate(); err != nil {
			return nil, api.NewProblem(api.CodeInvalid, "%v", err).InField("node")
		}
		return ringstate.Force{Slot: slot, Node: asked.Node}, nil
	})
}

// recreateSlots answers POST /v1/slots/recreate.
func (g *slotRoutes) recreateSlots(w http.ResponseWriter, r *http.Request) error {
	return g.commands.changeRing(w, r, ringstate.RecreateLost{}, nil)
}

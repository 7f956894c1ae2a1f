package httpapi

import (
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/balance"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/planner"
)

// loadRoutes show the load of nodes and slots, and the pins. planRoutes changes where slots are.
type loadRoutes struct {
	replica Replica
	beats   Beats
}

func (g *loadRoutes) routes() []route {
	return []route{
		{"GET", "/v1/load", onLeader, g.showLoad},
		{"GET", "/v1/keys/pins", onLeaderOrStale, g.listPins},
	}
}

// showLoad answers GET /v1/load.
func (g *loadRoutes) showLoad(w http.ResponseWriter, _ *http.Request) error {
	load, err := clusterLoad(g.replica, g.beats)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, load)
}

func clusterLoad(replica Replica, beats Beats) (api.ClusterLoad, error) {
	now := time.Now()
	loads, problem := beats.Loads(now)
	if problem != nil {
		return api.ClusterLoad{}, problem
	}
	state := replica.State()
	if !planner.NeedsTraffic(state, loads) {
		return planner.DescribeLoad(state, loads, now), nil
	}
	traffic, problem := beats.Traffic(time.Minute, now)
	if problem != nil {
		return api.ClusterLoad{}, problem
	}
	return planner.DescribeTraffic(state, loads, traffic, now), nil
}

// listPins answers GET /v1/keys/pins.
func (g *loadRoutes) listPins(w http.ResponseWriter, _ *http.Request) error {
	state, list := g.replica.State(), api.PinList{Pins: []api.PinStatus{}}
	for _, pin := range state.Placement.Pins {
		list.Pins = append(list.Pins, api.PinStatus{Pin: pin.Pin, Slot: pin.Slot, Primary: state.Ring().SlotConfig(pin.Slot).Primary})
	}
	return writeJSON(w, http.StatusOK, list)
}

// changePins applies a plan that pins or unpins keys.
func changePins(r *http.Request, commands *commandWriter, asked api.PlanRequest) error {
	_, err := commands.proposer.ProposeExclusive(r.Context(), fsm.By(actor(r)), func(state *fsm.State) (fsm.Command, error) {
		proposal, problem := planner.Propose(state, asked, nil)
		if problem != nil || !proposal.Plan.Changes {
			return nil, errorOrNil(problem)
		}
		return proposal.Command, nil
	})
	return err
}

// shownLoadsMax is for how many plans the leader remembers the loads.
const shownLoadsMax = 8

// shownLoads remembers the loads of the last plans that have balanced. Loads change all the time, and an operator wants to apply the
// plan that was shown.
type shownLoads struct {
	mu    sync.Mutex
	plans []shownPlan // the oldest first
}

type shownPlan struct {
	digest string
	loads  *balance.Loads
	at     time.Time
}

// shownAgeMax is for how long a plan can be applied with the loads of its time.
const shownAgeMax = 5 * time.Minute

func (s *shownLoads) add(digest string, loads *balance.Loads, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.ContainsFunc(s.plans, func(plan shownPlan) bool { return plan.loads == loads && plan.digest == digest }) {
		s.plans = append(s.plans[max(0, len(s.plans)+1-shownLoadsMax):], shownPlan{digest, loads, now})
	}
}

// of returns nil for a plan that it does not know.
func (s *shownLoads) of(digest string, now time.Time) *balance.Loads {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, plan := range slices.Backward(s.plans) {
		if plan.digest == digest && now.Sub(plan.at) < shownAgeMax {
			return plan.loads
		}
	}
	return nil
}

// proposeWithLoads plans a request with the present loads, or with those of the plan that it expects.
func (g *planRoutes) proposeWithLoads(state *fsm.State, request api.PlanRequest, changes []api.ChangeID) (planner.Proposal, *api.Problem) {
	now := time.Now()
	loads := g.shown.of(request.Expect, now)
	if loads == nil {
		loads, _ = g.beats.Loads(now) // only a leader has them, and only a leader's plan is applied
	}
	proposal, problem := planner.ProposeWithLoads(state, request, changes, loads)
	if proposal.Command.Balance != "" {
		g.shown.add(proposal.Plan.Digest, loads, now)
	}
	return proposal, problem
}

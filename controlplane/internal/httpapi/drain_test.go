package httpapi

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
	"github.com/stead-io/stead/internal/control/planner"
)

// planningControl is a Control that plans the ring after each change, as the leader would.
type planningControl struct{ *fakeControl }

func (p planningControl) Propose(ctx context.Context, origin fsm.Origin, command fsm.Command) (fsm.Result, error) {
	result, err := p.fakeControl.Propose(ctx, origin, command)
	state := p.State()
	if agenda := planner.NextActions(state, planner.Policy{}, nil, time.Now()); err == nil && len(agenda.Plan) > 0 {
		want, _ := planner.Plan(state, agenda.Plan)
		p.log.Apply(ringstate.Want{PlanBase: state.Ring().PlanBase(), Want: wanttable.Pack(want), Changes: agenda.Plan})
	}
	return result, err
}

// TestDrainWarnsOfFewerCopies: with three nodes and two replicas per slot, one node can be drained without a warning, a second not.
func TestDrainWarnsOfFewerCopies(t *testing.T) {
	s := newSlotServer(t)
	s.server = New(Config{Control: controlOf(planningControl{s.fakeControl}), Logger: slog.New(slog.DiscardHandler)})
	f := func(path, want string) {
		t.Helper()
		var changed api.ChangeResponse
		if got := s.ask("POST", path, "", &changed); got.Code != 200 || !strings.HasPrefix(changed.Note, want) || want == "" && changed.Note != "" {
			t.Errorf("%s: %d, %q, want %q", path, got.Code, changed.Note, want)
		}
	}
	f("/v1/nodes/n3/drain", "")
	f("/v1/nodes/n2/drain", "256 slots are left with one copy, not 2: ")
	f("/v1/nodes/n2/drain", "nothing to change")
	f("/v1/nodes/n2/undrain", "")
}

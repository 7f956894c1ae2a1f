package fsm

import (
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func TestFirstWantIsAssigned(t *testing.T) {
	h := threeNodes(t, 2)
	h.expect(0, "1 [n1 n2] want [n1 n2]")
	h.expect(1, "1 [n2 n3] want [n2 n3]")
	if config := h.state.Ring().SlotConfig(0); config.Kind != "assign" || config.ISR[0].Store != storeOf("n1", 'a') {
		t.Errorf("got %+v", config)
	}
	change := h.newest()
	if change.Status != api.ChangeDone || change.Progress.Done != 256 || change.Progress.Total != 256 || change.Finished == 0 {
		t.Errorf("the change is %+v", change)
	}
	if earlier, _ := h.state.History().Change(change.ID - 1); earlier.Status != api.ChangeDone || earlier.With != change.ID {
		t.Errorf("the change that was planned with it is %+v", earlier)
	}
}

// TestLaterPlanEndsAnEarlierChange: a change whose slots a later one has taken over before they arrived is not done.
func TestLaterPlanEndsAnEarlierChange(t *testing.T) {
	h := threeNodes(t, 1)
	h.must(ringstate.Drain{Node: "n1", On: true})
	drain := h.state.History().NewestChange()
	h.want(h.rows("n2", "n2", "n3"))
	h.must(ringstate.Rebalance{})
	h.want(h.rows("n3", "n2", "n3"))
	change, _ := h.state.History().Change(drain)
	if change.Status != api.ChangeSuperseded || change.Progress.Done != 0 || change.Progress.Total != 86 || h.newest().Status != api.ChangeRunning || h.newest().Progress.Total != 86 {
		t.Errorf("%+v, then %+v", change, h.newest())
	}
}

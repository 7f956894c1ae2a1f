package fsm

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func TestRepeatedCommandIsAppliedOnce(t *testing.T) {
	h := newHistory(t)
	ask := Origin{Actor: "test", Key: "k1", Request: "register n1"}
	first := h.applyFrom(ask, ringstate.Register{Registration: node("n1", 1)})
	if first.Problem != nil || first.Replayed || !first.Created {
		t.Fatalf("got %+v", first)
	}
	h.must(ringstate.Drain{Node: "n1", On: true})
	version, change := h.state.Version(), h.state.History().NewestChange()
	again := h.applyFrom(ask, ringstate.Register{Registration: node("n1", 1)})
	if !again.Replayed || again.Change != first.Change || again.Version != first.Version || !again.Created || again.Node == nil {
		t.Fatalf("the repeated command returned %+v, the first %+v", again, first)
	}
	if h.state.Version() != version || h.state.History().NewestChange() != change {
		t.Fatal("the repeated command changed the state")
	}
	ask.Request = "register n2"
	if other := h.applyFrom(ask, ringstate.Register{Registration: node("n2", 2)}); other.Problem == nil || other.Problem.Code != api.CodeKeyReused {
		t.Fatalf("another request with the same key: %+v", other)
	}
	restored, err := DecodeState(bytes.NewReader(encode(t, h.state)))
	if err != nil {
		t.Fatal(err)
	}
	h.state = restored
	ask.Request = "register n1"
	if again := h.applyFrom(ask, ringstate.Register{Registration: node("n1", 1)}); !again.Replayed {
		t.Fatal("the result is not in the snapshot")
	}
}

func TestRefusedCommandCanBeRepeated(t *testing.T) {
	h := newHistory(t)
	ask := Origin{Actor: "test", Key: "k1", Request: "drain n1"}
	if refused := h.applyFrom(ask, ringstate.Drain{Node: "n1", On: true}); refused.Problem == nil {
		t.Fatal("drained an unknown node")
	}
	h.must(ringstate.Register{Registration: node("n1", 1)})
	if done := h.applyFrom(ask, ringstate.Drain{Node: "n1", On: true}); done.Problem != nil || done.Replayed {
		t.Fatalf("got %+v", done)
	}
}

func TestResultsExpire(t *testing.T) {
	h := newHistory(t)
	nothing := Member{ID: "c1-0011223344556677", Name: "c1"}
	ask := func(i int) Origin { return Origin{Actor: "test", Key: fmt.Sprint(i), Request: "r"} }
	for i := range resultsMax + 5 {
		h.applyFrom(ask(i), nothing)
	}
	if kept := len(h.state.results.Items); kept > resultsMax+1 {
		t.Fatalf("%d results are kept", kept)
	}
	if again := h.applyFrom(ask(0), nothing); again.Replayed {
		t.Fatal("the oldest is still there")
	}
	h.clock += resultsMaxAge.Milliseconds() + time.Minute.Milliseconds()
	h.must(nothing)
	if kept := len(h.state.results.Items); kept != 0 {
		t.Fatalf("%d results are kept after a day", kept)
	}
}

func TestCommandIsRefusedAfterANewerChange(t *testing.T) {
	h := newHistory(t)
	h.must(ringstate.Register{Registration: node("n1", 1)})
	base := h.state.History().NewestChange()
	h.must(ringstate.Register{Registration: node("n2", 2)})
	stale := h.applyFrom(Origin{Actor: "test", BaseChange: base}, ringstate.Drain{Node: "n1", On: true})
	if stale.Problem == nil || stale.Problem.Code != api.CodePrecondition {
		t.Fatalf("got %+v", stale)
	}
	if fresh := h.applyFrom(Origin{Actor: "test", BaseChange: h.state.History().NewestChange()}, ringstate.Drain{Node: "n1", On: true}); fresh.Problem != nil {
		t.Fatal(fresh.Problem)
	}
}

func TestBaseWithoutAnyChange(t *testing.T) {
	problem := new(State).History().CheckBase(5)
	if problem == nil || problem.Detail != "there is no change yet, so 5 cannot be the newest" || problem.Next != "" {
		t.Errorf("got %+v", problem)
	}
}

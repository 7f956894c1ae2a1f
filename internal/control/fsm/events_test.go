package fsm

import (
	"bytes"
	"fmt"
	"reflect"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func (h *script) events(after api.EventID) (ids []string) {
	for _, change := range h.state.History().Events(after) {
		ids = append(ids, h.state.History().EventID(change).String()+" "+string(change.Status))
	}
	return ids
}

func TestEventsAreInLogOrder(t *testing.T) {
	h := newHistoryWithEvents(t)
	start := h.state.History().EndOfEvents()
	if got := h.events(start); got != nil {
		t.Fatalf("after the last event there are %v", got)
	}
	h.must(ringstate.Register{Registration: node("n1", 1)}) // change 2, pending
	h.must(ringstate.Register{Registration: node("n2", 2)}) // change 3, pending
	first := h.state.Index
	at := func(index uint64, change int, status string) string {
		return fmt.Sprintf("1-%d-%d %s", index, change, status)
	}
	if got, want := h.events(start), []string{at(first-1, 2, "pending"), at(first, 3, "pending")}; !reflect.DeepEqual(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
	h.spread("n1", "n2")
	settled := h.state.Index
	want := []string{at(settled, 2, "done"), at(settled, 3, "done")}
	if got := h.events(start); !reflect.DeepEqual(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
	halfway := api.EventID{Generation: 1, Index: settled, Change: 2}
	if got := h.events(halfway); !reflect.DeepEqual(got, want[1:]) {
		t.Fatalf("after %s: got %v, want %v", halfway, got, want[1:])
	}
	if got := h.events(api.EventID{Generation: 1, Index: settled}); got != nil {
		t.Fatalf("after the last change: got %v", got)
	}
}

func TestEventsOfForgottenChangesAreGone(t *testing.T) {
	h := newHistoryWithEvents(t)
	move := func(i int) { // makes a change that is done at once, so that it may be forgotten
		moved := node("n1", 10+i%2)
		moved.Nonce = "nonce"
		h.must(ringstate.Register{Registration: moved})
	}
	move(1)
	h.must(ringstate.Register{Registration: node("n2", 2)})
	h.spread("n1", "n2")
	point := h.state.History().EndOfEvents()
	for i := range history.ChangesMax {
		move(i)
		if gone := h.state.History().EventsGone(point); gone {
			t.Fatalf("after %d changes an event after %s is gone", i+1, point)
		}
	}
	move(history.ChangesMax)
	if gone := h.state.History().EventsGone(point); !gone {
		t.Fatal("the first change after the point was forgotten, but its event is not gone")
	}
	point.Generation++
	if gone := h.state.History().EventsGone(point); !gone {
		t.Fatal("an event ID of another generation was accepted")
	}
	restored, err := DecodeState(bytes.NewReader(encode(t, h.state)))
	if err != nil || restored.History().LastDroppedIndex() != h.state.History().LastDroppedIndex() {
		t.Fatalf("a snapshot kept %d of %d, %v", restored.History().LastDroppedIndex(), h.state.History().LastDroppedIndex(), err)
	}
}

func TestChangesAtLevelOneAreNotEvents(t *testing.T) {
	h := newHistory(t)
	h.must(ringstate.Register{Registration: node("n1", 1)})
	if got := h.events(api.EventID{Generation: 1}); got != nil {
		t.Fatalf("got %v", got)
	}
}

func TestWebhookProgressOnlyIncreases(t *testing.T) {
	h := newHistoryWithEvents(t)
	version, change := h.state.Version(), h.state.History().NewestChange()
	f := func(webhook string, index, want uint64) {
		t.Helper()
		h.must(WebhookProgress{Webhook: webhook, Index: index})
		if got, known := h.state.Delivery(webhook); !known || got != want {
			t.Errorf("%s is at %d, want %d", webhook, got, want)
		}
	}
	f("a", 0, 0)
	f("a", 2, 2)
	f("a", 1, 2)
	f("b", 1, 1)
	if _, known := h.state.Delivery("c"); known {
		t.Error("c has progress without any delivery")
	}
	if h.apply(WebhookProgress{Webhook: "a", Index: h.state.Index + 9}).Problem == nil || h.apply(WebhookProgress{Index: 1}).Problem == nil {
		t.Error("an index beyond the log, or progress without a webhook, was accepted")
	}
	for i := range deliveriesMax {
		h.must(WebhookProgress{Webhook: fmt.Sprintf("w%d", i), Index: 3})
	}
	if _, known := h.state.Delivery("b"); known || len(h.state.deliveries) != deliveriesMax {
		t.Errorf("%d are kept, the one with the lowest index among them: %v", len(h.state.deliveries), known)
	}
	if h.state.Version() != version || h.state.History().NewestChange() != change {
		t.Error("a delivery changed the ring or the history")
	}
	restored, err := DecodeState(bytes.NewReader(encode(t, h.state)))
	if err != nil || !reflect.DeepEqual(restored.deliveries, h.state.deliveries) {
		t.Errorf("a snapshot contains %+v, %v", restored.deliveries, err)
	}
}

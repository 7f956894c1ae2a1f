package fsm

import (
	"bytes"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

func TestAttempts(t *testing.T) {
	h := managed(t, 2)
	origin, deletion := Origin{Actor: "test", Key: "k", Request: "a", Life: "1"}, history.RecordKeyChange{Cause: "keys delete", Keys: "acme"}
	first := h.applyFrom(origin, deletion)
	origin.Life = "2"
	second := h.applyFrom(origin.Again(first.Change), deletion)
	if repeated := h.applyFrom(origin.Again(first.Change), deletion); second.Replayed || !repeated.Replayed || repeated.Change != second.Change {
		t.Errorf("the second attempt has %+v, and its repetition %+v", second, repeated)
	}
	h.applyFrom(Origin{Actor: "test", Key: "kk", Request: "a"}, deletion)

	saved, err := DecodeState(bytes.NewReader(encode(t, h.state)))
	if err != nil {
		t.Fatal(err)
	}
	attempts := saved.Attempts(origin)
	if len(attempts) != 2 || attempts[0].Life != "1" || attempts[0].Change != first.Change || attempts[1].Change != second.Change {
		t.Errorf("the attempts are %+v", attempts)
	}
}

func TestRefusedAttempts(t *testing.T) {
	h := managed(t, 2)
	origin, resume := Origin{Actor: "test", Key: "k", Request: "a"}, tenants.ResumeKeys{Key: "acme"}
	h.applyFrom(origin, resume)
	if attempts := h.state.Attempts(origin); attempts != nil {
		t.Errorf("an entry of an earlier level has left %+v", attempts)
	}

	origin.Life = "?"
	for range 2 {
		if result := h.applyFrom(origin, resume); result.Problem == nil || result.Problem.Code != api.CodeNotFound {
			t.Fatalf("the result is %+v", result)
		}
	}
	if attempts := h.state.Attempts(origin); len(attempts) != 1 || !attempts[0].IsRefused || attempts[0].Change != h.state.History().NewestChange() {
		t.Errorf("the attempts are %+v", attempts)
	}
	other := Origin{Actor: "test", Key: "k", Request: "b", Life: "?"}
	if result := h.applyFrom(other, tenants.SuspendKey{Key: "acme"}); result.Problem != nil || result.Replayed {
		t.Errorf("the idempotency key of a refused request is not free: %+v", result)
	}
}

func TestMayHaveChangedOwner(t *testing.T) {
	f := func(cause, key, result string, want bool) {
		t.Helper()
		h := managed(t, 2)
		before := h.state.History().NewestChange()
		change := h.must(history.RecordKeyChange{Cause: cause, Keys: key}).Change
		if result != "" {
			h.must(history.RecordData{Change: change, Result: result})
		}
		if got := h.state.History().MayHaveChangedOwner("acme", before); got != want || h.state.History().MayHaveChangedOwner("acme", change) {
			t.Errorf("after %s %s with the result %q: %v", cause, key, result, got)
		}
	}
	f("keys delete", "acme", "deleted, with alarms: 0", true)
	f("keys delete", "acme", "failed: owner_down", false)
	f("keys delete", "acme", "", false)
	f("keys delete", "other", "deleted, with alarms: 0", false)
	f("keys create", "acme", "", true)
	f("archive restore", "acme", "restored 1 bytes", true)
	f("keys restart", "acme", "restarted", false)
}

package memorystate

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

func TestLocal(t *testing.T) {
	h := newHarness(t, func(http.ResponseWriter, *http.Request) {})
	f := func(method, body string, status int, want string, header ...string) answer {
		t.Helper()
		got := h.call(method, body, header...)
		if got.status != status || !strings.Contains(got.body, want) {
			t.Errorf("%s %.20q %v: %d %.300q, want %d %q", method, body, header, got.status, got.body, status, want)
		}
		return got
	}
	if got := f("GET", "", 200, ""); got.body != "" {
		t.Errorf("a key without a state has %q", got.body)
	}
	f("PUT", "one", 204, "")
	version := f("GET", "", 200, "one").header.Get(HeaderState)
	f("PUT", "two", 204, "", HeaderState+": "+version)
	f("PUT", "three", 204, "", HeaderState+": "+version+".2")
	f("PUT", "older", 204, "", HeaderState+": "+version+".1")
	f("GET", "", 200, "three")

	f("PUT", "outside", 204, "")
	f("PUT", "four", 409, "get the state again", HeaderState+": "+version+".3")
	f("GET", "", 200, "outside")
	f("PUT", strings.Repeat("x", SizeMax+1), 413, "at most 16777216 bytes")
	f("PUT", "x", 400, "not a version", HeaderState+": x")
	f("PUT", "x", 400, "bad_key", "Stead-Key: ä")
	f("PATCH", "x", 404, "only /state")
	f("DELETE", "", 204, "")
	if h.common() != "" {
		t.Errorf("deleted: %q", h.common())
	}
}

// If two processes have the state, the one that got it last can change it.
func TestTwoProcesses(t *testing.T) {
	h := newHarness(t, func(http.ResponseWriter, *http.Request) {})
	number := h.call("GET", "").header.Get(HeaderState)
	first := h.call("GET", "", HeaderState+": "+number).header.Get(HeaderState)
	second := h.call("GET", "", HeaderState+": "+number).header.Get(HeaderState)
	if first != number || second == number {
		t.Errorf("the versions are %s and %s, the request had %s", first, second, number)
	}
	if got := h.call("PUT", "lost", HeaderState+": "+first+".1"); got.status != 409 {
		t.Errorf("the first process: %+v", got)
	}
	if got := h.call("PUT", "kept", HeaderState+": "+second+".1"); got.status != 204 || h.common() != "kept" {
		t.Errorf("the second process: %+v", got)
	}
}

// While it handles a request, the service can write the state of the same key.
func TestWriteWithinRequest(t *testing.T) {
	var h *harness
	h = newHarness(t, func(w http.ResponseWriter, r *http.Request) {
		if got := h.call("PUT", "inside", HeaderState+": "+r.Header.Get(HeaderState)); got.status != 204 {
			t.Errorf("%+v", got)
		}
		_, _ = io.WriteString(w, "ok")
	})
	if got := h.client("POST", "/", ""); got.status != 200 || h.common() != "inside" {
		t.Errorf("%+v, the state is %q", got, h.common())
	}
}

// The state of a full key does not grow, neither with the response to a read nor by the service's own request. It can still change.
func TestFullKey(t *testing.T) {
	h := newHarness(t, func(w http.ResponseWriter, r *http.Request) {
		respond(w, r.Header.Get(HeaderState), "one more session", "")
	})
	h.call("PUT", "one")
	h.states.CheckFull = func(api.Slot, []byte) *api.Problem { return api.NewProblem(api.CodeKeyFull, "") }
	f := func(got answer, status int, state string) {
		t.Helper()
		if got.status != status || h.common() != state {
			t.Errorf("%+v and the state %q, want %d and %q", got, h.common(), status, state)
		}
	}
	f(h.client("GET", "/", ""), 507, "one")
	f(h.call("PUT", "one more"), 507, "one")
	f(h.call("PUT", "two"), 204, "two")
	f(h.call("DELETE", ""), 204, "")
}

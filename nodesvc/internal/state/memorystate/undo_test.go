package memorystate

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/wait"
)

// A response that names a change does not wait for it if the change is too large.
func TestRefusedChangeFailsItsResponse(t *testing.T) {
	var h *harness
	var versions []string
	h = newHarness(t, func(w http.ResponseWriter, r *http.Request) {
		version := r.Header.Get(HeaderState)
		versions = append(versions, version)
		if r.Method == http.MethodPost {
			h.call("PUT", strings.Repeat("x", SizeMax+1), HeaderState+": "+version+".1")
			w.Header().Set(HeaderState, version+".1")
		}
	})
	got := h.client("POST", "/", "")
	if !strings.Contains(got.body, "state_unusable") || !strings.Contains(got.body, "at most 16777216 bytes, not 16777217") {
		t.Errorf("the write: %+v", got)
	}
	got = h.client("GET", "/", "")
	if got.status != 200 || versions[0] == versions[1] {
		t.Errorf("the read: %+v; the versions were %v", got, versions)
	}
}

// A stream does not show the change of a request that the service gives up, or whose change is refused after its response has arrived.
func TestStreamEndsWithFailedRequest(t *testing.T) {
	f := func(wantStatus int, fail func(h *harness, w http.ResponseWriter, version string)) {
		t.Helper()
		var h *harness
		changed := make(chan struct{})
		h = newHarness(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				close(changed)
				wait.For(t, "the event to wait for the request", h.hasAwaitedActivity)
				fail(h, w, r.Header.Get(HeaderState))
				return
			}
			w.Header().Set("Content-Type", "text/event-stream")
			w.(http.Flusher).Flush()
			<-changed
			_, _ = io.WriteString(w, "data: half\n\n")
			w.(http.Flusher).Flush()
		})
		request, _ := http.NewRequestWithContext(t.Context(), "GET", h.front.URL, nil)
		request.Header.Set("Stead-Key", "acme")
		stream, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer stream.Body.Close()
		got := h.client("POST", "/", "")
		if got.status != wantStatus || got.header.Get(headerUndone) != "" {
			t.Errorf("the request: %+v, want the status %d", got, wantStatus)
		}
		events, _ := io.ReadAll(stream.Body)
		if len(events) > 0 {
			t.Errorf("the stream has %q", events)
		}
	}
	f(409, func(_ *harness, w http.ResponseWriter, _ string) {
		w.Header().Set(headerUndone, "yes")
		w.WriteHeader(http.StatusConflict)
	})
	f(503, func(h *harness, w http.ResponseWriter, version string) {
		w.Header().Set(HeaderState, version+".1")
		w.WriteHeader(http.StatusNoContent)
		h.states.ServiceEnded()
	})
}

// hasAwaitedActivity reports whether something waits for a request of the key.
func (h *harness) hasAwaitedActivity() bool {
	key := []byte("acme")
	e := h.states.use(h.node.View().Slot(key), key)
	defer h.states.leave(e)
	e.mu.Lock()
	defer e.mu.Unlock()
	for a := range e.running {
		if a.awaited {
			return true
		}
	}
	return false
}

// Each request says how many writes have ended, and which change is replicated. So a service notices a response that was discarded.
func TestRequestsSayWhatIsSettled(t *testing.T) {
	var got []string
	h := newHarness(t, func(w http.ResponseWriter, r *http.Request) {
		got = append(got, r.Header.Get(headerSettled))
		if r.URL.Path == "/stored" {
			respond(w, r.Header.Get(HeaderState)+".1", "a", "")
		}
	})
	h.client("POST", "/stored", "")
	h.client("GET", "/", "")
	h.client("POST", "/discarded", "")
	send(t, "GET", h.front.URL, "", headerSettled+": 9.9")
	if want := "0.0 1.1 1.1 2.1"; strings.Join(got, " ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}

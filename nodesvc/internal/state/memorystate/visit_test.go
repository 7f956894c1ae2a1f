package memorystate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

var itoa = strconv.Itoa

// The client gets the response without the state, when the state is replicated.
func TestStateIsTakenOff(t *testing.T) {
	h := newHarness(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			w.Header().Set(HeaderStateLength, "0")
			w.WriteHeader(http.StatusNoContent)
			return
		}
		w.Header().Set("X-Other", "1")
		respond(w, r.Header.Get(HeaderState), `{"n":1}`, "hello")
	})
	got := h.client("POST", "/", "")
	if got.status != 200 || got.body != "hello" || got.header.Get("Content-Length") != "5" || got.header.Get("X-Other") != "1" ||
		got.header.Get(HeaderState) != "" || got.header.Get(HeaderStateLength) != "" {
		t.Errorf("%+v", got)
	}
	if h.common() != `{"n":1}` {
		t.Errorf("the common state is %q", h.common())
	}
	slot := h.node.View().Slot([]byte("acme"))
	before, _ := h.store.Applied(slot)
	if got := h.client("POST", "/", ""); got.status != 200 {
		t.Errorf("the same state again: %+v", got)
	}
	if after, _ := h.store.Applied(slot); after != before {
		t.Errorf("the same state was stored again: the last records are %d and %d", before, after)
	}
	if got := h.client("DELETE", "/", ""); got.status != 204 || h.common() != "" {
		t.Errorf("%+v, the common state is %q", got, h.common())
	}
}

// What could not be replicated is an error, and the service must get the last common state.
func TestUndo(t *testing.T) {
	var versions []string
	h := newHarness(t, func(w http.ResponseWriter, r *http.Request) {
		versions = append(versions, r.Header.Get(HeaderState))
		text, _ := io.ReadAll(r.Body)
		respond(w, versions[len(versions)-1], string(text), "done")
	})
	h.client("POST", "/", "first")
	h.node.beforeUpdate = func() error { return api.NewProblem(api.CodeOutcomeUnknown, "lost") }
	if got := h.client("POST", "/", "second"); got.status != 503 || strings.Contains(got.body, "done") || !strings.Contains(got.body, "outcome_unknown") {
		t.Errorf("not replicated: %+v", got)
	}
	h.node.beforeUpdate = nil
	if h.client("POST", "/", "third"); versions[0] != versions[1] || versions[1] == versions[2] {
		t.Errorf("the versions were %v", versions)
	}
	for _, bad := range []struct {
		name          string
		state, record string // the headers
		body          string
		status        int
		want          string
	}{
		{"too large", itoa(SizeMax + 1), "", "", 500, "more than 16777216"},
		{"no number", "x", "", "", 500, "not a number of bytes"},
		{"too short", "5", "", "half", 502, "4 of 5 bytes"},
		{"two lengths", "1", "1", "ab", 500, "both Stead-State-Length and Stead-Record-Length"},
		{"record too short", "", "5", "half", 502, "4 of 5 bytes"},
		{"the same header twice", "1 1", "", "ab", 500, "several headers Stead-State-Length"},
		{"too many records", "", itoa(SizeMax), strings.Repeat("x", SizeMax), 500, "must return the whole state"},
	} {
		h.front.Config.Handler = h.handler(func(w http.ResponseWriter, _ *http.Request) {
			w.Header()[HeaderStateLength] = strings.Fields(bad.state)
			w.Header().Set(HeaderRecordLength, bad.record)
			_, _ = io.WriteString(w, bad.body)
		})
		before := h.states.entries["acme"].version
		if got := h.client("POST", "/", ""); got.status != bad.status || !strings.Contains(got.body, bad.want) {
			t.Errorf("%s: %+v", bad.name, got)
		}
		if h.common() != "third" || h.states.entries["acme"].version == before {
			t.Errorf("%s: the common state is %q, the version %d", bad.name, h.common(), before)
		}
	}
}

// Requests that change something run alone, others run beside each other.
func TestTurns(t *testing.T) {
	var running, arrived atomic.Int32
	h := newHarness(t, func(w http.ResponseWriter, r *http.Request) {
		now := running.Add(1)
		defer running.Add(-1)
		if r.Method == "POST" && now != 1 {
			t.Errorf("%d requests beside a POST", now-1)
		}
		if arrived.Add(1); !wait.Within(wait.Limit, func() bool { return arrived.Load() >= 2 }) {
			t.Error("the first two requests did not run beside each other")
		}
		time.Sleep(time.Millisecond) // in which another request could arrive
	})
	f := func(count int, methods ...string) {
		var clients sync.WaitGroup
		for i := range count {
			clients.Go(func() { h.client(methods[i%len(methods)], "/", "") })
		}
		clients.Wait()
	}
	f(2, "GET")
	f(20, "GET", "GET", "POST")
}

// counter is a service that counts in memory, and changes its state for every request.
type counter struct {
	h       *harness
	mu      sync.Mutex
	version string
	change  int
	n       int
	runs    int
}

func (c *counter) serve(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	if c.version != r.Header.Get(HeaderState) {
		got := c.h.call("GET", "", HeaderState+": "+r.Header.Get(HeaderState))
		c.version, c.change = got.header.Get(HeaderState), 0
		c.n, _ = strconv.Atoi(got.body)
	}
	c.runs++
	c.n++
	c.change++
	position, n := fmt.Sprint(c.version, ".", c.change), itoa(c.n)
	c.mu.Unlock()
	respond(w, position, n, n)
}

// States of requests that ran at the same time may arrive in any order: none is lost, and no request runs twice.
func TestChangesOfSafeRequests(t *testing.T) {
	c := &counter{}
	c.h = newHarness(t, c.serve)
	var clients sync.WaitGroup
	var seen sync.Map
	for range 10 {
		clients.Go(func() {
			for range 20 {
				if got := c.h.client("GET", "/", ""); got.status != 200 {
					t.Errorf("%+v", got)
				} else if _, twice := seen.LoadOrStore(got.body, true); twice {
					t.Errorf("two responses with %s", got.body)
				}
			}
		})
	}
	clients.Wait()
	if c.h.common() != "200" || c.runs != 200 {
		t.Errorf("%s is stored after %d runs for 200 requests", c.h.common(), c.runs)
	}
}

// A response that may have seen what is undone is not released. A request that only reads is sent again.
func TestReadOfUndoneState(t *testing.T) {
	c := &counter{}
	c.h = newHarness(t, c.serve)
	c.h.client("GET", "/", "")
	var failed atomic.Int32
	c.h.node.beforeUpdate = func() error {
		if failed.Add(1) == 1 {
			return errors.New("the disk failed")
		}
		return nil
	}
	var clients sync.WaitGroup
	var errorsSeen atomic.Int32
	for range 4 {
		clients.Go(func() {
			if got := c.h.client("GET", "/", ""); got.status != 200 {
				errorsSeen.Add(1)
			}
		})
	}
	clients.Wait()
	if want := itoa(5 - int(errorsSeen.Load())); errorsSeen.Load() != 1 || c.h.common() != want {
		t.Errorf("%d errors, %s is stored, want %s", errorsSeen.Load(), c.h.common(), want)
	}
}

// If states have no order, and one may have overtaken the other, none is lost silently.
func TestStatesWithoutOrder(t *testing.T) {
	var inside sync.WaitGroup
	inside.Add(2)
	h := newHarness(t, func(w http.ResponseWriter, r *http.Request) {
		inside.Done()
		inside.Wait()
		respond(w, "", r.URL.Path, "ok")
	})
	var clients sync.WaitGroup
	var refused atomic.Int32
	for i := range 2 {
		clients.Go(func() {
			if got := h.client("GET", "/"+itoa(i), ""); got.status == 500 && strings.Contains(got.body, "must count its changes") {
				refused.Add(1)
			} else if got.status != 200 {
				t.Errorf("%+v", got)
			}
		})
	}
	clients.Wait()
	if refused.Load() != 1 {
		t.Errorf("%d of 2 states were refused", refused.Load())
	}
}

// An event stream lets other requests run. It ends when the version on which it reports is undone.
func TestEventStream(t *testing.T) {
	t.Run("replaced", func(t *testing.T) { testEventStream(t, func(h *harness) { h.call("PUT", "other") }) })
	t.Run("given up", func(t *testing.T) {
		testEventStream(t, func(h *harness) {
			h.call("GET", "", HeaderState+": 1")
			h.call("GET", "", HeaderState+": 1", headerUndone+": yes")
		})
	})
}

func testEventStream(t *testing.T, undo func(*harness)) {
	h := newHarness(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == "POST" {
			respond(w, "", "x", "ok")
			return
		}
		w.Header().Set("Content-Type", "text/event-stream; charset=utf-8")
		_, _ = io.WriteString(w, "data: 1\n\n")
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
		panic(http.ErrAbortHandler)
	})
	ended := make(chan struct{})
	began := make(chan struct{})
	go func() {
		defer close(ended)
		request, _ := http.NewRequestWithContext(t.Context(), "GET", h.front.URL, nil)
		request.Header.Set(api.HeaderKey, "acme")
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Error(err)
			return
		}
		defer response.Body.Close()
		close(began)
		_, _ = io.ReadAll(response.Body)
	}()
	<-began
	if got := h.client("POST", "/", ""); got.status != 200 {
		t.Errorf("beside an event stream: %+v", got)
	}
	undo(h)
	<-ended
}

// A state that was changed on its way, as by a middleware that compresses, is not stored.
func TestChecksum(t *testing.T) {
	h := newHarness(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Stead-State-Checksum", "3421780262") // of 123456789
		respond(w, r.Header.Get(HeaderState), r.URL.Path[1:], "ok")
	})
	if got := h.client("POST", "/123456789", ""); got.status != 200 || got.header.Get("Stead-State-Checksum") != "" {
		t.Errorf("the right state: %+v", got)
	}
	if got := h.client("POST", "/987654321", ""); got.status != 500 || h.common() != "123456789" {
		t.Errorf("another state: %+v, and %q is stored", got, h.common())
	}
}

// A client that has gone does not undo what the service has changed.
func TestClientGone(t *testing.T) {
	began, finish := make(chan struct{}), make(chan struct{})
	h := newHarness(t, func(w http.ResponseWriter, r *http.Request) {
		close(began)
		<-finish
		if r.Context().Err() != nil {
			t.Error("the request to the service was cancelled")
		}
		respond(w, "", "changed", "")
	})
	ctx, leave := context.WithCancel(t.Context())
	go func() {
		<-began
		leave()
	}()
	request, _ := http.NewRequestWithContext(ctx, "GET", h.front.URL, nil)
	request.Header.Set(api.HeaderKey, "acme")
	if _, err := http.DefaultClient.Do(request); err == nil { //nolint:bodyclose // there is none
		t.Error("the client got a response")
	}
	close(finish)
	wait.For(t, "the state to be stored", func() bool { return h.common() == "changed" })
}

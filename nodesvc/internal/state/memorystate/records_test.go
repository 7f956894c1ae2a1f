package memorystate

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
)

// A record is appended to the state; a whole state replaces all.
func TestRecords(t *testing.T) {
	h := newHarness(t, func(w http.ResponseWriter, r *http.Request) {
		header := HeaderRecordLength
		if r.Method == "PUT" {
			header = HeaderStateLength
		}
		respondWith(w, header, "", r.URL.Path, "done")
	})
	for _, step := range []struct{ method, path, want string }{
		{"POST", "/a", "/a"}, {"POST", "/b", "/a/b"}, {"PUT", "/c", "/c"}, {"POST", "/d", "/c/d"},
	} {
		got := h.client(step.method, step.path, "")
		if got.status != 200 || got.body != "done" || got.header.Get(HeaderRecordLength) != "" || h.common() != step.want {
			t.Errorf("%s %s: %+v, the state is %q", step.method, step.path, got, h.common())
		}
	}
	if got := h.call("POST", "/e"); got.status != 204 || h.common() != "/c/d/e" {
		t.Errorf("outside of a response: %+v, the state is %q", got, h.common())
	}
	if got := h.call("POST", strings.Repeat("x", SizeMax-5)); got.status != 413 || h.common() != "/c/d/e" {
		t.Errorf("too large: %+v, the state is %.20q", got, h.common())
	}
	if got := h.call("GET", ""); got.body != "/c/d/e" {
		t.Errorf("the service gets %q", got.body)
	}
	if got, want := h.states.Stats(), (Stats{Changes: 5, Bytes: 10, Undone: 1, Loads: 1}); got != want {
		t.Errorf("the counters are %+v, want %+v", got, want)
	}
}

// Records are appended in the order of their numbers, whatever the order in which they arrive, and each once.
func TestRecordsArriveInAnyOrder(t *testing.T) {
	const count = 20
	h := newHarness(t, func(http.ResponseWriter, *http.Request) {})
	version := h.call("GET", "").header.Get(HeaderState)
	var calls sync.WaitGroup
	want := ""
	for i := count; i > 0; i-- {
		for range 2 {
			calls.Go(func() {
				if got := h.call("POST", fmt.Sprintf("%d,", i), fmt.Sprint(HeaderState, ": ", version, ".", i)); got.status != 204 {
					t.Errorf("record %d: %+v", i, got)
				}
			})
		}
		want = fmt.Sprintf("%d,", i) + want
	}
	calls.Wait()
	if h.common() != want {
		t.Errorf("the state is %s, want %s", h.common(), want)
	}
	if got := h.call("PUT", "all", fmt.Sprint(HeaderState, ": ", version, ".", count+5)); got.status != 204 {
		t.Errorf("a state with five records that have not arrived: %+v", got)
	}
	if got := h.call("POST", "late", fmt.Sprint(HeaderState, ": ", version, ".", count+2)); got.status != 204 || h.common() != "all" {
		t.Errorf("a record that the state includes: %+v, the state is %s", got, h.common())
	}
}

// A record that waits for one that is undone is refused: it was made for a state that is gone.
func TestRecordAfterUndoneOne(t *testing.T) {
	h := newHarness(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(HeaderRecordLength, "5")
		panic(http.ErrAbortHandler)
	})
	version := h.call("GET", "").header.Get(HeaderState)
	second := make(chan answer)
	go func() { second <- h.call("POST", "second", fmt.Sprint(HeaderState, ": ", version, ".2")) }()
	if got := h.client("POST", "/", ""); got.status != 502 {
		t.Errorf("a response that is broken off: %+v", got)
	}
	if got := <-second; got.status != 409 || h.common() != "" {
		t.Errorf("the record after it: %+v, the state is %q", got, h.common())
	}
}

// When the process of the service has ended, nothing waits for the changes that it has not sent.
func TestServiceEnded(t *testing.T) {
	h := newHarness(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(HeaderState, r.Header.Get(HeaderState)+".3")
	})
	responded := make(chan answer)
	go func() { responded <- h.client("POST", "/", "") }()
	for {
		select {
		case got := <-responded:
			if got.status != 503 || !strings.Contains(got.body, "write_undone") {
				t.Errorf("%+v", got)
			}
			return
		case <-time.After(10 * time.Millisecond):
			h.states.ServiceEnded()
		}
	}
}

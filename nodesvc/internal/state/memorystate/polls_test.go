package memorystate

import (
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"
)

// A waiting poll lets its key's writes pass. Once its path is known, later polls do so from their start.
func TestPollsDoNotBlockWrites(t *testing.T) {
	waits, written := make(chan struct{}), make(chan string)
	h := newHarness(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			waits <- struct{}{}
			_, _ = io.WriteString(w, <-written)
			return
		}
		state, _ := io.ReadAll(r.Body)
		written <- string(state)
		time.Sleep(20 * time.Millisecond) // in which the poll's response must not leave
		respond(w, "", string(state), "ok")
	})
	f := func(pollAfter time.Duration, state string) {
		t.Helper()
		h.states.pollAfter = pollAfter
		done := make(chan struct{})
		go func() {
			defer close(done)
			if got := h.client("GET", "/poll?t="+state, ""); got.body != state || h.common() != state {
				t.Errorf("the poll got %+v, and %q is replicated", got, h.common())
			}
		}()
		<-waits
		if got := h.client("POST", "/", state); got.status != http.StatusOK {
			t.Errorf("%+v", got)
		}
		<-done
	}
	for i := 0; !h.states.isPollPath("acme", "/poll"); i++ { // on a slow machine, the POST may come too late to wait
		f(50*time.Millisecond, itoa(i))
	}
	f(time.Hour, "last")
}

func (s *States) isPollPath(key, path string) bool {
	e := s.use(s.Node.View().Slot([]byte(key)), []byte(key))
	defer s.leave(e)
	return e.isPollPath(path)
}

// Keys without a state cost a limited amount of memory, and none a little later.
func TestMadeUpKeysAreForgotten(t *testing.T) {
	h := newHarness(t, func(w http.ResponseWriter, _ *http.Request) { respond(w, "", "state", "") })
	h.client("POST", "/", "")
	s := h.states
	count := func() int {
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(s.entries)
	}
	for i := range 2 * blankEntriesMax {
		s.leave(s.use(0, fmt.Append(nil, "made up ", i)))
	}
	if count() > blankEntriesMax+1 {
		t.Errorf("%d entries", count())
	}
	if s.expire(time.Now().Add(blankIdleMax + time.Second)); count() != 1 || s.entries["acme"] == nil {
		t.Errorf("%d entries remain, want that of the key with a state", count())
	}
	if s.expire(time.Now().Add(idleMax + time.Second)); count() != 0 || s.unused.expiry != nil {
		t.Errorf("%d entries remain in the end, and the timer %v", count(), s.unused.expiry)
	}
}

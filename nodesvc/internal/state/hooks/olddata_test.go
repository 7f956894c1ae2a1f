package hooks

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stead-io/stead/api"
)

// slotServer is a service with hooks. It responds with 500 for the state "broken", and with 204 for an empty one.
type slotServer struct{ sync.Map }

func startSlotServer(t *testing.T, states map[string]string) (s *slotServer, address string) {
	s = new(slotServer)
	for slot, state := range states {
		s.Store(slot, state)
	}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	return s, server.Listener.Addr().String()
}

func (s *slotServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	slot := path.Base(r.URL.Path)
	state, exists := s.Load(slot)
	switch {
	case r.Method == http.MethodPut:
		body, _ := io.ReadAll(r.Body)
		s.Store(slot, string(body))
	case r.Method == http.MethodDelete:
		s.Delete(slot)
	case !exists:
		http.NotFound(w, r)
	case state == "":
		w.WriteHeader(http.StatusNoContent)
	case state == "broken":
		w.WriteHeader(http.StatusInternalServerError)
	default:
		_, _ = io.WriteString(w, state.(string))
	}
}

func (s *slotServer) want(t *testing.T, slot string, want any) {
	t.Helper()
	if got, _ := s.Load(slot); got != want {
		t.Errorf("slot %s has %v, want %v", slot, got, want)
	}
}

func TestHeldSlots(t *testing.T) {
	_, address := startSlotServer(t, map[string]string{"1": "old", "2": "", "4": "old", "5": "old", "9": "broken"})
	h := newHooks(t, address)
	if held, err := h.HeldSlots(t.Context(), []api.Slot{0, 1, 2, 3, 4}); err != nil || !slices.Equal(held, []api.Slot{1, 4}) {
		t.Errorf("%v, %v", held, err)
	}
	if _, err := h.HeldSlots(t.Context(), []api.Slot{0, 9}); err == nil || !strings.Contains(err.Error(), "/9 returned 500") {
		t.Errorf("a failed export gives %v", err)
	}
	h.assumesEmpty = true
	if held, err := h.HeldSlots(t.Context(), []api.Slot{1, 9}); err != nil || len(held) > 0 {
		t.Errorf("%v, %v", held, err)
	}
}

func TestUnseenStateIsKept(t *testing.T) {
	server, address := startSlotServer(t, map[string]string{"1": "old", "9": "broken"})
	h := newHooks(t, address)
	for _, state := range []string{"new", ""} {
		if err := h.Restore(1, strings.NewReader(state)); err == nil || !strings.Contains(err.Error(), "never seen") {
			t.Errorf("the import of %q gives %v", state, err)
		}
	}
	if h.Restore(9, strings.NewReader("new")) == nil {
		t.Error("a slot was replaced whose export fails")
	}
	if err := errors.Join(h.Drop(1), h.Drop(9)); err != nil {
		t.Error(err)
	}
	server.want(t, "1", "old")
	server.want(t, "9", "broken")

	h.assumesEmpty = true
	if err := h.Restore(1, strings.NewReader("new")); err != nil {
		t.Error(err)
	}
	server.want(t, "1", "new")
}

// A slot is seen if an earlier release has had it, or the node has served or imported it. That lasts over a restart.
func TestSeenStateIsReplaced(t *testing.T) {
	server, address := startSlotServer(t, map[string]string{"1": "had", "2": "served", "4": "old"})
	dir := t.TempDir()
	h := openHooks(t, address, dir)
	if err := errors.Join(h.Opened([]api.Slot{1}), h.Assigned([]api.Slot{2}), h.Restore(3, strings.NewReader("imported"))); err != nil {
		t.Fatal(err)
	}
	h = openHooks(t, address, dir)
	err := h.Opened([]api.Slot{1, 2, 3, 4}) // the process was killed when another node had begun to send slot 4
	if err = errors.Join(err, h.Drop(1), h.Drop(2), h.Restore(3, strings.NewReader("again")), h.Drop(4)); err != nil {
		t.Fatal(err)
	}
	for slot, want := range map[string]any{"1": nil, "2": nil, "3": "again", "4": "old"} {
		server.want(t, slot, want)
	}
}

package sidecar

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// State in memory has the time of its last write. No client gets at the value that holds it, and it ends with the state.
func TestMemoryStateHasStamp(t *testing.T) {
	t.Parallel()
	sidecar := openWithMemory(t, func(w http.ResponseWriter, r *http.Request) {
		if state, _ := io.ReadAll(r.Body); r.Method == http.MethodPost {
			w.Header().Set("Stead-State-Length", strconv.Itoa(len(state)))
			_, _ = w.Write(state)
		}
	})
	key, stamp := []byte("acme"), []byte("\x00mode\x00\x00acme")
	slot, begun := sidecar.node.View().Slot(key), time.Now().Truncate(time.Millisecond)
	f := func(key []byte, state string, wantStatus int, wantStamp bool) {
		t.Helper()
		got, err := try(http.MethodPost, sidecar.Addr(), "/", strings.NewReader(state), api.HeaderKey+": "+api.EncodeKey(key))
		if _, stampErr := sidecar.state().Value(slot, stamp); err != nil || got.status != wantStatus || (stampErr == nil) != wantStamp {
			t.Fatalf("%q for %q: %+v, %v; the stamp: %v", state, key, got, err, stampErr)
		}
	}
	f(key, "", http.StatusOK, false)
	f(key, "one", http.StatusOK, true)
	f(key, "one", http.StatusOK, true)
	if state, err := sidecar.state().Key(slot, key); err != nil || state.Written.Before(begun) {
		t.Errorf("got %+v, %v", state, err)
	}
	f(stamp, "12345678", http.StatusBadRequest, true)
	f(key, "", http.StatusOK, false)
}

package slotclient

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/tests/wait"
)

// fixedRing is a cluster whose ring does not change.
type fixedRing struct{ view *ring.View }

func (f fixedRing) Ring(context.Context) (*ring.View, error) { return f.view, nil }

// TestNodeHangs: a request may take long, before or within its response, unless its node is down.
func TestNodeHangs(t *testing.T) {
	f := func(status ring.Status, pause time.Duration, withinBody bool, want error) {
		t.Helper()
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if withinBody {
				_ = http.NewResponseController(w).Flush()
			}
			_ = pace.Sleep(r.Context(), pause)
		}))
		defer server.Close()
		view := &ring.View{Table: &ring.Table{Nodes: []ring.Node{{ID: "n1", Status: status}}}}
		c := New(Config{Cluster: fixedRing{view}, Node: func(api.NodeID) *http.Transport { return &http.Transport{} }}, view)
		defer c.Close()
		c.watchInterval = 10 * time.Millisecond
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, nil)
		if err != nil {
			t.Fatal(err)
		}
		response, err := c.Ask(request, "n1")
		if err == nil {
			defer response.Body.Close()
			_, err = io.ReadAll(response.Body)
		}
		if !errors.Is(err, want) {
			t.Errorf("%s, within the body %t: %v, want %v", status, withinBody, err, want)
		}
	}
	f(ring.StatusDown, wait.Limit, false, ErrAgain)
	f(ring.StatusDown, wait.Limit, true, errNodeDown)
	f(ring.StatusSuspect, 100*time.Millisecond, false, nil)
	f(ring.StatusUp, 100*time.Millisecond, true, nil)
}

package restarts

import (
	"errors"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/node/guard"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
)

// TestRestartSparesSlowRequest: it waits for a write or a download, and other keys are served meanwhile.
func TestRestartSparesSlowRequest(t *testing.T) {
	for _, method := range []string{http.MethodPost, http.MethodGet} {
		withNode(t, nil, func(n *node) {
			slow := n.enterWith(method, "bob")
			if method == http.MethodGet {
				slow.Head(http.StatusOK, nil)
			}
			n.change("ann")
			go n.request("ann")
			n.expectStops(lullWaitMax/2, 0)
			if waited := n.request("eve"); waited != 0 {
				t.Errorf("another key has waited %v", waited)
			}
			slow.Leave(gate.Responded)
			n.expectStops(time.Second, 1)
		})
	}
}

// TestLullAmongSlowRequests: some are always running, and the restart fails none.
func TestLullAmongSlowRequests(t *testing.T) {
	withNode(t, nil, func(n *node) {
		var clients sync.WaitGroup
		n.change("ann")
		for ; n.Total() == 0; time.Sleep(time.Second) {
			clients.Go(func() {
				v, stops := n.enterWith(http.MethodPost, "bob"), n.stops.Load()
				defer v.Leave(gate.Responded)
				if time.Sleep(5 * time.Second); n.stops.Load() != stops {
					t.Error("the service was stopped under a request")
				}
			})
		}
		clients.Wait()
	})
}

// TestRequestWithinRequest: a running request waits for another one, which comes while new requests are held.
func TestRequestWithinRequest(t *testing.T) {
	withNode(t, nil, func(n *node) {
		outer := n.enterWith(http.MethodPost, "bob")
		n.change("ann")
		go n.request("ann")
		time.Sleep(slotsInterval + holdMin/2)
		n.request("eve")
		n.expectStops(0, 0)
		outer.Leave(gate.Responded)
		n.expectStops(time.Second, 1)
	})
}

// TestWaitForLullEnds: a request that never ends does not keep the others waiting for good. Their proxy gives them new deadlines.
func TestWaitForLullEnds(t *testing.T) {
	withNode(t, nil, func(n *node) {
		n.patience = 7 * time.Second
		endless := n.enterWith(http.MethodPost, "bob")
		defer endless.Leave(gate.Failed)
		n.change("ann")
		if _, err := n.Begin(requestFor("ann")); !errors.As(err, new(guard.Starting)) {
			t.Errorf("at the end of its patience: %v", err)
		}
		n.expectStops(lullWaitMax, 1)
	})
}

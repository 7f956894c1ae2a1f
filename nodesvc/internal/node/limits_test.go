package node

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/testring"
	"github.com/stead-io/stead/nodesvc/internal/keys/keytable"
	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
)

// limitedNode is a node in a synctest bubble whose keys have default limits.
type limitedNode struct {
	*Node
	t       *testing.T
	control *fakeControl
}

func withLimits(t *testing.T, limits api.Limits, test func(limitedNode)) {
	synctest.Test(t, func(t *testing.T) {
		control := newFakeControl(testring.View(t, 1, 1, "n0"))
		n := limitedNode{openNode(t, testConfig(control)), t, control}
		defer closeNode(t, n.Node)
		synctest.Wait()
		n.Restrictions.Replace(&api.Restrictions{Limits: &api.LimitList{Default: limits}}, n.logger)
		test(n)
	})
}

// result returns the status of a response, its code, and its Retry-After.
func (n limitedNode) result(ctx context.Context, key string, handler http.HandlerFunc) string {
	got := ask(ctx, n.Requests.Around(handler), "Stead-Key: "+key)
	var problem api.Problem
	if json.Unmarshal(got.Body.Bytes(), &problem) != nil {
		return fmt.Sprint(got.Code)
	}
	return fmt.Sprint(got.Code, " ", problem.Code, " ", got.Header().Get("Retry-After"))
}

func (n limitedNode) expect(key string, handler http.HandlerFunc, want string) {
	n.t.Helper()
	if got := n.result(n.t.Context(), key, handler); got != want {
		n.t.Errorf("key %s: %s, want %s", key, got, want)
	}
}

func TestARepeatedRequestCountsOnce(t *testing.T) {
	withLimits(t, api.Limits{Rate: "1/m"}, func(n limitedNode) {
		for range 3 {
			n.expect("acme", func(w http.ResponseWriter, r *http.Request) { guard.WriteError(w, r, guard.Starting{}) }, "421 not_owner 1")
		}
		n.expect("acme", echoRoute, "200")
		time.Sleep(15 * time.Second)
		n.expect("acme", echoRoute, "429 rate_limited 45")
		n.expect("other", echoRoute, "200")
		if got := n.Limiter.Requests([]byte("acme")); got != 2 || n.Stats().Limits.Rate != 1 {
			t.Errorf("%d requests, %+v", got, n.Stats().Limits)
		}
	})
}

func TestARequestCountsUntilItsResponseBegins(t *testing.T) {
	withLimits(t, api.Limits{Concurrency: 1}, func(n limitedNode) {
		n.expect("acme", func(w http.ResponseWriter, _ *http.Request) {
			n.expect("acme", echoRoute, "429 concurrency_limited 1")
			n.expect("other", echoRoute, "200")
			w.WriteHeader(http.StatusOK)
			n.expect("acme", echoRoute, "200")
		}, "200")
		func() {
			defer func() { _ = recover() }()
			n.expect("acme", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, "")
		}()
		n.expect("acme", echoRoute, "200")
	})
}

func TestADirectTransferCountsOnce(t *testing.T) {
	for method, length := range map[string]int{http.MethodGet: 0, http.MethodPut: directFrom} {
		n := startDirectNode(t)
		n.Restrictions.Replace(&api.Restrictions{Limits: &api.LimitList{Default: api.Limits{Rate: "1/h"}}}, n.logger)
		link := n.through(method, fmt.Sprint("/", directFrom), length).Header.Get("Location")
		for _, want := range []int{http.StatusOK, http.StatusTooManyRequests} {
			if got, _ := n.directly(method, link, length); got.StatusCode != want {
				t.Errorf("%s: %d, want %d", method, got.StatusCode, want)
			}
		}
	}
}

// TestWaitingForATurn: a request that waits ends with its client, follows its slot, and does not wait forever.
func TestWaitingForATurn(t *testing.T) {
	withLimits(t, api.Limits{}, func(n limitedNode) {
		thread := make(chan struct{}, 1)
		work := func(http.ResponseWriter, *http.Request) {
			thread <- struct{}{}
			time.Sleep(20 * time.Millisecond)
			<-thread
		}
		var clients sync.WaitGroup
		var mu sync.Mutex
		results := make(map[string]int)
		crowd := func(ctx context.Context, size int) {
			for range size {
				clients.Go(func() {
					result := n.result(ctx, "heavy", work)
					mu.Lock()
					defer mu.Unlock()
					results[result]++
				})
			}
			time.Sleep(time.Second)
		}
		n.expect("light", work, "200")
		crowd(n.t.Context(), 50)
		gone, leave := context.WithCancel(n.t.Context())
		crowd(gone, 500)
		waiting := n.Stats().Limits.Waiting
		leave()
		synctest.Wait()
		if left := n.Stats().Limits.Waiting; waiting < 400 || left != 0 {
			t.Errorf("%d requests wait, and %d after their clients have gone", waiting, left)
		}
		crowd(n.t.Context(), 2000)
		for range limits.TurnWaitMax / time.Second {
			began := time.Now()
			if n.expect("light", work, "200"); time.Since(began) > 200*time.Millisecond {
				t.Errorf("the neighbour has waited for %v", time.Since(began))
			}
			time.Sleep(time.Second)
		}
		crowd(n.t.Context(), 50)
		crowd(n.t.Context(), 500)
		n.control.publish(testring.View(t, 2, 2, "n1"))
		clients.Wait()
		if n.Stats().Limits.Busy < 400 || results["429 key_busy 1"] < 800 || results["421 not_owner 1"] < 400 {
			t.Errorf("%v, %+v", results, n.Stats().Limits)
		}
	})
}

func TestLimitsAllocateNothing(t *testing.T) {
	withLimits(t, api.Limits{Rate: "1000000/s", Concurrency: 8}, func(n limitedNode) {
		r, route := httptest.NewRequest(http.MethodPut, "/", nil), guard.Route{Key: []byte("acme"), Hash: 1}
		if got := testing.AllocsPerRun(100, func() {
			admitted, problem := n.Limiter.Admit(r, route.Slot, route.Key, route.Hash, false)
			if problem != nil || n.Limiter.Check(r, route.Slot, route.Key) != nil {
				t.Error("a request is refused")
			}
			admitted.End(keytable.Served, true)
		}); got != 0 {
			t.Errorf("%v allocations", got)
		}
	})
}

// TestNoPathEscapesLimits: without a Service, a node passes also the paths below InternalPrefix on.
func TestNoPathEscapesLimits(t *testing.T) {
	withLimits(t, api.Limits{Rate: "1/m"}, func(n limitedNode) {
		n.expect("acme", echoRoute, "200")
		for _, path := range []string{"/.stead/x", "/.stead/../x", api.AlarmsPath} {
			r, w := httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder()
			r.Header.Set(api.HeaderKey, "acme")
			if n.Guard(http.HandlerFunc(echoRoute)).ServeHTTP(w, r); w.Code != http.StatusTooManyRequests {
				t.Errorf("%s: %d", path, w.Code)
			}
		}
	})
}

// TestNoCallerPassesForAnAlarm: direct clients do not pass a proxy, which would remove these headers.
func TestNoCallerPassesForAnAlarm(t *testing.T) {
	withLimits(t, api.Limits{}, func(n limitedNode) {
		got := ask(t.Context(), n.Guard(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Header) })),
			"Stead-Key: acme", "Stead-Alarm: x", "stead_alarm: x", "Stead-Alarm-Attempt: 1", "STEAD-JOB: 1", "Stead.Job: 1", "X-Job: 1")
		if want := "map[Stead-Key:[acme] X-Job:[1]]"; got.Body.String() != want {
			t.Errorf("the service gets %s, want %s", got.Body, want)
		}
	})
}

package restarts

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/gate"
)

const (
	startTime = 300 * time.Millisecond
	grace     = 3 * time.Second
)

var errMoved = errors.New("moved")

// node is everything around a Restarter. Its clock is that of a synctest bubble.
type node struct {
	*Restarter
	t        *testing.T
	stopping chan struct{}
	log      bytes.Buffer

	due, stops atomic.Uint64
	outdated   sync.Map      // of keys
	patience   time.Duration // 0: without a limit
	slots      atomic.Int64
	running    atomic.Bool
}

func withNode(t *testing.T, edit func(*Config), test func(*node)) {
	synctest.Test(t, func(t *testing.T) {
		n := &node{t: t, stopping: make(chan struct{})}
		n.running.Store(true)
		config := Config{
			Service: n, Files: n, Slots: n, Keeper: keeper{n}, Caches: true, Grace: grace, Stopping: n.stopping,
			Logger: slog.New(slog.NewTextHandler(&n.log, nil)),
		}
		if edit != nil {
			edit(&config)
		}
		n.Restarter = New(config)
		go n.Run(t.Context())
		test(n)
	})
}

func (n *node) Stop(context.Context)              { n.stops.Add(1); n.running.Store(false) }
func (n *node) DueKeys() uint64                   { return n.due.Load() }
func (n *node) AwaitPlaced(context.Context) error { return nil }
func (n *node) Served() int                       { return int(n.slots.Load()) }
func (n *node) AwaitMove(*gate.Request) error     { return errMoved }

func (n *node) Start(context.Context) {
	n.outdated.Clear()
	n.due.Store(0)
	time.Sleep(startTime)
	n.running.Store(true)
}

func (n *node) IsOutdated(key []byte) bool {
	_, isOutdated := n.outdated.Load(string(key))
	return isOutdated
}

func (n *node) Patience(r *gate.Request) (context.Context, context.CancelFunc) {
	return context.WithTimeout(r.HTTP.Context(), cmp.Or(n.patience, time.Hour))
}

// change changes the files of a key under the service.
func (n *node) change(key string) {
	n.outdated.Store(key, true)
	n.due.Add(1)
}

type keeper struct{ *node }

func (keeper) Options() gate.Options                   { return gate.Options{} }
func (keeper) Begin(*gate.Request) (gate.Visit, error) { return fileVisit{}, nil }

type fileVisit struct{ gate.Visit }

func (fileVisit) Enter(context.Context) error { return nil }
func (fileVisit) Head(int, http.Header) int   { return 0 }
func (fileVisit) Settle([]byte) error         { return nil }
func (fileVisit) Undone() <-chan struct{}     { return nil }
func (fileVisit) Leave(gate.Outcome)          {}

func requestFor(key string) *gate.Request {
	return &gate.Request{HTTP: httptest.NewRequest(http.MethodGet, "/", nil), Key: []byte(key)}
}

// enter returns a request that has reached a running service.
func (n *node) enter(key string) gate.Visit {
	n.t.Helper()
	return n.enterWith(http.MethodGet, key)
}

func (n *node) enterWith(method, key string) gate.Visit {
	n.t.Helper()
	request := requestFor(key)
	request.HTTP.Method = method
	v, err := n.Begin(request)
	if err == nil {
		err = v.Enter(n.t.Context())
	}
	if err != nil || !n.running.Load() {
		n.t.Errorf("%s: %v; the service runs: %v", key, err, n.running.Load())
	}
	return v
}

// request returns how long a request has waited.
func (n *node) request(key string) time.Duration {
	n.t.Helper()
	began := time.Now()
	n.enter(key).Leave(gate.Responded)
	return time.Since(began)
}

func (n *node) expectStops(after time.Duration, want uint64) {
	n.t.Helper()
	time.Sleep(after)
	if synctest.Wait(); n.stops.Load() != want {
		n.t.Errorf("%d restarts, want %d", n.stops.Load(), want)
	}
}

func TestRestartAfterTheLastSlot(t *testing.T) {
	withNode(t, func(c *Config) { c.Caches = false }, func(n *node) {
		n.expectStops(time.Minute, 0)
		n.slots.Store(2)
		n.change("ann")
		n.request("ann")
		n.expectStops(time.Second, 0)
		n.slots.Store(1)
		n.expectStops(time.Second, 0)
		n.slots.Store(0)
		n.expectStops(time.Minute, 1)
		n.slots.Store(1)
		n.expectStops(time.Second, 1)
		close(n.stopping)
		n.slots.Store(0)
		n.expectStops(time.Minute, 1)
	})
}

func TestWarningWithoutCommand(t *testing.T) {
	withNode(t, func(c *Config) { c.Service, c.Caches = nil, false }, func(n *node) {
		n.slots.Store(1)
		n.expectStops(time.Second, 0)
		n.slots.Store(0)
		n.expectStops(time.Minute, 0)
		if got := strings.Count(n.log.String(), `level=WARN msg="cannot restart the service`); got != 1 || n.request("ann") != 0 {
			t.Errorf("%d warnings in %s", got, &n.log)
		}
	})
}

func TestOneRestartForChangedKeys(t *testing.T) {
	withNode(t, nil, func(n *node) {
		var clients sync.WaitGroup
		for _, key := range []string{"ann", "bob", "eve"} {
			n.change(key)
			clients.Go(func() {
				if n.request(key); n.Total() != 1 {
					t.Errorf("%s has reached process %d", key, n.Total())
				}
			})
		}
		if synctest.Wait(); n.request("other") != 0 {
			t.Error("a key that has not changed waits for the batch")
		}
		clients.Wait()
		n.request("ann")
		n.expectStops(time.Minute, 1)
	})
}

func TestRestartWithoutRequests(t *testing.T) {
	withNode(t, nil, func(n *node) {
		for range 100 {
			n.change("ann")
			n.expectStops(time.Second, 0)
		}
		n.expectStops(quietTime, 1)
		n.expectStops(time.Hour, 1)
	})
}

// TestRebalance: slots arrive for a minute, and each has a request at once. None waits as long as a proxy does.
func TestRebalance(t *testing.T) {
	for _, interval := range []time.Duration{50 * time.Millisecond, 400 * time.Millisecond} {
		withNode(t, nil, func(n *node) {
			var clients sync.WaitGroup
			for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(interval) {
				key := time.Now().String()
				n.slots.Add(1)
				n.change(key)
				clients.Go(func() {
					if waited := n.request(key); waited > pauseMax+time.Second {
						t.Errorf("a request has waited %v", waited)
					}
				})
			}
			if clients.Wait(); n.Total() > 20 {
				t.Errorf("%d restarts", n.Total())
			}
		})
	}
}

// TestRestartWaitsForRequests: it ends sockets, and gives the service time to save their rooms. It waits for a long poll only for a
// time, and has it sent again.
func TestRestartWaitsForRequests(t *testing.T) {
	withNode(t, nil, func(n *node) {
		socket := n.enter("bob")
		socket.Head(http.StatusSwitchingProtocols, nil)
		n.change("ann")
		go n.request("ann")
		<-socket.Undone()
		socket.Leave(gate.Responded)
		n.expectStops(grace-time.Millisecond, 0)
		n.expectStops(time.Millisecond, 1)

		poll := n.enter("bob")
		synctest.Wait() // the first request of ann has waited for the same process, and must not meet the next change
		n.change("ann")
		if waited := n.request("ann"); waited < drainMax || !errors.As(poll.Settle(nil), new(gate.Repeatable)) {
			t.Errorf("after %v the poll gets %v", waited, poll.Settle(nil))
		}
		poll.Leave(gate.Failed)
	})
}

func TestChangedKeyNeverReachesTheOldProcess(t *testing.T) {
	withNode(t, nil, func(n *node) {
		v, _ := n.Begin(requestFor("ann"))
		n.change("ann")
		if err := v.Enter(t.Context()); err != errNotSent {
			t.Errorf("changed after Begin: %v", err)
		}
		v.Leave(gate.NotSent)
		time.AfterFunc(slotsInterval/2, func() { close(n.stopping) })
		if _, err := n.Begin(requestFor("ann")); err != errMoved {
			t.Errorf("while the sidecar stops: %v", err)
		}
		n.request("bob")
		n.expectStops(time.Minute, 0)
	})
}

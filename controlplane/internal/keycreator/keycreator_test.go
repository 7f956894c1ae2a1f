package keycreator

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/controlplane/internal/nodeclient"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/internal/slotclient"
	"github.com/stead-io/stead/tests/wait"
)

// scene is the real state machine, and a node that has room for one key. A test makes one step of a creation fail, once.
type scene struct {
	t      *testing.T
	client *nodeclient.Client
	nodes  *slotclient.Client

	mu             sync.Mutex
	state          *fsm.State
	changed        chan struct{}
	fault          string // such as "before create" or "after begin"
	lives          int
	reserved, life api.Life // life is empty while the key does not exist
}

var acme = Request{
	Origin: fsm.Origin{Actor: "form", Key: "order-1", Request: "ab"}, Key: []byte("acme"), Limits: api.Limits{Rate: "5/s"}, Hosts: []string{"acme.com"},
}

func newScene(t *testing.T, fault string) *scene {
	s := &scene{t: t, state: fsm.New(), changed: make(chan struct{}), fault: fault}
	node := httptest.NewServer(s)
	t.Cleanup(node.Close)
	settings := api.Settings{
		Service: "kv", State: api.StateNone, Keys: []string{"header:X-Key"}, NoKey: api.NoKeyReject, SlotBits: 8, Replicas: 1,
		Hash: api.HashSipHash24, HashKey: fmt.Sprintf("%032x", 1),
	}
	s.must(fsm.Bootstrap{Cluster: api.ClusterID(settings.HashKey), Settings: settings, Level: api.LevelSupported})
	s.must(ringstate.Register{Registration: api.Registration{ID: "n1", Address: node.Listener.Addr().String(), Weight: 1}})
	s.must(ringstate.Want{PlanBase: s.state.Ring().PlanBase(), Want: wanttable.Pack(make([]ring.NodeIndex, 256))})
	s.client = nodeclient.New(s, transport.Security{}, nil)
	t.Cleanup(s.client.Close)
	nodes, err := s.client.Nodes(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	s.nodes = nodes
	return s
}

func (s *scene) must(command fsm.Command) {
	if _, err := s.Propose(s.t.Context(), fsm.By("test"), command); err != nil {
		s.t.Fatalf("%T: %v", command, err)
	}
}

func (s *scene) State() *fsm.State {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

func (s *scene) Changed() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changed
}

func (*scene) Linearize(context.Context) error { return nil }

// fails reports whether the fault is due, and removes it. The scene is locked.
func (s *scene) fails(when string) bool {
	isDue := s.fault == when
	if isDue {
		s.fault = "none"
	}
	return isDue
}

func (s *scene) Propose(_ context.Context, origin fsm.Origin, command fsm.Command) (fsm.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	step := map[string]string{"tenants.BeginKeyCreation": "begin", "tenants.EndKeyCreation": "end"}[fmt.Sprintf("%T", command)]
	if s.fails("before " + step) {
		return fsm.Result{}, api.NewProblem(api.CodeNoLeader, "")
	}
	entry, _ := fsm.Encode(fsm.At(time.Now(), origin), command)
	after, result, err := fsm.Apply(s.state, s.state.Index+1, entry)
	if err != nil {
		return result, err
	}
	close(s.changed)
	s.state, s.changed = after, make(chan struct{})
	if s.fails("after " + step) {
		return fsm.Result{}, api.NewProblem(api.CodeAmbiguous, "")
	}
	if result.Problem != nil {
		return result, result.Problem
	}
	return result, nil
}

func (s *scene) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var asked struct {
		Settings *api.KeySettingsChange
		Life     api.Life
	}
	_ = json.NewDecoder(r.Body).Decode(&asked)
	if r.URL.Path == keychange.CreateReservedPath {
		s.create(w, asked.Life)
		return
	}
	s.reserved = ""
	if s.life == "" && asked.Settings != nil {
		s.lives++
		s.reserved = api.Life(fmt.Sprint(s.lives))
	}
	_ = json.NewEncoder(w).Encode(keychange.Reserved{Exists: s.life != "", Life: s.life + s.reserved})
}

func (s *scene) create(w http.ResponseWriter, life api.Life) {
	if s.fails("before create") {
		panic(http.ErrAbortHandler)
	}
	if s.fails("taken at the node") {
		s.life = "another"
	}
	if life != s.reserved || s.life != "" {
		api.NewProblem(api.CodeConflict, "").WriteTo(w)
		return
	}
	s.life = life
	if s.fails("after create") {
		panic(http.ErrAbortHandler)
	}
}

// want expects the node's key to have a life, and Raft to have the request's host and limit, or neither.
func (s *scene) want(life api.Life, isWhole bool) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	hasHost, hasLimit := s.state.Tenants().Domains().KeyOf("acme.com") == "acme", s.state.Tenants().LimitsOf(acme.Key).Own == acme.Limits
	if s.life != life || hasHost != isWhole || hasLimit != isWhole || s.state.Tenants().OpenCreations() != nil {
		s.t.Errorf("life %q, host %v, limit %v, open %v; want %q and %v", s.life, hasHost, hasLimit, s.state.Tenants().OpenCreations(), life, isWhole)
	}
}

func TestRepetitionAfterAFaultAtEachStep(t *testing.T) {
	f := func(fault string, first api.Code, life api.Life) {
		t.Run(fault, func(t *testing.T) {
			s := newScene(t, fault)
			if _, err := New(s, s).Create(t.Context(), s.nodes, acme); api.CodeOf(err) != first || (err == nil) != (first == "") {
				t.Errorf("the first request: %v, want %q", err, first)
			}
			if created, err := New(s, s).Create(t.Context(), s.nodes, acme); err != nil || created.Life != life {
				t.Errorf("its repetition: %+v, %v", created, err)
			}
			rival := acme
			rival.Origin.Key = "order-2"
			if _, err := New(s, s).Create(t.Context(), s.nodes, rival); api.CodeOf(err) != api.CodeKeyExists {
				t.Errorf("another request: %v", err)
			}
			s.want(life, true)
		})
	}
	f("none", "", "1")
	f("before begin", api.CodeNoLeader, "2")
	f("after begin", api.CodeAmbiguous, "2")
	f("before create", "", "2")
	f("after create", "", "1")
	f("before end", api.CodeAmbiguous, "1")
	f("after end", api.CodeAmbiguous, "1")
}

func TestAnotherKeyGetsNoHost(t *testing.T) {
	s := newScene(t, "taken at the node")
	if _, err := New(s, s).Create(t.Context(), s.nodes, acme); api.CodeOf(err) != api.CodeKeyExists {
		t.Errorf("got %v", err)
	}
	s.want("another", false)
}

func TestNextLeaderEndsACreation(t *testing.T) {
	f := func(fault string, life api.Life) {
		t.Run(fault, func(t *testing.T) {
			s := newScene(t, fault)
			if _, err := New(s, s).Create(t.Context(), s.nodes, acme); err == nil || s.State().Tenants().OpenCreations() == nil {
				t.Fatalf("the request has left nothing to do: %v", err)
			}
			term, resign := context.WithCancel(t.Context())
			var leading sync.WaitGroup
			defer leading.Wait()
			defer resign()
			leading.Go(func() { Sweep(term, s, s, s.client, slog.New(slog.DiscardHandler)) })
			wait.For(t, "the end of the creation", func() bool { return s.State().Tenants().OpenCreations() == nil })
			s.want(life, life != "")
			if stored, _ := s.State().StoredResult(acme.Origin); (stored != nil) != (life != "") {
				t.Errorf("a repetition would get %+v", stored)
			}
		})
	}
	f("after begin", "")
	f("before end", "1")
}

package controlplane

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/tests/wait"
)

// scene is a cluster with one member, three nodes and a proxy, in simulated time. The member has no sockets, and the test plays the
// other processes. No node is down merely because it is silent, so its status in the state is no evidence.
type scene struct {
	t      *testing.T
	config Config
	member *Member
	// isWitnessHeard says that node n2 and proxy p1 report. The other nodes always do.
	isWitnessHeard bool
}

func newScene(t *testing.T) *scene {
	s := &scene{t: t, config: NewConfig(), isWitnessHeard: true}
	s.config.DataDir, s.config.Expect, s.config.Logger = t.TempDir(), 1, slog.New(slog.DiscardHandler)
	s.config.Settings.State, s.config.Settings.Replicas, s.config.Settings.SlotBits = api.StateManaged, 2, api.SlotBitsMin
	s.config.ReplaceAfter = 5 * time.Second
	s.elect()
	t.Cleanup(s.stop)
	lone{t, s.member}.registerTogether(managed("n1", 1), managed("n2", 2), managed("n3", 3))
	s.run(conditionTime)
	if held := s.member.first.local.State().Slots.Held(); len(held) != 3 {
		t.Fatalf("the nodes have the slots %v", held)
	}
	return s
}

// elect does what Open does, apart from listening, and returns when the member leads.
func (s *scene) elect() {
	m := &Member{
		config: s.config, logger: s.config.Logger, done: make(chan struct{}), http: new(http.Client), closeResolver: func() {},
		apiListener: newIdleListener(), raftListener: newIdleListener(),
	}
	var err error
	m.lock, err = durable.LockDir(s.config.DataDir)
	s.must(err)
	hasState, err := m.loadIdentity()
	s.must(err)
	s.must(m.connectParts(hasState))
	m.run(hasState)
	s.member = m
	wait.For(s.t, "the member to lead", m.first.local.IsLeader)
}

func (s *scene) stop() { s.must(s.member.Close(context.Background())) }

func (s *scene) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// reporting returns the nodes that report.
func (s *scene) reporting() []api.NodeID {
	if s.isWitnessHeard {
		return []api.NodeID{"n1", "n2", "n3"}
	}
	return []api.NodeID{"n1", "n3"}
}

// run lets time pass in which the processes send their beats.
func (s *scene) run(lasts time.Duration) {
	for range lasts / api.NodeBeatInterval {
		for _, id := range s.reporting() {
			s.send(http.MethodPost, "/v1/nodes/"+string(id)+"/beat", api.Beat{})
		}
		if s.isWitnessHeard {
			s.send(http.MethodPost, "/v1/proxies/p1/beat", api.ProxyBeat{Address: "127.0.0.1:80", Checks: &api.LinkChecks{Reached: s.reporting()}})
		}
		time.Sleep(api.NodeBeatInterval)
		synctest.Wait()
	}
}

func (s *scene) send(method, path string, body any) *httptest.ResponseRecorder {
	content, err := json.Marshal(body)
	s.must(err)
	request, response := httptest.NewRequest(method, "http://127.0.0.1"+path, bytes.NewReader(content)), httptest.NewRecorder()
	request.Header.Set("Content-Type", api.TypeJSON)
	s.member.first.server.HTTP().Handler.ServeHTTP(response, request)
	if response.Code >= http.StatusBadRequest && response.Code != http.StatusConflict {
		s.t.Fatalf("%s %s: %s", method, path, response.Body)
	}
	return response
}

func (s *scene) propose(command fsm.Command) fsm.Result {
	s.t.Helper()
	result, err := s.member.first.proposer.Propose(s.t.Context(), fsm.By("test"), command)
	s.must(err)
	return result
}

// idleListener accepts no connection. Unlike a socket, it lets simulated time pass.
type idleListener struct {
	closed chan struct{}
	once   sync.Once
}

func newIdleListener() *idleListener { return &idleListener{closed: make(chan struct{})} }

func (l *idleListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }

func (l *idleListener) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

func (l *idleListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

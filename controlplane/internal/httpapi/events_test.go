package httpapi

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/balance"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/testkit/fakelog"
)

// allParts is a fake that stands for every part of a Control.
type allParts interface {
	Replica
	Proposer
	Beats
	Links
	RosterHolder
	Membership
	AddressVoter
	Health
}

func controlOf(fake allParts) Control { return Control{fake, fake, fake, fake, fake, fake, fake, fake} }

// fakeControl is a Control whose state a test changes, without Raft.
type fakeControl struct {
	allParts // nil: the tests do not call the other methods
	log      *fakelog.Log
	cutOff   atomic.Bool
	follows  atomic.Bool // another member is the leader
	lags     atomic.Bool // the member has not caught up
	replays  atomic.Bool // the member does not know its cluster yet
}

func (p *fakeControl) Stopping(api.NodeID) bool { return false }

func (p *fakeControl) ExpectsReports(time.Time) bool { return false }

func (p *fakeControl) LinksTo(*ringstate.Node) (api.Callers, bool) { return api.Callers{}, false }

func (p *fakeControl) FlappingFrom(*ringstate.Node) api.Callers { return api.Callers{} }

func (p *fakeControl) OrdersFor(api.ProxyID) ([]api.NodeID, string, bool) { return nil, "", false }

func (p *fakeControl) DelaysDrops(api.SlotProposals) bool { return false }

func (p *fakeControl) StoreOf(*ringstate.Node) *api.StoreReport { return nil }

func (p *fakeControl) FilesOf(api.NodeID) *api.FileReport { return nil }

func (p *fakeControl) Loads(time.Time) (*balance.Loads, *api.Problem) {
	return nil, api.NewProblem(api.CodeUnsupported, "no node reports its load")
}

func (*fakeControl) NextLevel() *api.NextLevel { return nil }

func newFakeControl(t *testing.T, level int) *fakeControl {
	founding := fakelog.Founding()
	founding.Level = level
	return &fakeControl{log: fakelog.New(t, founding)}
}

func (p *fakeControl) ID() api.MemberID          { return "c1" }
func (p *fakeControl) State() *fsm.State         { return p.log.State() }
func (p *fakeControl) Changed() <-chan struct{}  { return p.log.Changed() }
func (p *fakeControl) HasLeaderContact() bool    { return !p.cutOff.Load() }
func (p *fakeControl) IsLeader() bool            { return !p.follows.Load() }
func (p *fakeControl) CaughtUp() bool            { return !p.lags.Load() }
func (p *fakeControl) KnowsCluster() bool        { return !p.replays.Load() }
func (p *fakeControl) LeaderURL() (string, bool) { return "", false }
func (p *fakeControl) Leader() api.MemberID      { return "c1" }

func (p *fakeControl) KeyAlarms(time.Time) (api.AlarmSummary, *api.Problem) {
	return api.AlarmSummary{}, nil
}

func (p *fakeControl) Linearize(context.Context) error { return nil }

func (p *fakeControl) Propose(ctx context.Context, origin fsm.Origin, command fsm.Command) (fsm.Result, error) {
	return p.log.Propose(ctx, origin, command)
}

func (p *fakeControl) register(id string, port int) {
	p.log.Apply(ringstate.Register{Registration: api.Registration{ID: api.NodeID(id), Address: fmt.Sprintf("127.0.0.1:%d", port)}.WithDefaults()})
}

// pipeListener is a listener for net.Pipe connections. They do not buffer, so a write waits for the reader.
type pipeListener struct {
	made   chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newPipeListener() *pipeListener {
	return &pipeListener{made: make(chan net.Conn), closed: make(chan struct{})}
}

func (p *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-p.made:
		return conn, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}
func (p *pipeListener) Close() error   { p.once.Do(func() { close(p.closed) }); return nil }
func (p *pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

// testStreams runs a test against a server over pipes, in synthetic time.
func testStreams(t *testing.T, level int, test func(t *testing.T, p *fakeControl, s *Server, ask func(path string, headers ...string) (*http.Response, net.Conn))) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeControl(t, level)
		s := New(Config{Control: controlOf(p), Logger: slog.New(slog.DiscardHandler)})
		listener := newPipeListener()
		defer func() { _ = s.HTTP().Close() }()
		go func() { _ = s.HTTP().Serve(listener) }()
		go s.Run(t.Context())
		synctest.Wait()
		test(t, p, s, func(path string, headers ...string) (*http.Response, net.Conn) {
			near, far := net.Pipe()
			listener.made <- far
			t.Cleanup(func() { _ = near.Close() })
			fmt.Fprintf(near, "GET %s HTTP/1.1\r\nHost: x\r\n%s\r\n", path, strings.Join(append(headers, ""), "\r\n"))
			response, err := http.ReadResponse(bufio.NewReader(near), nil)
			if err != nil {
				t.Fatal(err)
			}
			return response, near
		})
	})
}

// next reads one block of a stream: its lines up to an empty line.
func next(t *testing.T, from *bufio.Reader) string {
	t.Helper()
	var block strings.Builder
	for {
		line, err := from.ReadString('\n')
		if err != nil {
			t.Fatalf("the stream ended: %v after %q", err, block.String())
		}
		if line == "\n" {
			return block.String()
		}
		block.WriteString(line)
	}
}

func wantBlock(t *testing.T, from *bufio.Reader, id, event, inData string) {
	t.Helper()
	block := next(t, from)
	if !strings.HasPrefix(block, "id: "+id+"\n") || event != "" && !strings.Contains(block, "\nevent: "+event+"\n") || !strings.Contains(block, inData) {
		t.Fatalf("got\n%swant %s %s with %s", block, id, event, inData)
	}
}

func TestEventStream(t *testing.T) {
	testStreams(t, 2, func(t *testing.T, p *fakeControl, s *Server, ask func(string, ...string) (*http.Response, net.Conn)) {
		response, _ := ask("/v1/events")
		if response.StatusCode != http.StatusOK || response.Header.Get("Content-Type") != api.TypeEvents {
			t.Fatalf("got %d %q", response.StatusCode, response.Header.Get("Content-Type"))
		}
		live := bufio.NewReader(response.Body)
		wantBlock(t, live, "1-1", "", "")
		p.register("n1", 1)
		wantBlock(t, live, "1-2-2", "change", `"cause":"register n1","actor":"ann"`)
		began := time.Now()
		if got := next(t, live); got != ": alive\n" || time.Since(began) > eventHeartbeat {
			t.Fatalf("after %v of silence: %q", time.Since(began), got)
		}
		p.register("n2", 2)
		wantBlock(t, live, "1-3-3", "change", `"cause":"register n2"`)

		back, _ := ask("/v1/events?after=0", "Last-Event-ID: 1-2-2")
		resumed := bufio.NewReader(back.Body)
		wantBlock(t, resumed, "1-2-2", "", "")
		wantBlock(t, resumed, "1-3-3", "change", "register n2")
		all, _ := ask("/v1/events?after=0")
		whole := bufio.NewReader(all.Body)
		wantBlock(t, whole, "1-0", "", "")
		wantBlock(t, whole, "1-1-1", "change", "bootstrap")

		p.cutOff.Store(true)
		if got := next(t, live); !strings.HasPrefix(got, ": this member has lost contact") {
			t.Fatalf("cut off: %q", got)
		}
		if rest, err := io.ReadAll(live); err != nil || len(rest) > 0 {
			t.Fatalf("the stream continues after the member was cut off: %q, %v", rest, err)
		}
		if response, _ := ask("/v1/events"); response.StatusCode != http.StatusServiceUnavailable {
			t.Fatalf("a member that is cut off responds with %d", response.StatusCode)
		}
	})
}

func TestEventStreamReportsDroppedEvents(t *testing.T) {
	testStreams(t, 2, func(t *testing.T, p *fakeControl, s *Server, ask func(string, ...string) (*http.Response, net.Conn)) {
		register := func(port int) {
			p.log.Apply(ringstate.Register{Registration: api.Registration{ID: "n1", Address: fmt.Sprintf("127.0.0.1:%d", port), Nonce: "nonce"}})
		}
		register(1)
		p.log.Apply(ringstate.Hold{Changes: []api.ChangeID{2}}) // a pending change would stay in the history
		for i := range 1005 {
			register(2 + i%2)
		}
		response, _ := ask("/v1/events?after=1-2-2")
		from := bufio.NewReader(response.Body)
		wantBlock(t, from, "1-2-2", "", "")
		wantBlock(t, from, "1-0", "reset", `"oldest":8`)
		wantBlock(t, from, "1-9-8", "change", `"id":8`)
	})
}

func TestEventStreamRefuses(t *testing.T) {
	f := func(level int, path, header string, status int) {
		t.Helper()
		testStreams(t, level, func(t *testing.T, p *fakeControl, s *Server, ask func(string, ...string) (*http.Response, net.Conn)) {
			if response, _ := ask(path, header); response.StatusCode != status {
				t.Errorf("%s %s: got %d, want %d", path, header, response.StatusCode, status)
			}
		})
	}
	f(2, "/v1/events?after=x", "A: b", http.StatusBadRequest)
	f(2, "/v1/events", "Last-Event-ID: 1-", http.StatusBadRequest)
	f(2, "/v1/events?consistency=linearizable", "A: b", http.StatusBadRequest)
}

func TestEventStreamsAreLimited(t *testing.T) {
	testStreams(t, 2, func(t *testing.T, p *fakeControl, s *Server, ask func(string, ...string) (*http.Response, net.Conn)) {
		var last net.Conn
		for range subscribersMax {
			_, last = ask("/v1/events")
		}
		if response, _ := ask("/v1/events"); response.StatusCode != http.StatusServiceUnavailable {
			t.Fatalf("reader %d: %d", subscribersMax+1, response.StatusCode)
		}
		_ = last.Close()
		synctest.Wait()
		if response, _ := ask("/v1/events"); response.StatusCode != http.StatusOK {
			t.Fatalf("after one left: %d", response.StatusCode)
		}
	})
}

// TestSlowReaderIsDropped: a client that does not read its events does not delay others, and is disconnected after a while.
func TestSlowReaderIsDropped(t *testing.T) {
	testStreams(t, 2, func(t *testing.T, p *fakeControl, s *Server, ask func(string, ...string) (*http.Response, net.Conn)) {
		_, _ = ask("/v1/events") // does not read any events
		quick, _ := ask("/v1/events")
		from := bufio.NewReader(quick.Body)
		next(t, from)
		began := time.Now()
		p.register("n1", 1)
		wantBlock(t, from, "1-2-2", "change", "register n1")
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the slow client delayed another one by %v", waited)
		}
		time.Sleep(eventWriteTimeout + time.Millisecond)
		synctest.Wait()
		if readers := len(s.subscribers); readers != 1 {
			t.Errorf("%d streams are left, want the fast client's", readers)
		}
	})
}

package httpapi

import (
	"bufio"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
)

// TestRequestsForAnotherClusterAreRefused checks that a request which names another cluster is refused.
func TestRequestsForAnotherClusterAreRefused(t *testing.T) {
	testStreams(t, 3, func(t *testing.T, p *fakeControl, _ *Server, ask func(string, ...string) (*http.Response, net.Conn)) {
		f := func(path, cluster string, want int) {
			t.Helper()
			if got, _ := ask(path, api.HeaderCluster+": "+cluster); got.StatusCode != want {
				t.Errorf("%s for cluster %q: %d, want %d", path, cluster, got.StatusCode, want)
			}
		}
		f("/v1/ring", string(p.State().Cluster), 200)
		f("/v1/ring", "", 200)
		f("/v1/ring", strings.Repeat("e", 32), 409)
		f("/v1/ring?after=0", strings.Repeat("e", 32), 409)
	})
}

// foundingLeader learns its cluster when it is elected.
type foundingLeader struct{ *unstableLeader }

func (l foundingLeader) KnowsCluster() bool { return l.IsLeader() }

// TestWaitingRequestForAnotherCluster: a request that waits for the first leader of a new cluster is refused if it names another one.
func TestWaitingRequestForAnotherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := foundingLeader{&unstableLeader{fakeControl: newFakeControl(t, api.LevelSupported), leads: time.Now().Add(leaderWaitInterval)}}
		s := New(Config{Control: controlOf(leader), Logger: slog.New(slog.DiscardHandler)})
		request, got := httptest.NewRequest(http.MethodGet, "/v1/tokens?consistency=linearizable", nil), httptest.NewRecorder()
		request.Header.Set(api.HeaderCluster, strings.Repeat("e", 32))
		s.http.Handler.ServeHTTP(got, request)
		if got.Code != http.StatusConflict {
			t.Errorf("got %d %s", got.Code, got.Body)
		}
	})
}

// TestRequestsForNodesAreRefused checks that a member refuses a proxy's request for a node that had the member's address
// before, as another node would.
func TestRequestsForNodesAreRefused(t *testing.T) {
	testStreams(t, 3, func(t *testing.T, _ *fakeControl, _ *Server, ask func(string, ...string) (*http.Response, net.Conn)) {
		for _, path := range []string{"/kv/a", "/v1/ring"} {
			if got, _ := ask(path, api.HeaderNode+": n1"); got.StatusCode != 421 || got.Header.Get(api.HeaderNode) != "c1" {
				t.Errorf("%s: %d from %q", path, got.StatusCode, got.Header.Get(api.HeaderNode))
			}
		}
	})
}

// TestLeaderOfAnotherCluster checks that a member uses no response of a process at the leader's address that belongs to
// another cluster.
func TestLeaderOfAnotherCluster(t *testing.T) {
	control := newFakeControl(t, 3)
	own := string(control.State().Cluster)
	f := func(name string, wantErr error) {
		t.Helper()
		leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if got := r.Header.Get(api.HeaderCluster); got != own {
				t.Errorf("the request is for cluster %q", got)
			}
			w.Header().Set(api.HeaderCluster, name)
		}))
		defer leader.Close()
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, leader.URL, nil)
		if err != nil {
			t.Fatal(err)
		}
		response, err := (&forwarder{replica: control}).do(leader.Client(), request)
		if !errors.Is(err, wantErr) {
			t.Errorf("with a leader of cluster %q: %v, want %v", name, err, wantErr)
		}
		if err == nil {
			_ = response.Body.Close()
		}
	}
	f(own, nil)
	f("", nil)
	f(strings.Repeat("e", 32), errOtherCluster)
}

// TestForeignCursor checks that a poll with a cursor of another cluster does not wait for something newer.
func TestForeignCursor(t *testing.T) {
	testStreams(t, 3, func(t *testing.T, p *fakeControl, _ *Server, ask func(string, ...string) (*http.Response, net.Conn)) {
		f := func(path string, want int, after time.Duration) {
			t.Helper()
			start := time.Now()
			if got, _ := ask(path); got.StatusCode != want || time.Since(start) != after {
				t.Errorf("%s: %d after %v, want %d after %v", path, got.StatusCode, time.Since(start), want, after)
			}
		}
		version, cursor := p.State().Version(), cursorOf(p.State())
		ring, slots := "/v1/ring?wait=9s&after=", "/v1/slots?wait=9s&after="
		f(ring+version.String(), 204, 9*time.Second)
		f(slots+cursor.String(), 204, 9*time.Second)
		version.Number++
		cursor.Index++
		f(ring+version.String(), 410, 0)
		f(slots+cursor.String(), 410, 0)
		p.follows.Store(true)
		f(ring+version.String(), 410, followerLagMax)
		p.lags.Store(true)
		f(ring+version.String(), 204, 9*time.Second+followerLagMax)
		p.lags.Store(false)
		version.Generation++
		f(ring+version.String(), 200, 0)

		time.AfterFunc(followerLagMax/2, func() { p.register("n1", 7501) }) // the follower applies what the client knows
		f(slots+cursor.String(), 204, 9*time.Second+followerLagMax/2)
	})
}

// TestForeignEventPosition checks that a stream from a position of another cluster starts with a reset.
func TestForeignEventPosition(t *testing.T) {
	testStreams(t, 3, func(t *testing.T, p *fakeControl, _ *Server, ask func(string, ...string) (*http.Response, net.Conn)) {
		f := func(position string) {
			t.Helper()
			response, _ := ask("/v1/events", "Last-Event-ID: "+position)
			from := bufio.NewReader(response.Body)
			wantBlock(t, from, "0-0", "", "")
			wantBlock(t, from, "1-0", "reset", string(p.State().Cluster))
			wantBlock(t, from, "1-1-1", "change", "bootstrap")
		}
		f("1-99-7")
		f("2-1")
		p.follows.Store(true)
		f("1-99-7")
		p.lags.Store(true)
		if response, _ := ask("/v1/events?after=2-1"); response.StatusCode != http.StatusServiceUnavailable {
			t.Errorf("a member that lags: %d", response.StatusCode)
		}
	})
}

// TestMemberThatReplaysItsLog checks that a member does not name a cluster, or serve current reads, before it knows its own.
func TestMemberThatReplaysItsLog(t *testing.T) {
	testStreams(t, 3, func(t *testing.T, p *fakeControl, _ *Server, ask func(string, ...string) (*http.Response, net.Conn)) {
		f := func(path string, want int) {
			t.Helper()
			got, _ := ask(path, api.HeaderCluster+": "+strings.Repeat("e", 32))
			if named := got.Header.Get(api.HeaderCluster); got.StatusCode != want || (named == "") != p.replays.Load() {
				t.Errorf("%s: %d from cluster %q, want %d", path, got.StatusCode, named, want)
			}
		}
		p.replays.Store(true)
		f("/v1/ring", 503)
		f("/v1/slots", 503)
		f("/v1/events", 503)
		f("/readyz", 503)
		f("/v1/ring?consistency=stale", 200)
		f("/livez", 200)
		p.replays.Store(false)
		f("/v1/ring", 409)
	})
}

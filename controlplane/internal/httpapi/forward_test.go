package httpapi

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
)

// A response says which member has forwarded the request, and names the leader as the leader does.
func TestForwardedResponse(t *testing.T) {
	leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(api.HeaderLeader, "c3")
		_, _ = w.Write([]byte(r.Header.Get(api.HeaderForwarded)))
	}))
	defer leader.Close()
	f := &forwarder{replica: newFakeControl(t, 3), http: leader.Client()}
	recorder := httptest.NewRecorder()
	request := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/v1/slots/cas", strings.NewReader("{}"))
	if err := f.send(recorder, request, f.http, leader.URL, request.Body, request.ContentLength); err != nil {
		t.Fatal(err)
	}
	own, header := string(f.replica.ID()), recorder.Header()
	if header.Get(api.HeaderForwarded) != own || header.Get(api.HeaderLeader) != "c3" || recorder.Body.String() != own {
		t.Errorf("got %v and %q from member %s", header, recorder.Body, own)
	}
}

// TestLeaderOfEarlierVersion: during an upgrade, the leader may not have a path yet. The response says so, and this member shows the
// overview itself, also as a stream.
func TestLeaderOfEarlierVersion(t *testing.T) {
	leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		api.NewProblem(api.CodeNotFound, "%s is not a path of the control API", r.URL.Path).WriteTo(w)
	}))
	defer leader.Close()
	follower := &followingControl{&countingControl{fakeControl: newFakeControl(t, clusterinfo.EventsLevel)}, leader.URL}
	follower.follows.Store(true)
	s := New(Config{Control: controlOf(follower), HTTP: leader.Client(), Logger: slog.New(slog.DiscardHandler)})
	ask := func(path string) (*httptest.ResponseRecorder, string) {
		recorder := httptest.NewRecorder()
		s.http.Handler.ServeHTTP(recorder, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil))
		return recorder, recorder.Body.String()
	}
	if response, body := ask("/v1/traffic"); response.Code != http.StatusNotFound || !strings.Contains(body, "member c2 leads") || !strings.Contains(body, `"next":"upgrade c2"`) {
		t.Errorf("traffic: %d %s", response.Code, body)
	}
}

// TestLeaderLacksThingOrRoute: only a leader that lacks the route is to be upgraded. Its other responses reach the client unchanged.
func TestLeaderLacksThingOrRoute(t *testing.T) {
	f := func(said, want *api.Problem) {
		t.Helper()
		leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Allow", "GET")
			said.WriteTo(w)
		}))
		defer leader.Close()
		follower := &followingControl{&countingControl{fakeControl: newFakeControl(t, clusterinfo.EventsLevel)}, leader.URL}
		follower.follows.Store(true)
		s := New(Config{Control: controlOf(follower), HTTP: leader.Client(), Logger: slog.New(slog.DiscardHandler)})
		got, wanted := httptest.NewRecorder(), httptest.NewRecorder()
		s.http.Handler.ServeHTTP(got, httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/v1/keys/resume", strings.NewReader("{}")))
		want.WriteTo(wanted)
		if got.Code != wanted.Code || got.Body.String() != wanted.Body.String() || got.Header().Get("Allow") != "GET" {
			t.Errorf("got %d %v %s, want %s", got.Code, got.Header(), got.Body, wanted.Body)
		}
	}
	for _, problem := range []*api.Problem{
		api.NewProblem(api.CodeNotFound, "key acme is neither suspended nor a suspect").WithNext("list them: stead keys suspended"),
		api.NewProblem(api.CodeNotFound, "there is no erasure 7"),
		api.NewProblem(api.CodeKeyUnknown, "the key has no directory"),
		api.NewProblem(api.CodeMethodNotAllowed, "POST is not one of GET, PUT"),
	} {
		f(problem, problem)
	}
	f(api.NewProblem(api.CodeNotFound, "/v1/keys/resume is not a path of the control API"),
		api.NewProblem(api.CodeNotFound, "member c2 leads, and its version has no /v1/keys/resume yet").WithNext("upgrade c2"))
	f(api.NewProblem(api.CodeMethodNotAllowed, "/v1/keys/resume allows GET"),
		api.NewProblem(api.CodeMethodNotAllowed, "member c2 leads, and its version has no POST /v1/keys/resume yet").WithNext("upgrade c2"))
}

// followingControl is the control plane of a member that follows c2.
type followingControl struct {
	*countingControl
	leader string
}

func (f *followingControl) LeaderURL() (string, bool) { return f.leader, true }
func (f *followingControl) Leader() api.MemberID      { return "c2-1" }
func (f *followingControl) Members() []api.Member {
	return []api.Member{{ID: "c1", Name: "c1", Alive: true}, {ID: "c2-1", Name: "c2", API: f.leader, Leader: true, Alive: true}}
}

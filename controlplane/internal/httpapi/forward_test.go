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

// TestLeadersRefusalsAreRelayed: the client gets them unchanged.
func TestLeadersRefusalsAreRelayed(t *testing.T) {
	f := func(want *api.Problem) {
		t.Helper()
		leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Allow", "GET")
			want.WriteTo(w)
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
	f(api.NewProblem(api.CodeNotFound, "key acme is neither suspended nor a suspect").WithNext("list them: stead keys suspended"))
	f(api.NewProblem(api.CodeKeyUnknown, "the key has no directory"))
	f(api.NewProblem(api.CodeMethodNotAllowed, "POST is not one of GET, PUT"))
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

package client

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

// recordingMember plays a member whose first service is shop, and notes its requests.
type recordingMember struct {
	isOld    bool // of 16ecb586: it knows only the paths of the first service, and sends no Stead-Service
	requests []string
}

func (m *recordingMember) serve(w http.ResponseWriter, r *http.Request) {
	var body []byte
	if r.Body != nil {
		body, _ = io.ReadAll(r.Body)
	}
	m.requests = append(m.requests, strings.TrimSpace(r.Method+" "+r.URL.EscapedPath()+" "+string(body)))
	w.Header().Set("Content-Type", api.TypeJSON)
	w.Header().Set(api.HeaderCluster, string(testCluster))
	path := r.URL.Path
	if !m.isOld {
		w.Header().Set(api.HeaderService, "")
		path = strings.TrimPrefix(path, "/services/shop")
	}
	switch path {
	case "/v1/cluster", "/v1/ring":
		_ = json.NewEncoder(w).Encode(api.Cluster{Cluster: testCluster, Settings: api.Settings{Service: "shop", State: api.StateNone}, Nodes: api.NodeCount{Up: 2}})
	default:
		api.NewProblem(api.CodeNotFound, "no such path").WriteTo(w)
	}
}

func (m *recordingMember) client(t *testing.T, service string) *Client {
	c, err := newClient(Config{Members: []string{"a:7400"}, Service: service}, inMemory{"a": m.serve})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestServiceOfRequests(t *testing.T) {
	const patch = `PATCH /v1/cluster {"force":true}`
	below := func(service string) string { return strings.Replace(patch, "/v1", "/services/"+service+"/v1", 1) }
	f := func(member *recordingMember, service string, wantCode api.Code, want ...string) {
		t.Helper()
		c := member.client(t, service)
		for range 2 {
			if _, err := c.SetCluster(t.Context(), api.SettingsPatch{Force: true}); api.CodeOf(err) != wantCode || (err == nil) != (wantCode == "") {
				t.Errorf("service %q: got %v, want the code %q", service, err, wantCode)
			}
		}
		if !slices.Equal(member.requests, want) {
			t.Errorf("service %q: the member got %q, want %q", service, member.requests, want)
		}
	}
	f(&recordingMember{}, "", "", patch, patch)
	f(&recordingMember{}, "shop", "", below("shop"), below("shop"))
	f(&recordingMember{}, "blog", api.CodeNotFound, below("blog"), below("blog"))
	f(&recordingMember{isOld: true}, "", "", patch, patch)
	f(&recordingMember{isOld: true}, "shop", "", below("shop"), "GET /v1/ring", patch, below("shop"), patch)
	f(&recordingMember{isOld: true}, "blog", api.CodeServiceUnknown, below("blog"), "GET /v1/ring", below("blog"), "GET /v1/ring")
}

func TestServicesOfOldMember(t *testing.T) {
	for _, service := range []string{"", "shop"} {
		list, err := (&recordingMember{isOld: true}).client(t, service).Services(t.Context())
		if err != nil || len(list.Services) != 1 {
			t.Fatalf("service %q: got %+v, %v", service, list, err)
		}
		if only := list.Services[0]; only.Name != "shop" || only.Cluster != testCluster || only.State != api.StateNone || only.Nodes.Up != 2 {
			t.Errorf("service %q: got %+v", service, only)
		}
	}
}

func TestInvalidServiceName(t *testing.T) {
	for _, name := range []string{"..", "a/b", "a b", "a?b"} {
		if _, err := newClient(Config{Members: []string{"a:7400"}, Service: name}, inMemory{}); err == nil {
			t.Errorf("%q is accepted", name)
		}
	}
}

package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/scope"
	"github.com/stead-io/stead/internal/testkit/fakecontrol"
)

// startServices starts a member with the services kv and blog, and makes it that of all commands. It returns the last write.
func startServices(t *testing.T) (lastWrite func() string) {
	var written atomic.Value
	control := fakecontrol.Handler()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		path, isBlog := strings.CutPrefix(r.URL.Path, "/services/blog")
		w.Header().Set(api.HeaderCluster, string(fakecontrol.Cluster))
		w.Header().Set(api.HeaderService, map[bool]string{false: "kv", true: "blog"}[isBlog])
		switch {
		case strings.HasPrefix(path, api.ServicesPrefix):
			api.NewProblem(api.CodeServiceUnknown, "there is no such service").WriteTo(w)
		case path == "/v1/nodes/n9/drain":
			api.NewProblem(api.CodeNodeUnknown, "there is no such node").WriteTo(w)
		case r.Method != http.MethodGet:
			var body json.RawMessage
			_ = json.NewDecoder(r.Body).Decode(&body) // a request may have none
			written.Store(r.Method + " " + r.URL.Path + " " + string(body))
			fakecontrol.Respond(w, map[string]any{"change": 12, "version": fakecontrol.Version, "service": api.Service{Name: "shop"}})
		case path == "/v1/services":
			fakecontrol.Respond(w, api.ServiceList{
				Services: []api.Service{
					{Name: "kv", State: api.StateManaged, Nodes: api.NodeCount{Up: 2, Down: 1}},
					{Name: "blog", State: api.StateNone, Cache: true, Stateless: true, Routes: []string{"/blog", "blog.example"}},
				},
				Removed: []api.RemovedService{{Name: "old", Routes: []string{"/old"}}},
			})
		default:
			r.URL.Path = path
			control.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	t.Chdir(t.TempDir())
	t.Setenv("STEAD_CONTROL", server.URL)
	return func() string { text, _ := written.Swap("").(string); return text }
}

func TestCommandsChooseService(t *testing.T) {
	lastWrite := startServices(t)
	f := func(variable, line, wantWrite, wantService string) {
		t.Helper()
		t.Setenv("STEAD_SERVICE", variable)
		got := runLine(line)
		if write := lastWrite(); got.code != exit.CodeDone || write != wantWrite {
			t.Errorf("%s: got %+v and the request %q, want %q", line, got, write, wantWrite)
		}
		if strings.HasPrefix(got.stderr, "using the service "+wantService+"\n") != (wantService != "") {
			t.Errorf("%s: stderr is %q, want the service %q", line, got.stderr, wantService)
		}
	}
	f("", "cluster set no-key=any", `PATCH /v1/cluster {"no_key":"any"}`, "kv")
	f("blog", "cluster set routes=B.example/x/,/a", `PATCH /services/blog/v1/cluster {"routes":["/a","b.example/x"]}`, "blog")
	f("kv", "cluster set routes= --service blog -o json", `PATCH /services/blog/v1/cluster {"routes":[]}`, "blog")
	f("blog", "nodes", "", "")
	f("gone", "services add shop --route /shop --stateless", `POST /v1/services {"name":"shop","routes":["/shop"],"stateless":true,"on_last_copy":"wait"}`, "")
	f("gone", "services free old", "DELETE /v1/services/old/routes ", "")
}

func TestServiceErrors(t *testing.T) {
	startServices(t)
	f := func(line string, wantCode int, want string) {
		t.Helper()
		if got := runLine(line); got.code != wantCode || !strings.Contains(got.stderr, want) {
			t.Errorf("%s: got %+v, want code %d and %q", line, got, wantCode, want)
		}
	}
	f("nodes drain n9 --service blog", exit.CodeFailed, "next:  list the nodes: stead nodes --service blog\n")
	f("nodes drain n9", exit.CodeFailed, "next:  list the nodes: stead nodes\n")
	f("nodes --service shop", exit.CodeFailed, "next:  list the services: stead services\n")
	f("nodes --service a/b", exit.CodeUsage, "--service: ")
	f("services add Shop", exit.CodeUsage, `"Shop" is not 1 to 32`)
	f("services add shop --route /a/*", exit.CodeUsage, "is not a route")
	f("services add shop --stateless --keys url", exit.CodeUsage, "a stateless service has no keys")
	f("services add shop --cache --state managed", exit.CodeUsage, "--cache needs --state none")
	f("cluster set routes=a,,b", exit.CodeUsage, "is not a route")
}

func TestListServices(t *testing.T) {
	startServices(t)
	f := func(line, want string) {
		t.Helper()
		if got := runLine(line); got.stdout != want {
			t.Errorf("%s: got %+v, want\n%s", line, got, want)
		}
	}
	f("services", `SERVICE  STATE      NODES  UP  ROUTES
kv       managed    3      2   (all other requests)
blog     stateless  0      0   /blog, blog.example
old      removed    0      0   /old
`)
	f("__complete nodes --service b", "kv\nblog\n:4\n")
	f("__complete services remove b", "blog\n:4\n")
	f("__complete services free o", "old\n:4\n")
}

func TestHintsNameService(t *testing.T) {
	root, _ := rootCommand()
	f := func(message, want string) {
		t.Helper()
		if got := scope.HintFor(root, "blog", message); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f("stead nodes drain n1; or stead ring cancel 7", "stead nodes drain --service blog n1; or stead ring cancel --service blog 7")
	f("see stead doctor and then stead slots", "see stead doctor --service blog and then stead slots --service blog")
	f(`"stead keys put-back KEY" undoes this`, `"stead keys put-back --service blog KEY" undoes this`)
	for _, same := range []string{
		"instead nodes wait", "/var/lib/stead nodes", "stead members remove c1", "stead services free blog", "start stead sidecar --per-key",
		"stead setup apply", "stead help kinds", "stead is down", "stead nodes --service kv",
	} {
		f(same, same)
	}
}

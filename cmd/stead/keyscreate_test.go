package main

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/testkit/fakecontrol"
	"github.com/stead-io/stead/internal/tokens"
)

// creatingCluster is a member and a node that create every key except "taken" and "stuck".
type creatingCluster struct {
	mu       sync.Mutex
	role     string   // of the caller
	requests []string // the body of each sign-up, and "node" for each request to the node
}

func (c *creatingCluster) start(t *testing.T) string {
	mux := http.NewServeMux()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.mu.Lock()
		defer c.mu.Unlock()
		mux.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	mux.HandleFunc("/", agree)
	mux.HandleFunc("GET /v1/whoami", func(w http.ResponseWriter, _ *http.Request) { fakecontrol.Respond(w, api.Whoami{Role: c.role}) })
	mux.HandleFunc("GET /v1/ring", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", api.TypeRing)
		_, _ = w.Write(ringAt(server.Listener.Addr().String()).Encode())
	})
	mux.HandleFunc("PUT "+nodecall.KeyPath, func(w http.ResponseWriter, r *http.Request) {
		c.requests = append(c.requests, "node")
		key, _ := api.LookupKey(r.URL.Query())
		fakecontrol.Respond(w, api.KeyChange{Key: api.EncodeKey(key), Result: "created"})
	})
	mux.HandleFunc("POST /v1/keys/create", c.signUp)
	return server.URL
}

func (c *creatingCluster) signUp(w http.ResponseWriter, r *http.Request) {
	var asked api.KeyCreation
	body, _ := io.ReadAll(r.Body)
	_ = json.Unmarshal(body, &asked)
	c.requests = append(c.requests, strings.TrimSpace(string(body)))
	switch asked.Key {
	case "taken":
		api.NewProblem(api.CodeKeyExists, "it is taken").WriteTo(w)
	case "stuck":
		api.NewProblem(api.CodeOutcomeUnknown, "the node is silent").WriteTo(w)
	default:
		fakecontrol.Respond(w, api.KeyCreated{Key: asked.Key, Life: "1", Hosts: append([]string{asked.Key + ".example.com"}, asked.Hosts...)})
	}
}

func TestKeysCreate(t *testing.T) {
	t.Chdir(t.TempDir())
	c, role := &creatingCluster{}, "tenants"
	t.Setenv("STEAD_CONTROL", c.start(t))
	f := func(arguments string, code int, text string, requests ...string) {
		t.Helper()
		c.mu.Lock()
		c.role, c.requests = role, nil
		c.mu.Unlock()
		got := runLine("keys create " + arguments)
		c.mu.Lock()
		defer c.mu.Unlock()
		if got.code != code || !strings.Contains(got.stdout+got.stderr, text) || strings.Join(c.requests, " ") != strings.Join(requests, " ") {
			t.Errorf("%s: got %+v after %v; want %d and %q after %v", arguments, got, c.requests, code, text, requests)
		}
	}
	t.Setenv("STEAD_HOST", "for-another-command")
	t.Setenv("STEAD_MEMORY", "1GiB")
	f("ann bob --idempotency-key k --force", exit.CodeDone, "created  ann\ncreated  bob\n", "node", "node")

	f("acme --host a.com --host b.com --program notes --env PLAN=pro --rate 50 --bytes 1KiB --memory none --concurrency default", exit.CodeDone,
		"created  acme  acme.example.com a.com b.com\n",
		`{"key":"acme","program":"notes","env":["PLAN=pro"],"limits":{"rate":"50/s","bytes":1024,"memory":-1},"hosts":["a.com","b.com"]}`)
	f("é --processes 9 -o json", exit.CodeDone, `"result":"created"`, `{"key":"%C3%A9","limits":{"processes":9}}`)
	f("ann bob --host a.com", exit.CodeUsage, "for one key")
	f("ann --rate often", exit.CodeUsage, "is not a rate")
	f("ann B=secret --env A=1 --rate 1", exit.CodeUsage, "its own --env")
	for _, flag := range []string{"--always-awake", "--force", "--release=2", "--settings=file", "--program="} {
		f("ann --rate 1 "+flag, exit.CodeUsage, "does not work together")
	}

	t.Setenv(cli.TokenVariable, tokens.Secret(make([]byte, 32)))
	f("taken ann", exit.CodeFailed, "created  ann", `{"key":"taken"}`, `{"key":"ann"}`)
	f("stuck ann", exit.CodeFailed, "not tried: 1 key", `{"key":"stuck"}`)
	f("ann bob --idempotency-key k", exit.CodeUsage, "for one key")
	role = "operator"
	f("ann", exit.CodeDone, "created  ann\n", "node")
}

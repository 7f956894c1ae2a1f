//go:build e2e && linux

package e2e

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	_ "modernc.org/sqlite"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// tenantService has a SQLite database for each tenant. It runs in the test, and serves all nodes, each with its own directory.
type tenantService struct {
	template []byte // the database of a new tenant

	mu       sync.Mutex
	requests map[string]int // of jobs, by tenant
	// intercept, if not nil, gets the requests of jobs, and reports whether it has responded.
	intercept func(w http.ResponseWriter, r *http.Request, key string) bool
}

func (s *tenantService) handler(dir string) http.Handler {
	path := func(r *http.Request) string { return filepath.Join(dir, r.PathValue("key")+".db") }
	mux := http.NewServeMux()
	mux.HandleFunc("PUT /t/{key}", func(w http.ResponseWriter, r *http.Request) {
		if _, err := os.Stat(path(r)); err != nil && os.WriteFile(path(r), s.template, 0o600) != nil {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	mux.HandleFunc("POST /t/{key}/migrate", func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		s.requests[r.PathValue("key")]++
		intercept := s.intercept
		s.mu.Unlock()
		if intercept != nil && intercept(w, r, r.PathValue("key")) {
			return
		}
		if err := execSQL(path(r), "ALTER TABLE note ADD COLUMN tag"); err != nil && !strings.Contains(err.Error(), "duplicate column") {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	return mux
}

func execSQL(path, statement string) error {
	db, err := sql.Open("sqlite", path+"?_pragma=busy_timeout(30000)&_pragma=synchronous(off)&_pragma=journal_mode(memory)")
	if err != nil {
		return err
	}
	_, err = db.Exec(statement)
	return errors.Join(err, db.Close())
}

// migrated returns how many tenants have got a request.
func (s *tenantService) migrated() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.requests)
}

func (s *tenantService) duplicates() (count int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, requests := range s.requests {
		count += requests - 1
	}
	return count
}

// reset forgets the requests, and returns them.
func (s *tenantService) reset(intercept func(http.ResponseWriter, *http.Request, string) bool) map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	requests := maps.Clone(s.requests)
	clear(s.requests)
	s.intercept = intercept
	return requests
}

// tenantCluster has sidecars for a tenantService, with two replicas.
type tenantCluster struct {
	*cluster.Cluster
	t       *testing.T
	service *tenantService
	nodes   []*cluster.Process
	flags   []string // of the sidecars
}

func startTenants(t *testing.T, options cluster.Options, nodes int) *tenantCluster {
	template := filepath.Join(t.TempDir(), "template.db")
	err := execSQL(template, "PRAGMA page_size = 1024; CREATE TABLE note (text); INSERT INTO note VALUES ('welcome')")
	content, readErr := os.ReadFile(template)
	if err = errors.Join(err, readErr); err != nil {
		t.Fatal(err)
	}
	options.Proxies, options.State, options.Replicas = 1, api.StateManaged, 2
	options.ControlArgs = []string{"--slots", "256", "--plan-delay", "100ms", "--keys", "path:/t/{key}/"}
	c := &tenantCluster{Cluster: cluster.Start(t, options), t: t, service: &tenantService{template: content, requests: make(map[string]int)}}
	c.flags = options.NodeArgs
	for range nodes {
		c.addNode()
	}
	c.Settle()
	return c
}

func (c *tenantCluster) addNode() {
	id, dir := fmt.Sprint("n", len(c.nodes)+1), c.t.TempDir()
	server := httptest.NewServer(c.service.handler(dir))
	c.t.Cleanup(server.Close)
	c.nodes = append(c.nodes, c.RunNode(c.t, id, cluster.Binary(c.t), append([]string{"sidecar", "--id", id, "--listen", cluster.FreeAddress(c.t),
		"--control", strings.Join(c.APIs, ","), "--data-dir", c.t.TempDir(), "--sqlite", filepath.Join(dir, "{key}.db"), "--health", "",
		"--caches=false", "--upstream", server.Listener.Addr().String()}, c.flags...)...))
}

func (c *tenantCluster) drain(id api.NodeID) {
	c.t.Helper()
	wait.NoError(c.t, func() error {
		_, err := c.Client.Drain(c.t.Context(), id)
		return err
	})
}

// signUp repeats its request until it succeeds.
func (c *tenantCluster) signUp(key string) {
	var got resp
	if !wait.Within(recoveryMax, func() bool {
		got, _ = try(context.Background(), http.MethodPut, "http://"+c.ProxyAddrs[0]+"/t/"+api.EncodeKey([]byte(key)), nil)
		return got.status == http.StatusOK || c.t.Failed()
	}) {
		c.t.Errorf("cannot sign %s up: %d %s", key, got.status, got.body)
	}
}

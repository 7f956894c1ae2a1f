package databases

import (
	"bufio"
	"context"
	"database/sql"
	"encoding/hex"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/slotclient"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/tests/cluster"
)

// fakeCluster is one node that stores the databases it gets. It lists them all in slot 0.
type fakeCluster struct {
	t     *testing.T
	nodes *slotclient.Client

	mu        sync.Mutex
	databases map[string]storedDatabase // by key in hex
}

type storedDatabase struct {
	content []byte
	digest  string
}

func newFakeCluster(t *testing.T) *fakeCluster {
	t.Helper()
	c := &fakeCluster{t: t, databases: make(map[string]storedDatabase)}
	server := httptest.NewServer(c)
	t.Cleanup(server.Close)
	settings := api.Settings{
		Service: "notes", State: api.StateManaged, Keys: []string{"header:X"}, NoKey: api.NoKeyReject,
		SlotBits: api.SlotBitsMin, Replicas: 1, Hash: api.HashSipHash24, HashKey: strings.Repeat("5a", 16),
	}
	table := ring.NewTable(api.ClusterID(strings.Repeat("0a", 16)), ring.Bits(settings.SlotBits), settings.Replicas)
	table.Version = api.Version{Generation: 1, Number: 1}
	table.Nodes = []ring.Node{{ID: "n1", Address: server.Listener.Addr().String(), Status: ring.StatusUp}}
	for slot := range table.Epochs {
		table.Epochs[slot], table.ReplicasOf(api.Slot(slot))[0] = 1, 0
	}
	view, err := ring.NewView(settings, table)
	must(t, err)
	c.nodes = slotclient.New(slotclient.Config{Cluster: c, Scheme: "http", Node: func(api.NodeID) *http.Transport { return &http.Transport{} }}, view)
	t.Cleanup(c.nodes.Close)
	return c
}

func (c *fakeCluster) Ring(context.Context) (*ring.View, error) { return c.nodes.View(), nil }

func (c *fakeCluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := r.URL.Query().Get("key_hex")
	stored, isStored := c.databases[key]
	switch {
	case r.URL.Path == nodecall.DatabasesPath:
		var list []map[string]string
		for key := range c.databases {
			if r.URL.Query().Get("slot") == "0" {
				list = append(list, map[string]string{"key_hex": key})
			}
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"databases": list})
	case r.URL.Path == nodecall.DatabaseCheckPath:
		w.WriteHeader(http.StatusNoContent)
	case r.Method == http.MethodPut:
		content, _ := io.ReadAll(r.Body)
		c.databases[key] = storedDatabase{content, r.Header.Get(nodecall.HeaderDigest)}
		w.Header().Set(nodecall.HeaderDigest, c.databases[key].digest)
	case !isStored:
		w.WriteHeader(http.StatusNotFound)
	case r.Method == http.MethodHead:
		w.Header().Set(nodecall.HeaderDigest, stored.digest)
	default:
		w.Header().Set("Trailer", nodecall.HeaderDigest)
		_, _ = w.Write(stored.content)
		w.Header().Set(nodecall.HeaderDigest, stored.digest)
	}
}

// run imports or exports.
func (c *fakeCluster) run(move func(context.Context, Config) (Result, error), pattern string, replace bool) Result {
	c.t.Helper()
	parsed, err := dbpath.ParsePattern(pattern)
	must(c.t, err)
	result, err := move(c.t.Context(), Config{Nodes: c.nodes, Pattern: parsed, Parallel: ParallelDefault, Replace: replace, TempDir: c.t.TempDir()})
	must(c.t, err)
	return result
}

// sum returns the sum of the values in a key's database.
func (c *fakeCluster) sum(key string) int {
	c.t.Helper()
	path := filepath.Join(c.t.TempDir(), "stored.db")
	must(c.t, os.WriteFile(path, c.databases[hex.EncodeToString([]byte(key))].content, 0o600))
	return sumOf(c.t, path)
}

func sumOf(t *testing.T, path string) (sum int) {
	t.Helper()
	db, err := sql.Open("sqlite", "file:"+path+"?immutable=1")
	must(t, err)
	defer db.Close()
	must(t, db.QueryRow("SELECT sum(v) FROM t").Scan(&sum))
	return sum
}

// service runs statements in another process, because locks do not work within one. It keeps the database open until its input ends.
const service = `
import sqlite3, sys
db = sqlite3.connect(sys.argv[1], isolation_level=None)
db.create_function("slug", 1, str, deterministic=True)
db.create_function("upper", 1, str.title, deterministic=True)
db.create_function("lower", 2, lambda text, _: text, deterministic=True)
for name in "backwards", "RTRIM":
    db.create_collation(name, lambda a, b: (a < b) - (a > b))
db.executescript(sys.argv[2])
print(flush=True)
sys.stdin.read()
db.close()
`

// startService returns when a service has run the statements. The function that it returns kills the service, or stops it.
func startService(t *testing.T, path, statements string) (end func(kill bool)) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	command := exec.Command(cluster.Python(t), "-I", "-S", "-c", service, path, statements) // without site packages, it starts faster
	command.Stderr = os.Stderr
	stdin, err := command.StdinPipe()
	must(t, err)
	stdout, err := command.StdoutPipe()
	must(t, err)
	must(t, command.Start())
	end = func(kill bool) {
		if kill {
			_ = command.Process.Kill()
		} else {
			_ = stdin.Close()
		}
		_ = command.Wait()
	}
	t.Cleanup(func() { end(true) })
	_, err = bufio.NewReader(stdout).ReadString('\n')
	must(t, err)
	return end
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

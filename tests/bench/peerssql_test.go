//go:build bench && linux

package bench

import (
	"context"
	"database/sql"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

var peersSynchronous = flag.String("peers-synchronous", "NORMAL", "the service's setting for SQLite")

// sqlWorkload inserts a note for a tenant, or selects the tenant's last one. Stead has a proxy, and two sidecars with a service each.
// PostgreSQL has one such service and a synchronous standby, and does not confirm reads with it.
var sqlWorkload = workload{
	name: "sql", title: "200 tenants with rows of 256 bytes, two replicas", keys: 200,
	operations: []string{"sql-insert", "sql-select"}, stead: startSteadNotes, peer: startPostgres,
}

// roleNotes is the service. Its arguments are its address, and the URL of PostgreSQL or a directory and a setting for SQLite.
const roleNotes = "notes"

// The statements for one table that has the notes of all tenants.
const (
	insertNote = "INSERT INTO note (text, tenant) VALUES ($1, $2)"
	selectNote = "SELECT text FROM note WHERE tenant = $1 ORDER BY id DESC LIMIT 1"
)

// notes are the prepared statements of a tenant, and the arguments that they need besides the text.
type notes struct {
	insert, last *sql.Stmt
	tenant       []any
}

func notesMain() {
	open := sqliteNotes
	if strings.HasPrefix(os.Args[2], "postgres://") {
		open = postgresNotes(os.Args[2])
	}
	var tenants sync.Map
	http.HandleFunc("/tenants/{key}", func(w http.ResponseWriter, r *http.Request) {
		key := r.PathValue("key")
		once, isKnown := tenants.Load(key)
		if !isKnown {
			once, _ = tenants.LoadOrStore(key, sync.OnceValue(func() notes { return open(key) }))
		}
		n := once.(func() notes)()
		text, err := io.ReadAll(r.Body)
		if err == nil && r.Method == http.MethodPost {
			_, err = n.insert.Exec(append([]any{string(text)}, n.tenant...)...)
		} else if err == nil {
			if err = n.last.QueryRow(n.tenant...).Scan(&text); err == nil {
				_, err = w.Write(text)
			}
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	log.Fatal(http.ListenAndServe(os.Args[1], nil))
}

func orExit[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func sqliteNotes(key string) notes {
	db := orExit(sql.Open("sqlite", fmt.Sprintf("file:%s?_pragma=busy_timeout(5000)&_pragma=journal_mode(WAL)&_pragma=synchronous(%s)",
		filepath.Join(os.Args[2], key+".db"), os.Args[3])))
	db.SetMaxOpenConns(1)
	orExit(db.Exec("CREATE TABLE IF NOT EXISTS note (id INTEGER PRIMARY KEY, text TEXT)"))
	return notes{
		insert: orExit(db.Prepare("INSERT INTO note (text) VALUES (?)")),
		last:   orExit(db.Prepare("SELECT text FROM note ORDER BY id DESC LIMIT 1")),
	}
}

func postgresNotes(url string) func(key string) notes {
	const connections = 64
	db := orExit(sql.Open("pgx", url))
	db.SetMaxOpenConns(connections)
	db.SetMaxIdleConns(connections)
	orExit(db.Exec("CREATE TABLE note (tenant text, id bigserial, text text, PRIMARY KEY (tenant, id))"))
	insert, last := orExit(db.Prepare(insertNote)), orExit(db.Prepare(selectNote))
	return func(key string) notes { return notes{insert: insert, last: last, tenant: []any{key}} }
}

// notesCommand runs notesMain.
func notesCommand(t *testing.T, args ...string) []string {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return append([]string{"env", roleVariable + "=" + roleNotes, self}, args...)
}

// notesAt returns the system whose service has an address.
func notesAt(t *testing.T, address string, processes []*cluster.Process) system {
	client := peersClient(t, "http://"+address+"/tenants/")
	insert := func(number int) error {
		_, err := client.do(context.Background(), http.MethodPost, tenantKey(number), peersValue)
		return err
	}
	last := func(number int) error { return expectValue(client.get(context.Background(), tenantKey(number))) }
	return system{processes: processes, operations: []func(int) error{insert, last}}
}

func startSteadNotes(t *testing.T, binary string) system {
	c := cluster.Start(t, cluster.Options{RealTimers: true, Members: 3, Proxies: 1, State: api.StateManaged, Replicas: 2, Binary: binary,
		ControlArgs: []string{"--keys", "path:/tenants/{key}", "--plan-delay", "1s"}})
	processes, metrics := slices.Concat(c.Members, c.Proxies), slices.Clone(c.AdminAddrs)
	for _, id := range []string{"n1", "n2"} {
		files, upstream := t.TempDir(), cluster.FreeAddress(t)
		metrics = append(metrics, cluster.FreeAddress(t))
		sidecar := []string{"sidecar", "--id", id, "--listen", cluster.FreeAddress(t), "--control", strings.Join(c.APIs, ","),
			"--admin-listen", metrics[len(metrics)-1],
			"--data-dir", t.TempDir(), "--sqlite", filepath.Join(files, "{key}.db"), "--health", "", "--upstream", upstream, "--"}
		processes = append(processes, c.RunNode(t, id, binary, append(sidecar, notesCommand(t, upstream, files, *peersSynchronous)...)...))
	}
	c.Settle()
	s := notesAt(t, c.ProxyAddrs[0], processes)
	s.metrics = metrics
	return s
}

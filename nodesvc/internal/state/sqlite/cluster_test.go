//go:build linux

package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"iter"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	_ "modernc.org/sqlite"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/node/slotaccess"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/tests/wait"
)

// cluster is two nodes in this process that both hold every slot. The first one serves them, except those of keys that were moved.
type cluster struct {
	t           *testing.T
	view        *ring.View
	pattern     string
	local       []string
	here, there *testNode

	refuses atomic.Pointer[api.Problem] // to replicate; nil: it does not
	stalls  chan struct{}               // gets one for each update, which then never ends; nil: updates do
	applied sync.Mutex

	mu    sync.Mutex
	moved map[api.Slot]bool
}

// testNode implements Node. Its service is the test.
type testNode struct {
	*cluster
	*Replicator
	data, dir string
	store     *keystate.Store
	auditor   *audit.Auditor
	storeDir  string      // empty: no file is older than the store
	isJoining atomic.Bool // see Config.HasJoined

	warned   sync.Mutex
	warnings []api.FileWarning
}

// newCluster starts a cluster. before is called with the first node before that starts.
func newCluster(t *testing.T, pattern string, before ...func(*testNode)) *cluster {
	t.Helper()
	settings := api.Settings{SlotBits: api.SlotBitsMin, Replicas: 1, Hash: api.HashSipHash24, HashKey: "000102030405060708090a0b0c0d0e0f"}
	view, err := ring.NewView(settings, ring.NewTable("0123456789abcdef0123456789abcdef", api.SlotBitsMin, 1))
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{t: t, view: view, pattern: pattern, moved: map[api.Slot]bool{}}
	c.here, c.there = c.newNode(), c.newNode()
	for _, prepare := range before {
		prepare(c.here)
	}
	for _, n := range []*testNode{c.here, c.there} {
		n.start()
		t.Cleanup(func() { n.Close() })
	}
	return c
}

func (c *cluster) newNode() *testNode {
	store, err := keystate.Open("", slog.New(slog.DiscardHandler))
	if err != nil {
		c.t.Fatal(err)
	}
	n := &testNode{cluster: c, data: c.t.TempDir(), dir: c.t.TempDir(), store: store}
	c.t.Cleanup(func() { _ = store.Close() })
	return n
}

func (n *testNode) start() {
	pattern, err := dbpath.ParsePattern(filepath.Join(n.data, n.pattern))
	local, localErr := dbpath.ParseLocal(pattern, n.local)
	if err = errors.Join(err, localErr); err != nil {
		n.t.Fatal(err)
	}
	n.auditor = audit.New(audit.Config{Aside: filepath.Join(n.dir, "aside"), Warn: n.warn, Logger: slog.New(slog.DiscardHandler)})
	n.Replicator, err = New(Config{
		Pattern: pattern, Local: local, Store: n.store, DataDir: n.dir, Aside: filepath.Join(n.dir, "aside"), Logger: slog.New(slog.DiscardHandler),
		Auditor: n.auditor, Warn: n.warn, Resolve: func(string) {},
		StoreDir: n.storeDir, HasJoined: func() bool { return !n.isJoining.Load() },
		Offer: func(ctx context.Context, offer Offer) error {
			return n.nodeOf(n.view.Slot(offer.Key)).Adopt(ctx, offer)
		},
	})
	if err != nil {
		n.t.Fatal(err)
	}
	n.auditor.Start(n)
	n.Start(n)
}

// Close stops the node.
func (n *testNode) Close() {
	n.auditor.Stop(n.t.Context())
	n.auditor.Close()
	n.Replicator.Close()
}

func (n *testNode) warn(warning api.FileWarning) {
	n.warned.Lock()
	defer n.warned.Unlock()
	n.warnings = append(n.warnings, warning)
}

func (n *testNode) warningsSoFar() []api.FileWarning {
	n.warned.Lock()
	defer n.warned.Unlock()
	return slices.Clone(n.warnings)
}

// move has the second node serve a key, or the first one again.
func (c *cluster) move(key string, isMoved bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.moved[c.view.Slot([]byte(key))] = isMoved
}

func (c *cluster) nodeOf(slot api.Slot) *testNode {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.moved[slot] {
		return c.there
	}
	return c.here
}

func (n *testNode) View() *ring.View                      { return n.view }
func (n *testNode) Epoch(slot api.Slot) (api.Epoch, bool) { return 1, n.nodeOf(slot) == n }

func (n *testNode) Slots() (slots []nodesvc.SlotInfo) {
	for slot := range api.Slot(n.view.Table.Bits.Slots()) {
		if n.nodeOf(slot) == n {
			slots = append(slots, nodesvc.SlotInfo{Slot: slot})
		}
	}
	return slots
}

func (n *testNode) Read(_ context.Context, key []byte, read func() error) error {
	if n.nodeOf(n.view.Slot(key)) != n {
		return api.NewProblem(api.CodeNotOwner, "")
	}
	return read()
}

func (n *testNode) HoldSlot(ctx context.Context, key []byte, during func(context.Context)) error {
	return n.Read(ctx, key, func() error { during(ctx); return nil })
}

func (n *testNode) BeforeHandover(ctx context.Context, _ []byte, _ func(context.Context)) error {
	<-ctx.Done()
	return ctx.Err()
}

func (n *testNode) DelayHandover(context.Context, []byte) (*slotaccess.HandoverDelay, error) {
	return nil, errors.ErrUnsupported
}

func (n *testNode) UpdateParts(ctx context.Context, key []byte, records iter.Seq2[[]byte, error]) error {
	return n.Read(ctx, key, func() error {
		for record, err := range records {
			if problem := n.refuses.Load(); problem != nil {
				return problem
			}
			if n.stalls != nil {
				n.stalls <- struct{}{}
				<-ctx.Done()
				return api.NewProblem(api.CodeOutcomeUnknown, "")
			}
			if err == nil {
				err = n.apply(n.view.Slot(key), record)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

func (c *cluster) apply(slot api.Slot, record []byte) error {
	c.applied.Lock()
	defer c.applied.Unlock()
	_, err := c.here.store.Apply(slot, record)
	_, otherErr := c.there.store.Apply(slot, record)
	return errors.Join(err, otherErr)
}

// enter admits a request; "" is none with a key.
func (n *testNode) enter(key string) *Visit {
	n.t.Helper()
	var raw []byte
	if key != "" {
		raw = []byte(key)
	}
	visit, err := n.Enter(n.t.Context(), n.view.Slot(raw), raw)
	if err != nil {
		n.t.Fatal(err)
	}
	return visit
}

// request calls during while a request is in the service, and returns its error.
func (n *testNode) request(key string, during func()) error {
	n.t.Helper()
	visit := n.enter(key)
	defer visit.Leave()
	during()
	return visit.Settle(n.Lasting(n.t.Context()))
}

// succeed is request for one that must succeed.
func (n *testNode) succeed(key string, during func()) {
	n.t.Helper()
	if err := n.request(key, during); err != nil {
		n.t.Fatal(err)
	}
}

func (n *testNode) path(name string) string { return filepath.Join(n.data, name) }

// adding returns a function that adds a row to a database.
func (n *testNode) adding(name string) func() { return func() { addRow(n.t, n.path(name)) } }

// wantRows checks how many rows a request finds in the database KEY.db.
func (n *testNode) wantRows(key string, want int) {
	n.t.Helper()
	got := 0
	if n.succeed(key, func() { got = countRows(n.t, n.path(key+".db")) }); got != want {
		n.t.Fatalf("%s has %d rows, want %d", key, got, want)
	}
}

// wantReplicated moves a key to the second node, and checks its rows there.
func (c *cluster) wantReplicated(key string, rows int) {
	c.t.Helper()
	c.move(key, true)
	c.there.wantRows(key, rows)
}

// wantKept waits for the only warning, and checks the rows of the file that it names; -1: any bytes.
func (n *testNode) wantKept(kind api.FileWarningKind, name string, rows int) {
	n.t.Helper()
	wait.For(n.t, "a warning", func() bool { return len(n.warningsSoFar()) > 0 })
	warnings := n.warningsSoFar()
	w := warnings[0]
	if _, err := os.Stat(w.KeptAt); len(warnings) > 1 || w.Kind != kind || w.Path != n.path(name) || w.Remedy == "" || err != nil {
		n.t.Fatalf("%+v, %v", warnings, err)
	}
	if rows >= 0 && countRows(n.t, w.KeptAt) != rows {
		n.t.Fatalf("%s has %d rows, want %d", w.KeptAt, countRows(n.t, w.KeptAt), rows)
	}
}

func (n *testNode) wantNoWarnings() {
	n.t.Helper()
	if warnings := n.warningsSoFar(); len(warnings) > 0 {
		n.t.Fatalf("%+v", warnings)
	}
}

// placeAll waits until the files of the slots that the node serves are in place.
func (n *testNode) placeAll() { check(n.t, n.AwaitPlaced(n.t.Context())) }

// restAll closes all files, as after a minute without requests.
func (n *testNode) restAll() {
	wait.For(n.t, "the files to be closed", func() bool {
		for _, k := range n.keysInMemory() {
			k.ifFree(k.rest)
		}
		n.Replicator.mu.Lock()
		defer n.Replicator.mu.Unlock()
		return n.recent.Len() == 0 && len(n.changed) == 0
	})
}

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// connect opens a connection. Closing a file ends SQLite's locks in the whole process, so tests of locks are in package dbfile.
func connect(t *testing.T, path string) *sql.DB {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(path), 0o700))
	db, err := sql.Open("sqlite", path+"?_pragma=busy_timeout(60000)&_pragma=synchronous(off)")
	check(t, err)
	db.SetMaxOpenConns(1)
	return db
}

func execute(t *testing.T, db *sql.DB, statements string) {
	t.Helper()
	_, err := db.Exec(statements)
	check(t, err)
}

const insertRow = "BEGIN; CREATE TABLE IF NOT EXISTS t (v); INSERT INTO t VALUES ('balance=1000'); COMMIT"

func addRow(t *testing.T, path string) {
	t.Helper()
	db := connect(t, path)
	defer db.Close()
	execute(t, db, insertRow)
}

// countRows returns 0 if there is no file or no table.
func countRows(t *testing.T, path string) (rows int) {
	t.Helper()
	if _, err := os.Stat(path); err != nil {
		return 0
	}
	db := connect(t, path)
	defer db.Close()
	if check(t, db.QueryRow("SELECT count(*) FROM sqlite_schema WHERE name = 't'").Scan(&rows)); rows > 0 {
		check(t, db.QueryRow("SELECT count(*) FROM t WHERE v = 'balance=1000'").Scan(&rows))
	}
	return rows
}

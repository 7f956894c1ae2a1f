package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/slotclient"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeNode is a cluster of one node that has a text for each slot. It can be made to fail.
type fakeNode struct {
	t      *testing.T
	server *httptest.Server
	view   *ring.View

	mu    sync.Mutex
	texts map[string]string
	asked int
	fail  func(asked int, r *http.Request) *api.Problem // nil: never
	// onlyWrites: requests that read a slot are not counted and do not fail.
	onlyWrites bool
	refused    string // a state that does not pass the check
	isLost     bool   // slot 3 was in another store
	recordErr  error  // of the entry in the history
	recordDir  string
	absences   int                               // how often the control plane is still unreachable
	store      func(written int) api.StoreReport // by the number of slots with a text; nil: the disk is large
}

func newFakeNode(t *testing.T, change func(*api.Settings)) *fakeNode {
	t.Helper()
	f := &fakeNode{t: t, texts: make(map[string]string), recordDir: t.TempDir()}
	f.server = httptest.NewServer(http.HandlerFunc(f.serve))
	t.Cleanup(func() { f.server.Close() })
	settings := api.Settings{
		Service: "kv", State: api.StateManaged, Keys: []string{"header:X"}, NoKey: api.NoKeyReject,
		SlotBits: api.SlotBitsMin, Replicas: 1, Hash: api.HashSipHash24, HashKey: strings.Repeat("5a", 16),
	}
	change(&settings)
	table := ring.NewTable(api.ClusterID(strings.Repeat("0a", 16)), ring.Bits(settings.SlotBits), settings.Replicas)
	table.Version = api.Version{Generation: 1, Number: 1}
	table.Nodes = []ring.Node{{ID: "n1", Address: f.server.Listener.Addr().String(), Status: ring.StatusUp}}
	for slot := range table.Epochs {
		table.Epochs[slot], table.ReplicasOf(api.Slot(slot))[0] = 4, 0
	}
	var err error
	if f.view, err = ring.NewView(settings, table); err != nil {
		t.Fatal(err)
	}
	return f
}

func (f *fakeNode) Ring(context.Context) (*ring.View, error) {
	if f.absences > 0 {
		f.absences--
		return nil, client.ErrUnreachable
	}
	return f.view, nil
}

func (f *fakeNode) config() Config {
	return Config{
		Cluster: f, RecordDir: f.recordDir, Now: func() time.Time { return time.Unix(1, 0) },
		Nodes: slotclient.Config{
			Cluster: f, Scheme: "http", Actor: "ann", BeforeWrite: func() error { return f.recordErr },
			Node: func(api.NodeID) *http.Transport { return &http.Transport{} },
		},
	}
}

func (f *fakeNode) serve(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !strings.HasSuffix(r.URL.Path, "/state") {
		f.serveChecks(w, r)
		return
	}
	isCounted := !f.onlyWrites || r.Method == http.MethodPut
	if isCounted {
		f.asked++
	}
	if f.fail != nil && isCounted {
		if problem := f.fail(f.asked, r); problem != nil {
			problem.WriteTo(w)
			return
		}
	}
	slot := strings.Split(r.URL.Path, "/")[3]
	text, held := f.texts[slot]
	switch {
	case r.Header.Get(api.HeaderNode) != "n1" || r.Header.Get(api.HeaderCluster) != string(f.view.Table.Cluster):
		api.NewProblem(api.CodeWrongNode, "").WriteTo(w)
	case r.Header.Get(api.HeaderActor) != "ann":
		api.NewProblem(api.CodeForbidden, "").WriteTo(w)
	case r.Method == http.MethodGet:
		w.Header().Set(api.HeaderEpoch, "4")
		w.Header().Set(api.HeaderSeq, fmt.Sprint(len(text)))
		if held && text == "" { // the slot has records, but no state
			w.Header().Set(api.HeaderSeq, "1")
		}
		if f.view.Settings.State == api.StateHooks {
			w.Header().Set(api.HeaderSeq, "0")
		}
		_, _ = io.WriteString(w, text)
	case held && r.URL.Query().Get("over") != "true":
		api.NewProblem(api.CodeConflict, "not empty").WriteTo(w)
	default:
		whole, _ := io.ReadAll(r.Body)
		f.texts[slot] = string(whole)
		w.WriteHeader(http.StatusNoContent)
	}
}

// serveChecks responds to the requests with which a restore checks the node.
func (f *fakeNode) serveChecks(w http.ResponseWriter, r *http.Request) {
	switch state, _ := io.ReadAll(r.Body); {
	case r.Method == http.MethodGet:
		fmt.Fprintf(w, `[{"slot": 0, "last": %d}]`, len(f.texts))
	case f.refused != "" && string(state) == f.refused:
		api.NewProblem(api.CodeInvalid, "the state is of another service").WriteTo(w)
	default:
		w.WriteHeader(http.StatusNoContent)
	}
}

// reset restarts the count of requests and sets how the node fails. It changes the node's address, so that requests of an earlier
// run do not arrive.
func (f *fakeNode) reset(fail func(int, *http.Request) *api.Problem) {
	f.server.Close()
	f.fail, f.asked = fail, 0
	f.server = httptest.NewServer(http.HandlerFunc(f.serve))
	f.view.Table.Nodes[0].Address = f.server.Listener.Addr().String()
}

// requests returns the number of requests since reset.
func (f *fakeNode) requests() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.asked
}

// failAfter rejects all requests after the first ones.
func failAfter(after int) func(int, *http.Request) *api.Problem {
	return func(asked int, _ *http.Request) *api.Problem {
		if asked > after {
			return api.NewProblem(api.CodeInternal, "the disk is gone")
		}
		return nil
	}
}

// TestBackupAndRestore interrupts a backup and a restore, runs each again, and compares the state. The two clusters have different
// numbers of replicas.
func TestBackupAndRestore(t *testing.T) {
	t.Parallel()
	from := newFakeNode(t, func(*api.Settings) {})
	for slot := range 100 {
		from.texts[fmt.Sprint(slot)] = strings.Repeat("x", slot+1)
	}
	path := filepath.Join(t.TempDir(), "backup")
	from.reset(failAfter(50))
	if _, err := Create(t.Context(), from.config(), path); err == nil || !strings.Contains(err.Error(), "the disk is gone") {
		t.Fatalf("interrupted: %v", err)
	}
	if _, err := Read(path); err == nil || !strings.Contains(err.Error(), "not complete") {
		t.Errorf("a part passes for the whole: %v", err)
	}
	from.reset(nil)
	manifest, err := Create(t.Context(), from.config(), path)
	if err != nil || len(manifest.Slots) != 256 || from.requests() != 256 {
		t.Fatalf("run again: %v, %d slots after %d requests", err, len(manifest.Slots), from.requests())
	}
	if slot := manifest.Slots[9]; slot.Slot != 9 || slot.Epoch != 4 || slot.Seq != 10 || slot.Bytes != 10 {
		t.Errorf("slot 9: %+v", slot)
	}
	if _, err := Create(t.Context(), from.config(), path); !errors.Is(err, ErrComplete) {
		t.Errorf("over a complete one: %v", err)
	}

	to := newFakeNode(t, func(s *api.Settings) { s.Replicas = 3 })
	to.onlyWrites = true
	to.reset(failAfter(30))
	if _, err := Restore(t.Context(), to.config(), path, Options{}); err == nil {
		t.Fatal("it went through")
	}
	to.reset(nil)
	progress, err := Restore(t.Context(), to.config(), path, Options{})
	if err != nil || progress.Before == 0 || progress.Done != 100 || progress.Total != 100 || to.requests() != 70 {
		t.Fatalf("%v, %+v after %d requests", err, progress, to.requests())
	}
	for slot, text := range from.texts {
		if to.texts[slot] != text {
			t.Errorf("slot %s came back with %d bytes, not %d", slot, len(to.texts[slot]), len(text))
		}
	}
	if _, err := Restore(t.Context(), to.config(), path, Options{}); api.CodeOf(err) != api.CodeConflict {
		t.Errorf("over what is there: %v", err)
	}
	if progress, err := Restore(t.Context(), to.config(), path, Options{Over: true}); err != nil || progress.Total != 256 {
		t.Errorf("over what is there, as asked: %v, %+v", err, progress)
	}
}

// TestCreateRefuses: directories with other files are rejected and do not change.
func TestCreateRefuses(t *testing.T) {
	t.Parallel()
	f := newFakeNode(t, func(*api.Settings) {})
	run := func(name, content, want string) {
		t.Helper()
		path := t.TempDir()
		file := filepath.Join(path, name)
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Create(t.Context(), f.config(), path); err == nil || !strings.Contains(err.Error(), want) || f.requests() != 0 {
			t.Errorf("beside %s: %v after %d requests, want %q", name, err, f.requests(), want)
		}
		held, err := os.ReadDir(path)
		if err != nil || len(held) != 1 {
			t.Errorf("beside %s: %v, %d files", name, err, len(held))
		}
		if left, err := os.ReadFile(file); err != nil || string(left) != content {
			t.Errorf("%s holds %q: %v", name, left, err)
		}
	}
	run("thesis.txt", "forty pages", "neither empty nor an interrupted backup: it has thesis.txt")
	run("00007.state", "of a backup without its manifest", "neither empty nor an interrupted backup")
	run(manifestName, `{"name": "an extension of a browser"}`, "layout 0")
	run(manifestName, `{"layout": 1, "cluster": "0b"}`, "an interrupted backup of cluster 0b")
}

// TestBackupInterruptedEarly: a backup that was interrupted at its first request can be replaced.
func TestBackupInterruptedEarly(t *testing.T) {
	t.Parallel()
	f := newFakeNode(t, func(*api.Settings) {})
	path := t.TempDir()
	f.reset(func(int, *http.Request) *api.Problem {
		held, err := os.ReadFile(filepath.Join(path, manifestName))
		if err != nil || !strings.Contains(string(held), `"slots": []`) {
			t.Errorf("asked for a slot, and the manifest is %q: %v", held, err)
		}
		return api.NewProblem(api.CodeInternal, "the disk is gone")
	})
	if _, err := Create(t.Context(), f.config(), path); err == nil {
		t.Fatal("it went through")
	}
	f.reset(nil)
	if manifest, err := Create(t.Context(), f.config(), path); err != nil || len(manifest.Slots) != 256 {
		t.Errorf("%v, %d slots", err, len(manifest.Slots))
	}
}

// A nightly job that finds last week's interrupted backup must not pass its slots off as new ones.
func TestBackupReplacesAnInterruptedOne(t *testing.T) {
	t.Parallel()
	f, path := newFakeNode(t, func(*api.Settings) {}), t.TempDir()
	f.texts["7"], f.texts["8"] = "monday", "erased"
	f.reset(failAfter(100))
	if _, err := Create(t.Context(), f.config(), path); err == nil {
		t.Fatal("it went through")
	}
	f.reset(nil)
	f.texts = map[string]string{"7": "tuesday"}
	config, tuesday := f.config(), time.Unix(86400, 0)
	config.Now = func() time.Time { return tuesday }
	if manifest, err := Create(t.Context(), config, path); err != nil || !manifest.Begun.Equal(tuesday) {
		t.Fatalf("%v, begun at %s", err, manifest.Begun)
	}
	to := newFakeNode(t, func(*api.Settings) {})
	if _, err := Restore(t.Context(), to.config(), path, Options{}); err != nil || !maps.Equal(to.texts, f.texts) {
		t.Errorf("%v, restored %v", err, to.texts)
	}
}

// TestRestoreInNewGeneration: in a new generation all slots are restored again, because the nodes may be empty.
func TestRestoreInNewGeneration(t *testing.T) {
	t.Parallel()
	f := newFakeNode(t, func(*api.Settings) {})
	f.texts["7"], f.texts["200"] = "seven", "two hundred"
	path := t.TempDir()
	if _, err := Create(t.Context(), f.config(), path); err != nil {
		t.Fatal(err)
	}
	f.reset(failAfter(100))
	if _, err := Restore(t.Context(), f.config(), path, Options{Over: true}); err == nil {
		t.Fatal("it went through")
	}
	f.reset(nil)
	f.texts = make(map[string]string)
	f.view.Table.Version.Generation++
	if progress, err := Restore(t.Context(), f.config(), path, Options{}); err != nil || progress.Before != 0 || f.texts["7"] != "seven" {
		t.Errorf("%v, %+v, slot 7 holds %q", err, progress, f.texts["7"])
	}
}

// TestMovingSlot: a slot that is moving is retried with its new node.
func TestMovingSlot(t *testing.T) {
	t.Parallel()
	f := newFakeNode(t, func(*api.Settings) {})
	f.fail = func(asked int, _ *http.Request) *api.Problem {
		if asked == 3 {
			return api.NewProblem(api.CodeNotOwner, "")
		}
		return nil
	}
	path := t.TempDir()
	manifest, err := Create(t.Context(), f.config(), path)
	if err != nil || len(manifest.Slots) != 256 || f.asked != 257 {
		t.Errorf("%v, %d slots after %d requests", err, len(manifest.Slots), f.asked)
	}
}

// TestRestoreWithUnknownOutcome: a slot whose restore may have been applied is restored again if it is still empty.
func TestRestoreWithUnknownOutcome(t *testing.T) {
	t.Parallel()
	f := newFakeNode(t, func(*api.Settings) {})
	f.texts["7"] = "seven"
	path := t.TempDir()
	if _, err := Create(t.Context(), f.config(), path); err != nil {
		t.Fatal(err)
	}
	delete(f.texts, "7")
	f.asked, f.onlyWrites = 0, true
	f.fail = func(asked int, _ *http.Request) *api.Problem {
		if asked == 1 {
			f.texts["7"] = "" // the node has discarded the first pieces
			return api.NewProblem(api.CodeOutcomeUnknown, "")
		}
		return nil
	}
	if _, err := Restore(t.Context(), f.config(), path, Options{}); err != nil || f.texts["7"] != "seven" {
		t.Errorf("%v, slot 7 holds %q", err, f.texts["7"])
	}
}

// TestRestoreAtWrongNode: a node that refuses a request for another one has not changed the slot, so its state still must not be
// replaced without over.
func TestRestoreAtWrongNode(t *testing.T) {
	t.Parallel()
	f := newFakeNode(t, func(*api.Settings) {})
	f.texts["7"] = "seven"
	path := t.TempDir()
	if _, err := Create(t.Context(), f.config(), path); err != nil {
		t.Fatal(err)
	}
	f.texts["7"], f.asked = "newer", 0
	f.fail = func(asked int, _ *http.Request) *api.Problem {
		if asked == 1 {
			return api.NewProblem(api.CodeWrongNode, "")
		}
		return nil
	}
	if _, err := Restore(t.Context(), f.config(), path, Options{}); api.CodeOf(err) != api.CodeConflict || f.asked != 2 || f.texts["7"] != "newer" {
		t.Errorf("%v after %d requests, slot 7 holds %q", err, f.asked, f.texts["7"])
	}
}

// TestRestoreRefuses: backups whose keys have other slots, and files that have changed, are rejected.
func TestRestoreRefuses(t *testing.T) {
	t.Parallel()
	from := newFakeNode(t, func(*api.Settings) {})
	from.texts["7"] = "seven"
	path := t.TempDir()
	if _, err := Create(t.Context(), from.config(), path); err != nil {
		t.Fatal(err)
	}
	run := func(want string, change func(*api.Settings)) {
		t.Helper()
		to := newFakeNode(t, change)
		if _, err := Restore(t.Context(), to.config(), path, Options{Over: true}); err == nil || !strings.Contains(err.Error(), want) || to.asked != 0 {
			t.Errorf("%v after %d requests, want %q", err, to.asked, want)
		}
	}
	run("another hash key", func(s *api.Settings) { s.HashKey = strings.Repeat("5b", 16) })
	run("2^9", func(s *api.Settings) { s.SlotBits++ })
	run("service", func(s *api.Settings) { s.Service = "sessions" })
	if _, err := Restore(t.Context(), from.config(), t.TempDir(), Options{Over: true}); err == nil || !strings.Contains(err.Error(), "has no backup") {
		t.Errorf("from an empty directory: %v", err)
	}
	if err := os.WriteFile(filepath.Join(path, "00007.state"), []byte("eleven"), 0o600); err != nil {
		t.Fatal(err)
	}
	from.reset(nil)
	if _, err := Restore(t.Context(), from.config(), path, Options{Over: true}); err == nil || !strings.Contains(err.Error(), "has changed") || from.requests() != 0 {
		t.Errorf("from an altered file: %v, after %d requests", err, from.requests())
	}
}

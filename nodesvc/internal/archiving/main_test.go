package archiving_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/node/controlclient"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/tests/solo"
	"github.com/stead-io/stead/tests/wait"
)

const archiveID = "00000000000000a1"

// rig is a real node with a store of values, in a bubble of synctest. Its bucket is a directory, and its control plane a fake.
type rig struct {
	site
	t       *testing.T
	control *control
	node    *node.Node
	store   *keystate.Store
	stop    func()
	writes  int
}

// site is what outlives a cluster.
type site struct {
	dir, keyFile string
	key          archive.Key
}

func (s site) location() api.ArchiveLocation { return api.ArchiveLocation{URL: "file://" + s.dir} }

// inRig runs a test with a cluster that has no archive yet.
func inRig(t *testing.T, test func(*testing.T, *rig)) {
	now := time.Now()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(now)) // objects get their times from the kernel
		s := site{dir: t.TempDir(), keyFile: filepath.Join(t.TempDir(), "key")}
		var err error
		s.key, err = archive.CreateKey(s.keyFile)
		check(t, err)
		test(t, openRig(t, s))
	})
}

func openRig(t *testing.T, s site) *rig {
	r := &rig{site: s, t: t, control: &control{Plane: controlclient.Complete(solo.NewStateful(api.StateManaged))}}
	var err error
	r.store, err = keystate.Open("", slog.New(slog.DiscardHandler))
	check(t, err)
	config := node.NewConfig()
	config.ID, config.Advertise, config.ControlPlane, config.Service = solo.Node, "127.0.0.1:1", r.control, r.store
	config.Archive.KeyFile = s.keyFile
	r.node, err = node.Open(config)
	check(t, err)
	r.stop = sync.OnceFunc(func() { check(t, errors.Join(r.node.Close(context.Background()), r.store.Close())) })
	t.Cleanup(r.stop)
	wait.For(t, "all slots", func() bool {
		synctest.Wait()
		return r.node.Ready() == nil && len(r.node.Slots()) == 1<<api.SlotBitsMin
	})
	return r
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// settings are those of the site's archive.
func (s site) settings() api.ArchiveSettings {
	return api.ArchiveSettings{
		ArchiveLocation: s.location(), ID: archiveID, KeyID: s.key.ID(),
		Keep: api.Duration(api.ArchiveKeepDefault), Every: api.Duration(100 * time.Millisecond),
	}
}

// enable returns when the archive has all slots.
func (r *rig) enable() {
	c := r.control
	c.with(func() { c.order = &api.ArchiveOrder{ArchiveSettings: r.settings()} })
	wait.For(r.t, "the archive to be complete", func() (is bool) {
		c.with(func() { is = !c.summary.Since.IsZero() && c.summary.Incomplete == 0 })
		return is
	})
}

func (r *rig) slot(key string) api.Slot { return r.node.View().Slot([]byte(key)) }

// write gives a key a value, and returns the id of the request. It has a time of its own.
func (r *rig) write(key, value string) (request string) {
	r.t.Helper()
	r.writes++
	request = fmt.Sprint("request-", r.writes)
	time.Sleep(10 * time.Millisecond)
	_, err := r.node.Update(keyops.WithRequestID(r.t.Context(), request), []byte(key), func() ([]byte, error) {
		return keystate.ValueRecord([]byte(key), []byte(value)), nil
	})
	check(r.t, err)
	time.Sleep(10 * time.Millisecond)
	return request
}

// want checks a key's value. "" stands for none.
func (r *rig) want(key, want string) {
	r.t.Helper()
	got, err := r.store.Value(r.slot(key), []byte(key))
	if string(got) != want || err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.t.Fatalf("%s has %q and %v, want %q", key, got, err, want)
	}
}

// post sends a member's request, and returns the values in JSON of its response, or its problem.
func post[T any](r *rig, name string, body any) (values []T, err error) {
	r.t.Helper()
	text, err := json.Marshal(body)
	check(r.t, err)
	request, got := httptest.NewRequest(http.MethodPost, api.NodeKeysPath+name, bytes.NewReader(text)), httptest.NewRecorder()
	request.Header.Set(api.HeaderActor, "ann")
	r.node.API.Handler().ServeHTTP(got, request)
	decoder := json.NewDecoder(got.Body)
	if got.Code != http.StatusOK {
		problem := new(api.Problem)
		check(r.t, decoder.Decode(problem))
		return nil, problem
	}
	for decoder.More() {
		var value T
		check(r.t, decoder.Decode(&value))
		values = append(values, value)
	}
	return values, nil
}

// follow is post for a response of events. It returns their result.
func follow[T any](r *rig, name string, body any) (result T, err error) {
	r.t.Helper()
	events, err := post[keychange.Event](r, name, body)
	if err != nil {
		return result, err
	}
	last := events[len(events)-1]
	if last.Problem != nil {
		return result, last.Problem
	}
	return result, json.Unmarshal(last.Result, &result)
}

// control makes its only node the archiver.
type control struct {
	controlclient.Plane

	mu      sync.Mutex
	order   *api.ArchiveOrder // nil: there is no archive
	term    uint64
	summary api.ArchiveSummary
	report  api.ArchiveReport
	erased  []api.ErasedKey
}

func (c *control) with(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
}

func (c *control) lastReport() (report api.ArchiveReport) {
	c.with(func() { report = c.report })
	return report
}

func (c *control) Beat(ctx context.Context, id api.NodeID, beat api.Beat) (api.BeatResponse, error) {
	response, err := c.Plane.Beat(ctx, id, beat)
	c.with(func() {
		if beat.Archive != nil {
			c.report = *beat.Archive
		}
		if c.order != nil {
			response.Archive = new(*c.order)
			response.Archive.Archiver = &api.ArchiverOrder{Uploads: c.report.Uploads}
		}
	})
	return response, err
}

func (c *control) BeginArchiveTerm(context.Context, api.NodeID, string) (term api.ArchiveTerm, _ error) {
	c.with(func() {
		c.term++
		term = api.ArchiveTerm{Term: c.term, Catalog: c.order.Catalog}
	})
	return term, nil
}

func (c *control) CommitArchive(_ context.Context, _ api.NodeID, commit api.ArchiveCommit) error {
	c.with(func() { c.order.Catalog, c.summary = commit.Catalog, commit.Summary })
	return nil
}

func (*control) ArchiveSnapshot(context.Context, api.NodeID) ([]byte, error) {
	return []byte("{}"), nil
}

func (c *control) ErasedKeys(context.Context, *api.Slot) (list api.ErasedKeys, _ error) {
	c.with(func() { list.Keys = slices.Clone(c.erased) })
	return list, nil
}

// noteErased gives the control plane the record of an erasure that covers all that a key has had.
func (r *rig) noteErased(key string) {
	record := api.ErasedKey{
		Hash: api.HashErased(r.node.View().Settings, []byte(key)), Slot: r.slot(key), Time: time.Now(),
		Position: api.LogPosition{Epoch: 1, Seq: 1000},
	}
	r.control.with(func() { r.control.erased = append(r.control.erased, record) })
}

package shipper

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"log/slog"
	"maps"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/bucket"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

const (
	testID    = "00000000000000a1"
	testBits  = 1
	testRound = time.Minute
)

// TestMain has package archive create its shared compressors, whose channels must belong to no bubble.
func TestMain(m *testing.M) {
	a := archive.Open(new(bucket.Memory), archive.NewKey(), testID)
	_ = a.Upload(context.Background(), new(archive.Bundle))
	_, _ = a.Catalog(context.Background(), string(a.LastUpload()))
	os.Exit(m.Run())
}

// values is a service whose records are KEY=VALUE. Only slot 0 is written.
type values struct {
	mu  sync.Mutex
	all map[string][]byte

	isStaging atomic.Bool // keys have no size until the next View
}

func (v *values) Apply(_ api.Slot, record []byte) (any, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	key, value, _ := bytes.Cut(record, []byte("="))
	v.all[string(key)] = value
	return nil, nil
}

func (v *values) Snapshot(api.Slot, io.Writer) error { return nil }
func (v *values) Restore(api.Slot, io.Reader) error  { return nil }
func (v *values) Drop(api.Slot) error                { return nil }

func (v *values) Size(_ api.Slot, key []byte) int64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.isStaging.Load() {
		return 0
	}
	return int64(len(v.all[string(key)]))
}

func (v *values) Keys(slot api.Slot) iter.Seq2[[]byte, error] {
	v.mu.Lock()
	defer v.mu.Unlock()
	all := maps.Clone(v.all)
	return func(yield func([]byte, error) bool) {
		for key := range all {
			if slot > 0 || !yield([]byte(key), nil) {
				return
			}
		}
	}
}

func (v *values) View(_ api.Slot, key []byte) (replication.View, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.isStaging.Store(false)
	if value, exists := v.all[string(key)]; exists {
		return io.NopCloser(bytes.NewReader(value)).(replication.View), nil
	}
	return nil, fs.ErrNotExist
}

// site is a bucket, an archiver, and the control plane's part.
type site struct {
	bucket.Memory
	key      archive.Key
	requests atomic.Int64 // of nodes
	uploads  atomic.Uint64
	uploaded atomic.Int64 // bytes
	isAway   atomic.Bool  // for nodes
	isLosing atomic.Bool  // uploads succeed, but are not stored
	isBehind atomic.Bool  // the archiver writes catalogs, but comes to no new bundle
	catalog  atomic.Pointer[api.ArchiveCatalog]
	merged   atomic.Int64 // bytes that the archiver has read and written
}

// local is the bucket as the archiver sees it.
type local struct{ *site }

func (l local) Put(ctx context.Context, name string, data []byte) error {
	l.merged.Add(int64(len(data)))
	return l.Memory.Put(ctx, name, data)
}

func (l local) Get(ctx context.Context, name string) ([]byte, error) {
	data, err := l.Memory.Get(ctx, name)
	l.merged.Add(int64(len(data)))
	return data, err
}

func (l local) GetRange(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	data, err := l.Memory.GetRange(ctx, name, offset, length)
	l.merged.Add(int64(len(data)))
	return data, err
}

func (l local) List(ctx context.Context, prefix string) ([]bucket.Object, error) {
	if l.isBehind.Load() && strings.HasSuffix(prefix, "in/") {
		return nil, nil
	}
	return l.Memory.List(ctx, prefix)
}

// remote is the bucket as nodes see it.
type remote struct{ *site }

func (r remote) Put(ctx context.Context, name string, data []byte) error {
	if r.requests.Add(1); r.isAway.Load() {
		return errors.New("the bucket is away")
	}
	defer r.uploads.Add(1)
	r.uploaded.Add(int64(len(data)))
	if r.isLosing.Load() {
		return nil
	}
	return r.Memory.Put(ctx, name, data)
}

func (r remote) Get(ctx context.Context, name string) ([]byte, error) {
	r.requests.Add(1)
	return r.Memory.Get(ctx, name)
}

func (s *site) BeginTerm(context.Context, string) (api.ArchiveTerm, error) {
	return api.ArchiveTerm{Term: 1}, nil
}
func (s *site) Snapshot(context.Context) ([]byte, error) { return nil, nil }

func (s *site) Commit(_ context.Context, commit api.ArchiveCommit) error {
	s.catalog.Store(&commit.Catalog)
	return nil
}

func (s *site) order() api.ArchiveOrder {
	return api.ArchiveOrder{
		ID: testID, Keep: api.Duration(api.ArchiveKeepDefault), Every: api.Duration(time.Second),
		Catalog: *s.catalog.Load(), Archiver: &api.ArchiverOrder{Uploads: s.uploads.Load()},
	}
}

// withSite runs a test in simulated time.
func withSite(t *testing.T, test func(*testing.T, *site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{key: archive.NewKey()}
		s.catalog.Store(new(api.ArchiveCatalog))
		go archive.RunArchiver(t.Context(), archive.ArchiverConfig{
			Archive: archive.Open(local{s}, s.key, testID), Control: s, Order: s.order, Report: func(_, _ error) {},
			Cluster: func() archive.Cluster { return archive.Cluster{Settings: api.Settings{SlotBits: testBits}} },
			Logger:  slog.New(slog.DiscardHandler),
		})
		test(t, s)
	})
}

func (s *site) read(t *testing.T) *archive.Reader {
	t.Helper()
	r, err := archive.Open(&s.Memory, s.key, testID).Read(t.Context(), archive.ReadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// expect checks the lines of slot 0, and returns the last state of a key after it has checked that, too.
func (s *site) expect(t *testing.T, lines int, reason, key, value string) *archive.Stream {
	t.Helper()
	r := s.read(t)
	if line, _ := r.Catalog().Line(0); len(r.Catalog().Lines[0]) != lines || line.Reason != reason {
		t.Fatalf("want %d lines, the last because %s: %+v", lines, reason, r.Catalog().Lines[0])
	}
	at, lacks, err := r.Latest(0)
	if lacks != nil || err != nil {
		t.Fatal(lacks, err)
	}
	stream, err := r.Open(t.Context(), 0, []byte(key), archive.State, at)
	var got []byte
	if err == nil && stream.HasImage {
		image := stream.Image(t.Context())
		defer image.Close()
		got, err = io.ReadAll(image)
	}
	if err != nil {
		t.Fatal(err)
	}
	for record, err := range stream.Records(t.Context()) {
		if _, got, _ = bytes.Cut(record.Data, []byte("=")); err != nil {
			t.Fatal(err)
		}
	}
	if string(got) != value {
		t.Errorf("key %s has %.20q (%d bytes), want %.20q", key, got, len(got), value)
	}
	return stream
}

// testNode is the only replica of all slots.
type testNode struct {
	*Shipper
	t       *testing.T
	engine  *replication.Engine
	service *values
	stop    func()
}

// start starts a node without state, in an epoch. It gets its first order after half a second.
func (s *site) start(t *testing.T, epoch api.Epoch, hold int64) *testNode {
	self, log, service := api.Replica{Node: "n1", Store: "s1"}, slotlog.NewMemory(), &values{all: make(map[string][]byte)}
	engine, err := replication.Open(replication.Config{
		Self: self, Bits: testBits, Service: service, Log: log, Volatile: true, LogBytes: 1,
		Archive: &replication.ArchiveConfig{
			HoldBytes: hold, Origin: func(context.Context, api.Slot, []byte) (replication.Origin, error) { return replication.Origin{}, nil },
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	feed := api.SlotFeed{Cursor: api.SlotCursor{Index: 1}, Settings: api.Settings{Replicas: 1}}
	for slot := range api.Slot(1 << testBits) {
		feed.Slots = append(feed.Slots, api.SlotConfig{Slot: slot, Epoch: epoch, Primary: self.Node, ISR: []api.Replica{self}})
	}
	engine.ApplyConfigs(feed)
	config := Config{Log: engine.Archiving(), Slots: 1 << testBits, State: service, Alarms: new(values), Logger: slog.New(slog.DiscardHandler)}
	n := &testNode{Shipper: New(config), t: t, engine: engine, service: service}
	ctx, cancel := context.WithCancel(t.Context())
	var beating sync.WaitGroup
	beating.Go(func() {
		opened := archive.Open(remote{s}, s.key, testID)
		for time.Sleep(time.Second / 2); ctx.Err() == nil; time.Sleep(api.NodeBeatInterval) {
			n.Take(&Order{ArchiveOrder: s.order(), Archive: opened})
		}
	})
	n.stop = sync.OnceFunc(func() {
		cancel()
		beating.Wait()
		n.Close()
		if err := errors.Join(engine.Close(), log.Close()); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(n.stop)
	return n
}

func (n *testNode) put(key, value string) {
	n.t.Helper()
	if _, err := n.engine.Update(n.t.Context(), 0, []byte(key), func() ([]byte, error) { return []byte(key + "=" + value), nil }); err != nil {
		n.t.Fatal(err)
	}
}

func (n *testNode) report() (report api.ArchiveReport) {
	n.Report(&report)
	return report
}

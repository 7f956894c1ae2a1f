package replay_test

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/bucket"
	"github.com/stead-io/stead/nodesvc/internal/archiving/replay"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/tests/wait"
)

var (
	keyCount    = flag.Int("keys", 300, "small keys to replay")
	recordCount = flag.Int("records", 500, "records to replay onto the large key")
)

const pageSize = 4096

var line = archive.LineID{Epoch: 1, Number: 1}

// database is pages, of which one has changed.
type database struct {
	data    []byte
	changed []uint32
}

func (d database) PageSize() int     { return pageSize }
func (d database) PageCount() uint32 { return uint32(len(d.data) / pageSize) }
func (d database) Numbers() []uint32 { return d.changed }
func (d database) ReadPage(number uint32, dst []byte) error {
	copy(dst, d.data[(number-1)*pageSize:])
	return nil
}

// primary has one slot, and a bundle with its log.
type primary struct {
	*testing.T
	store  *keystate.Store
	random *rand.ChaCha8
	log    archive.Segment
}

func newPrimary(t *testing.T) *primary {
	store, err := keystate.Open("", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	return &primary{T: t, store: store, random: rand.NewChaCha8([32]byte{})}
}

// write creates a database, and changes it count times.
func (p *primary) write(key string, pages, count int) {
	d := database{data: make([]byte, pages*pageSize)}
	_, _ = p.random.Read(d.data)
	for range 1 + count {
		for record, err := range p.store.Records(keystate.Name{Key: []byte(key)}, d) {
			if err == nil {
				_, err = p.store.Apply(0, record)
			}
			if err != nil {
				p.Fatal(err)
			}
			at := archive.Position{Epoch: 1, Seq: uint64(len(p.log.Records) + 1), Digest: p.random.Uint64()}
			p.log.Records = append(p.log.Records, archive.Record{Position: at, Time: time.Now(), Key: []byte(key), Data: record})
		}
		page := p.random.Uint64() % uint64(pages)
		_, _ = p.random.Read(d.data[page*pageSize+p.random.Uint64()%3000:][:200])
		d.changed = []uint32{uint32(page + 1)}
	}
}

// control commits all, and ends the archiver then.
type control struct{ stop func() }

func (control) BeginTerm(context.Context, string) (api.ArchiveTerm, error) {
	return api.ArchiveTerm{Term: 1}, nil
}
func (control) Snapshot(context.Context) ([]byte, error)          { return nil, nil }
func (c control) Commit(context.Context, api.ArchiveCommit) error { c.stop(); return nil }

// archived returns a reader of all that was written.
func (p *primary) archived() *archive.Reader {
	settings := api.ArchiveSettings{ID: "00000000000000aa", Every: api.Duration(time.Millisecond), Keep: api.Duration(time.Hour)}
	a := archive.Open(new(bucket.Memory), archive.NewKey(), settings.ID)
	ctx, stop := context.WithCancel(p.Context())
	defer stop()
	_ = archive.RunArchiver(ctx, archive.ArchiverConfig{
		Archive: a, Control: control{stop}, Report: func(error, error) {}, Logger: slog.New(slog.DiscardHandler),
		Order: func() api.ArchiveOrder {
			return api.ArchiveOrder{ArchiveSettings: settings, Archiver: &api.ArchiverOrder{}}
		},
		Cluster: func() archive.Cluster { return archive.Cluster{} },
	})
	err := a.Upload(p.Context(), &archive.Bundle{
		Begins: []archive.Begin{{Line: line, Time: time.Now()}}, Completes: []archive.Complete{{Line: line}}, Segments: []archive.Segment{p.log},
	})
	r, readErr := a.Read(p.Context(), archive.ReadOptions{})
	if err = errors.Join(err, readErr); err != nil {
		p.Fatal(err)
	}
	return r
}

func (p *primary) fold(pool *replay.Pool, r *archive.Reader, key string, to io.Writer) error {
	stream, err := r.Open(p.Context(), 0, []byte(key), archive.State, archive.Point{Line: line, Seq: uint64(len(p.log.Records))})
	if err == nil {
		_, err = pool.Fold(p.Context(), stream, to)
	}
	return err
}

func (p *primary) expect(pool *replay.Pool, r *archive.Reader, key string) {
	var got, want bytes.Buffer
	view, err := p.store.ViewKey(0, []byte(key))
	if err == nil {
		_, err = view.WriteTo(&want)
		err = errors.Join(err, view.Close(), p.fold(pool, r, key, &got))
	}
	if err != nil || !bytes.Equal(got.Bytes(), want.Bytes()) {
		p.Errorf("key %s has %d bytes that are not its live image of %d: %v", key, got.Len(), want.Len(), err)
	}
}

func newPool(t *testing.T, dir string) *replay.Pool {
	open := func(dir string) (replay.Service, error) { return keystate.OpenScratch(dir) }
	pool := replay.NewPool(replay.Config{Dir: dir, Open: open, Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(pool.Close)
	return pool
}

func TestFoldsGiveTheLiveImagesAndLeaveNoFiles(t *testing.T) {
	p, dir := newPrimary(t), t.TempDir()
	p.write("large", 2500, *recordCount)
	for i := range *keyCount {
		p.write(fmt.Sprint(i), 2, 2)
	}
	r, pool, began := p.archived(), newPool(t, dir), time.Now()
	p.expect(pool, r, "large")
	t.Logf("the large key took %v", time.Since(began))
	began = time.Now()
	for i := range *keyCount {
		p.expect(pool, r, fmt.Sprint(i))
	}
	t.Logf("the small keys took %v", time.Since(began))
	var folding sync.WaitGroup
	for i := range 60 {
		folding.Go(func() { p.expect(pool, r, fmt.Sprint(i%3)) }) // an instance gets a key again
	}
	folding.Wait()
	wait.For(t, "the idle instances are gone", func() bool {
		left, err := os.ReadDir(dir)
		return err == nil && len(left) == 0
	})
}

func TestFailedInstanceIsNotUsedAgain(t *testing.T) {
	p := newPrimary(t)
	p.write("bad", 2, 1)
	p.write("good", 2, 1)
	p.log.Records[0].Effect = archive.Passes
	r, pool := p.archived(), newPool(t, "")
	if err := p.fold(pool, r, "bad", io.Discard); !errors.Is(err, replay.ErrUnfit) {
		t.Errorf("a key without its first record gives %v", err)
	}
	p.expect(pool, r, "good")
}

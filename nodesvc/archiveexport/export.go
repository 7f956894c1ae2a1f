// Package archiveexport writes the keys of an archive as plain files, for stead archive export.
//
//	result, err := archiveexport.Run(ctx, archiveexport.Config{
//		Bucket: objects, ArchiveKey: key, Dir: "export", Output: output,
//		Progress: func(p archiveexport.Progress) { fmt.Println(p.Keys, "keys") },
//	})
//
// It needs the bucket and the key, and no cluster.
//
// The invariants:
//
//   - A file is whole or absent.
//   - A key or slot that fails does not stop the others, and the result names it. So does all that may lack changes.
package archiveexport

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/bucket"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/exposure"
	"github.com/stead-io/stead/nodesvc/internal/archiving/replay"
)

// workers is how many keys are exported at once.
const workers = 16

// Output gives finished files their names.
type Output interface {
	// NewWork returns a new directory for files that are not complete yet. The caller removes it.
	NewWork() (string, error)
	// Put moves a file or directory from there to its name. It reports whether an equal one was there.
	Put(part, name string, key []byte, isDatabase bool) (isEqual bool, err error)
}

// Config configures Run.
type Config struct {
	Bucket     bucket.Bucket
	ArchiveKey archive.Key
	ID         string // of the archive; empty: the bucket's current one

	Key    []byte    // nil: all keys
	At     time.Time // zero: the last upload
	Dir    string    // created if need be
	Output Output    // writes to Dir
	// Present is the life that Key has in a running cluster. It is empty if that is not known.
	Present api.Life
	// Progress is called after each key and slot. Calls do not overlap.
	Progress func(Progress)
}

// Progress says how far an export is.
type Progress struct {
	Slots, SlotCount int
	Keys             int
	Bytes            int64
}

// Result is what an export has done.
type Result struct {
	Archive string    `json:"archive"` // its ID
	At      time.Time `json:"at,omitzero"`
	Changed time.Time `json:"last_change,omitzero"`    // that the archive has
	Until   time.Time `json:"complete_until,omitzero"` // every slot has its changes up to then; zero: that is not known
	Keys    int       `json:"keys"`                    // that were exported
	Equal   int       `json:"equal"`                   // of these: their files were there already
	Bytes   int64     `json:"bytes"`
	// Failed is what was not exported, and Lacking why the exported files may lack changes.
	Failed  []Failure `json:"failed"`
	Lacking []string  `json:"lacking"`
	Foreign []string  `json:"foreign"` // objects that are not part of the archive
	// OtherLives are the exported keys whose names other keys have by now: see api.EncodeKey.
	OtherLives []string `json:"other_lives,omitempty"`
	// Gap is the latest gap, if the last state was asked for. A slot that was forced has lost its keys there.
	Gap *api.ArchiveGap `json:"gap,omitempty"`
}

// Failure is a key that was not exported, or a slot whose keys were not all found.
type Failure struct {
	Slot  api.Slot `json:"slot"`
	Key   string   `json:"key,omitempty"` // see api.EncodeKey
	Error string   `json:"error"`
}

// IsComplete reports whether the files have all that was asked for.
func (r Result) IsComplete() bool { return len(r.Failed)+len(r.Lacking) == 0 }

var errNoState = errors.New("the key had neither state nor alarms then, or the archive has never had it")

// export is one call of Run.
type export struct {
	Config
	sources *sources
	view    *ring.View
	pool    *replay.Pool
	// hasFiles says that the nodes have --files.
	hasFiles bool

	mu       sync.Mutex
	result   Result
	progress Progress
}

// Run exports keys. The error says why it could not begin, or was interrupted.
func Run(ctx context.Context, config Config) (Result, error) {
	temp, err := os.MkdirTemp("", "stead-archive-export-")
	if err != nil {
		return Result{}, err
	}
	defer os.RemoveAll(temp)
	e := &export{Config: config}
	if e.sources, err = openSources(ctx, config, temp); err != nil {
		return Result{}, err
	}
	catalog := e.sources.current().Catalog()
	cluster := catalog.Cluster
	if e.view, err = ring.NewView(cluster.Settings, ring.NewTable(cluster.ID, ring.Bits(cluster.Settings.SlotBits), cluster.Settings.Replicas)); err != nil {
		return Result{}, fmt.Errorf("cannot use the settings in the archive: %w", err)
	}
	open, err := scratchOf(cluster.Kind, e.view)
	if err == nil {
		err = exposure.Check(config.Dir)
	}
	if err == nil {
		err = durable.MakeDirectories(config.Dir, 0o700)
	}
	if err != nil {
		return Result{}, err
	}
	e.hasFiles = cluster.Kind == api.KindSQLiteFiles || cluster.Kind == api.KindSQLiteFilesMemory
	e.pool = replay.NewPool(replay.Config{Dir: temp, Open: open, Logger: slog.New(slog.DiscardHandler)})
	defer e.pool.Close()
	e.result = Result{Archive: catalog.Settings.ID, At: config.At, Changed: catalog.Changed(), Until: catalog.Uploaded.Until, Failed: []Failure{}}
	if e.Key != nil {
		if problem := e.view.Settings.Groups.Check(e.Key); problem != nil {
			return Result{}, problem
		}
		e.progress.SlotCount = 1
		e.exportKey(ctx, e.view.Slot(e.Key), e.Key)
	} else {
		e.exportAll(ctx)
	}
	e.result.Lacking, e.result.Foreign = e.sources.notes()
	if gaps := catalog.Summary(time.Time{}).Gaps; config.At.IsZero() && len(gaps) > 0 {
		e.result.Gap = &gaps[0]
	}
	slices.SortFunc(e.result.Failed, func(a, b Failure) int { return cmp.Or(cmp.Compare(a.Slot, b.Slot), cmp.Compare(a.Key, b.Key)) })
	slices.Sort(e.result.OtherLives)
	return e.result, context.Cause(ctx)
}

func (e *export) exportAll(ctx context.Context) {
	e.progress.SlotCount = e.view.Table.Bits.Slots()
	var working sync.WaitGroup
	turns := make(chan struct{}, workers)
	for slot := 0; slot < e.view.Table.Bits.Slots() && ctx.Err() == nil; slot++ {
		keys, err := e.sources.keys(ctx, api.Slot(slot))
		if err != nil {
			e.fail(ctx, api.Slot(slot), nil, err)
		}
		for i := 0; i < len(keys) && ctx.Err() == nil; i++ {
			turns <- struct{}{}
			working.Go(func() {
				defer func() { <-turns }()
				e.exportKey(ctx, api.Slot(slot), keys[i])
			})
		}
		e.advance(func() { e.progress.Slots = slot })
	}
	working.Wait()
	e.advance(func() { e.progress.Slots = e.progress.SlotCount })
}

func (e *export) exportKey(ctx context.Context, slot api.Slot, key []byte) {
	var done written
	var isOfOtherLife bool
	err := e.sources.use(ctx, slot, key, func(r *archive.Reader, at archive.Point) (err error) {
		done, err = e.writeKey(ctx, r, slot, key, at)
		isOfOtherLife = err == nil && e.isOfOtherLife(ctx, r, slot, key, at, done.life)
		return err
	})
	isAsked := bytes.Equal(key, e.Key)
	switch {
	case errors.Is(err, archive.ErrErased) && !isAsked:
	case err != nil:
		e.fail(ctx, slot, key, err)
	case done.files == 0 && isAsked:
		e.fail(ctx, slot, key, errNoState)
	case done.files > 0:
		e.advance(func() {
			if e.result.Keys, e.result.Bytes = e.result.Keys+1, e.result.Bytes+done.bytes; done.equal == done.files {
				e.result.Equal++
			}
			if isOfOtherLife {
				e.result.OtherLives = append(e.result.OtherLives, api.EncodeKey(key))
			}
		})
	}
}

func (e *export) fail(ctx context.Context, slot api.Slot, key []byte, err error) {
	if ctx.Err() == nil { // otherwise Run says that it was interrupted
		e.advance(func() { e.result.Failed = append(e.result.Failed, Failure{slot, api.EncodeKey(key), err.Error()}) })
	}
}

// advance calls change with the result locked, and reports the progress.
func (e *export) advance(change func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	change()
	if e.progress.Keys, e.progress.Bytes = e.result.Keys, e.result.Bytes; e.Progress != nil {
		e.Progress(e.progress)
	}
}

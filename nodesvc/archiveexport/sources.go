package archiveexport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/annexkey"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/bucket"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
)

// parentsMax is how many parents an export follows.
const parentsMax = 16

// sources are the archive and its parents, which are read when they are needed. Its methods are safe for concurrent use.
type sources struct {
	Config
	temp string

	mu      sync.Mutex
	all     []*source // the newest first
	ended   error     // why the parent of the last one cannot be used
	lacking map[string]bool
}

// source is one archive.
type source struct {
	archive *archive.Archive
	reader  *archive.Reader
	missing map[string]bool // the objects because of which it was read again
	isUsed  bool            // it has the moment for a slot
}

func openSources(ctx context.Context, config Config, temp string) (*sources, error) {
	s := &sources{Config: config, temp: temp, lacking: make(map[string]bool)}
	located, err := archive.Locate(ctx, config.Bucket, config.ArchiveKey, config.ID)
	if err != nil {
		return nil, err
	}
	first := &source{archive: located, missing: make(map[string]bool)}
	s.all = []*source{first}
	return s, s.read(ctx, first)
}

// read gives a source a new reader. The old one may still be in use, so each has a directory of its own.
func (s *sources) read(ctx context.Context, of *source) error {
	dir, err := os.MkdirTemp(s.temp, "unmerged-")
	if err != nil {
		return err
	}
	options := archive.ReadOptions{Scratch: bucket.Dir(dir)}
	if s.Key != nil {
		options.Wants = func(_ api.Slot, key []byte) bool { return bytes.Equal(key, s.Key) }
	}
	reader, err := of.archive.Read(ctx, options)
	if err != nil {
		return fmt.Errorf("cannot read archive %s: %w", of.archive.ID(), err)
	}
	of.reader = reader
	return nil
}

func (s *sources) current() *archive.Reader {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all[0].reader
}

// keys returns the keys that a slot may have had at the moment. After an error, it returns those that it has found.
func (s *sources) keys(ctx context.Context, slot api.Slot) (keys [][]byte, err error) {
	err = s.use(ctx, slot, nil, func(r *archive.Reader, _ archive.Point) error {
		keys = nil
		for key, err := range r.Keys(ctx, slot) {
			if err != nil {
				return err
			}
			if !releasecall.IsPieceKey(key) && !annexkey.Is(key) || !r.Catalog().Cluster.Kind.RunsPrograms() {
				keys = append(keys, key)
			}
		}
		return nil
	})
	return keys, err
}

// use calls do with the archive that has the moment of a key, and its point. If the archiver has deleted a file meanwhile, it calls do again.
func (s *sources) use(ctx context.Context, slot api.Slot, key []byte, do func(*archive.Reader, archive.Point) error) error {
	for age := 0; ; {
		s.mu.Lock()
		from := s.all[age]
		reader := from.reader
		s.mu.Unlock()
		at, err := s.pointIn(ctx, from, reader, slot, key)
		if err == nil {
			err = do(reader, at)
		}
		switch {
		case errors.Is(err, archive.ErrEarlier) && reader.Catalog().Settings.Parent != "":
			if parentErr := s.addParent(ctx, age); parentErr != nil {
				return fmt.Errorf("%w, and its parent cannot be used: %w", err, parentErr)
			}
			age++
		case !errors.Is(err, archive.ErrMissing) || !s.renew(ctx, from, reader, err):
			return err
		}
	}
}

func (s *sources) pointIn(ctx context.Context, from *source, r *archive.Reader, slot api.Slot, key []byte) (at archive.Point, err error) {
	var lacks error
	if s.At.IsZero() {
		at, lacks, err = r.Latest(slot)
	} else if at, err = r.At(ctx, slot, key, s.At); errors.Is(err, archive.ErrGap) {
		if before, beforeErr := r.BeforeGap(ctx, slot, s.At); beforeErr == nil {
			at, lacks, err = before, fmt.Errorf("%w; the files have the last state before that", err), nil
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if from.isUsed = from.isUsed || !errors.Is(err, archive.ErrEarlier); lacks != nil {
		s.lacking[lacks.Error()] = true
	}
	return at, err
}

// renew reports whether there is a later reader than the one that has missed an object. It reads again once for each such object.
func (s *sources) renew(ctx context.Context, from *source, old *archive.Reader, cause error) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if missing, ok := errors.AsType[*archive.ObjectError](cause); ok && from.reader == old && !from.missing[missing.Error()] {
		from.missing[missing.Error()] = true
		_ = s.read(ctx, from) // if it fails, the cause is reported
	}
	return from.reader != old
}

// addParent reads the parent of a source, unless that was done before.
func (s *sources) addParent(ctx context.Context, age int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if age+1 < len(s.all) {
		return nil
	}
	if s.ended != nil {
		return s.ended
	}
	child := s.all[age].reader.Catalog()
	id := child.Settings.Parent
	parent := &source{archive: archive.Open(s.Bucket, s.ArchiveKey, id), missing: make(map[string]bool)}
	if s.ended = s.read(ctx, parent); s.ended != nil {
		return s.ended
	}
	ours, theirs := child.Cluster, parent.reader.Catalog().Cluster
	if age >= parentsMax || ours.Kind != theirs.Kind || ours.Settings.SlotBits != theirs.Settings.SlotBits || ours.Settings.HashKey != theirs.Settings.HashKey {
		s.ended = fmt.Errorf("it is of another kind of cluster, or too far back; add /%s to the URL of --from", id)
		return s.ended
	}
	s.all = append(s.all, parent)
	return nil
}

// notes returns why the export may lack changes, and the foreign objects. No other call is in progress.
func (s *sources) notes() (lacking, foreign []string) {
	lacking, foreign = []string{}, []string{}
	for _, from := range s.all {
		if !from.isUsed {
			continue
		}
		catalog := from.reader.Catalog()
		if lost := from.reader.Lost(); lost != nil {
			lacking = append(lacking, fmt.Sprintf("any key may lack its last changes: %v", lost))
		}
		if lagging := catalog.Lagging(s.At); lagging != nil {
			lacking = append(lacking, lagging.Error())
		}
		if last := catalog.Changed(); s.At.After(last) {
			lacking = append(lacking, fmt.Sprintf("archive %s has its last change at %s, and cannot show that none followed until %s",
				from.archive.ID(), last.UTC().Format(time.RFC3339Nano), s.At.Format(time.RFC3339Nano)))
		}
		for _, name := range slices.Sorted(maps.Keys(catalog.Faults)) {
			if fault := catalog.Faults[name]; fault.IsOwn {
				lacking = append(lacking, fault.Text)
			} else {
				foreign = append(foreign, fault.Text)
			}
		}
	}
	return append(lacking, slices.Sorted(maps.Keys(s.lacking))...), foreign
}

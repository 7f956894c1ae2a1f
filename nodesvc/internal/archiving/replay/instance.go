package replay

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

const (
	// An instance keeps the keys that it has replayed: a new one costs less than deleting them. It is replaced after so many keys, or
	// after streams of so many bytes.
	keysMax  = 2000
	bytesMax = 4 << 20
	// spaceMin is how many bytes a stream of more than bytesMax leaves free on the disk, besides twice its own size.
	spaceMin = 64 << 20
)

// instance is a scratch instance of the service and one of the alarms, each opened when it is first needed.
type instance struct {
	config *Config
	opened time.Time
	expiry *time.Timer // while it is idle
	dir    string      // empty: there is none

	service Service
	alarms  *alarms.Store
	seq     ownership.Seq    // of the last record that the service has applied
	keys    map[slotKey]bool // that the service may have
	streams int
	bytes   int64 // of these
}

type slotKey struct {
	slot api.Slot
	key  string
}

func (i *instance) isFull() bool { return i.streams >= keysMax || i.bytes >= bytesMax }

// prepare makes room for a stream.
func (i *instance) prepare(s *archive.Stream) (err error) {
	size := s.ImageBytes + s.RecordBytes
	if i.streams, i.bytes = i.streams+1, i.bytes+size; i.config.Dir == "" {
		return nil
	}
	if i.dir == "" {
		if err = os.MkdirAll(i.config.Dir, 0o700); err == nil {
			i.dir, err = os.MkdirTemp(i.config.Dir, "replay-")
		}
		if err != nil {
			return fmt.Errorf("cannot create a scratch directory: %w", err)
		}
	}
	if size > bytesMax {
		if free, _, err := durable.DiskSpace(i.dir); err == nil && int64(free) < spaceMin+2*size {
			return api.NewProblem(api.CodeStorageFull, "the disk of %s has no room to replay %d bytes of a key", i.config.Dir, size)
		}
	}
	return nil
}

// subdir returns an empty directory, or "" if the instance is in memory.
func (i *instance) subdir(name string) (string, error) {
	if i.dir == "" {
		return "", nil
	}
	dir := filepath.Join(i.dir, name)
	return dir, os.Mkdir(dir, 0o700)
}

func (i *instance) openService() error {
	dir, err := i.subdir("service")
	if err != nil {
		return err
	}
	service, err := i.config.Open(dir)
	if err == nil {
		i.service = service
	}
	return err
}

// load gives the key the state that results from a stream.
func (i *instance) load(ctx context.Context, s *archive.Stream) error {
	if i.service == nil {
		if err := i.openService(); err != nil {
			return err
		}
	}
	if key := (slotKey{s.Slot, string(s.Key)}); s.HasImage || i.keys[key] {
		if err := i.install(ctx, s); err != nil {
			return err
		}
	}
	i.keys[slotKey{s.Slot, string(s.Key)}] = true
	for record, err := range s.Records(ctx) {
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		// Apply depends only on the state and the record, so the live service has returned the same error.
		if err := i.apply(s.Slot, record.Data); errors.Is(err, replication.ErrBroken) {
			return fmt.Errorf("%w: record %d: %v", ErrUnfit, record.Seq, err) // not %w: the live service is not broken
		}
	}
	return nil
}

func (i *instance) install(ctx context.Context, s *archive.Stream) error {
	var image io.Reader
	stored := &watchedReader{}
	if s.HasImage {
		stored.ReadCloser, image = s.Image(ctx), stored
		defer stored.Close()
	}
	for record, err := range i.service.Install(s.Slot, s.Key, image) {
		if err == nil {
			err = i.apply(s.Slot, record)
		}
		if cause := errors.Join(stored.err, ctx.Err()); cause != nil {
			return cause
		} else if err != nil {
			return fmt.Errorf("%w: the image: %v", ErrUnfit, err)
		}
	}
	return stored.err
}

// watchedReader keeps the error of the bucket, which a service may not pass on.
type watchedReader struct {
	io.ReadCloser
	err error
}

// Read implements io.Reader.
func (r *watchedReader) Read(data []byte) (int, error) {
	count, err := r.ReadCloser.Read(data)
	if err != nil && err != io.EOF {
		r.err = err
	}
	return count, err
}

// apply applies a record as a node does.
func (i *instance) apply(slot api.Slot, record []byte) (err error) {
	if service, isDurable := i.service.(replication.Durable); isDurable {
		i.seq++
		_, err = service.ApplyAt(slot, i.seq, record)
	} else {
		_, err = i.service.Apply(slot, record)
	}
	return err
}

func (i *instance) replayAlarms(ctx context.Context, s *archive.Stream, to io.Writer) (exists bool, err error) {
	if i.alarms == nil {
		config := slotstore.Config{Memory: i.dir == "", Dir: filepath.Join(i.dir, "alarms"), Scratch: true, Logger: i.config.Logger}
		if i.alarms, err = alarms.Open(alarms.StoreConfig{Config: config, Slots: 1}); err != nil {
			return false, err
		}
	}
	var image io.Reader
	if s.HasImage {
		stored := s.Image(ctx)
		defer stored.Close()
		image = stored
	}
	records := func(yield func(alarms.Logged, error) bool) {
		for record, err := range s.Records(ctx) {
			if !yield(alarms.Logged{Seq: ownership.Seq(record.Seq), Record: record.Data}, errors.Join(err, ctx.Err())) {
				return
			}
		}
	}
	if exists, err = i.alarms.Replay(s.Key, image, records, to); errors.Is(err, replication.ErrBroken) {
		err = fmt.Errorf("%w: the alarms: %v", ErrUnfit, err)
	}
	return exists, err
}

// close closes the instance, and deletes its directory.
func (i *instance) close() {
	if closer, ok := i.service.(io.Closer); ok {
		_ = closer.Close() // nothing of it is needed
	}
	if i.alarms != nil {
		_ = i.alarms.Close()
	}
	if i.dir == "" {
		return
	}
	if err := os.RemoveAll(i.dir); err != nil {
		i.config.Logger.Warn("cannot delete a scratch directory", "path", i.dir, "error", err)
	}
}

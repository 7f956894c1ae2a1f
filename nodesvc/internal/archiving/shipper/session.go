package shipper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/bucket"
)

const (
	// requestTimeout limits an upload, besides the time for its bytes, and the reading of a catalog.
	requestTimeout = 2 * time.Minute
	// nextOrderWait is how long a missing catalog is no problem: the archiver may have replaced it since the last beat.
	nextOrderWait = 4 * api.NodeBeatInterval
)

// task is something that a session does, and that can fail.
type task uint8

const (
	uploadingRecords task = iota
	readingCatalog
	uploadingImages
	takingImages
	listingKeys
	taskCount
)

// session is the work for one archive.
type session struct {
	Config
	shipper *Shipper
	archive *archive.Archive
	ctx     context.Context
	stop    context.CancelFunc
	ended   chan struct{}

	order    atomic.Pointer[api.ArchiveOrder]
	ordered  chan struct{}                   // has a token after an order has named another catalog
	catalog  atomic.Pointer[archive.Catalog] // the newest committed one that was read; nil: none yet
	oldest   atomic.Pointer[time.Time]       // of the changes that wait for their upload; nil: none does
	caughtUp atomic.Pointer[time.Time]       // before which all changes are uploaded; nil: that is not known yet
	demanded chan struct{}                   // has a token after a flush was added
	images   *imageUploader

	mu       sync.Mutex
	flushes  []*flush
	renewals map[api.Slot]string // with their reasons
	problems [taskCount]error
}

// flush waits until records are uploaded.
type flush struct {
	upTo map[api.Slot]uint64 // nil: all that the node has to upload
	done chan error          // has room for the outcome
}

func newSession(shipper *Shipper, order Order) *session {
	s := &session{
		Config: shipper.config, shipper: shipper, archive: order.Archive, ended: make(chan struct{}),
		ordered: make(chan struct{}, 1), demanded: make(chan struct{}, 1), renewals: make(map[api.Slot]string),
	}
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.images = newImageUploader(s)
	s.order.Store(&order.ArchiveOrder)
	return s
}

func (s *session) take(order api.ArchiveOrder) {
	if s.order.Swap(&order).Catalog != order.Catalog {
		signal(s.ordered)
	}
}

func signal(tokens chan<- struct{}) {
	select {
	case tokens <- struct{}{}:
	default:
	}
}

func (s *session) every() time.Duration {
	return cmp.Or(time.Duration(s.order.Load().Every), api.ArchiveEveryDefault)
}

func (s *session) round() time.Duration {
	return api.ArchiveSettings{Every: api.Duration(s.every())}.Round()
}

// run works until the session is stopped. It begins when the former session, which may be nil, has ended.
func (s *session) run(former *session) {
	defer close(s.ended)
	if former != nil {
		<-former.ended
	}
	defer s.Log.Forget()
	var running sync.WaitGroup
	running.Go(s.fetchCatalogs)
	running.Go(s.images.run)
	newRecordUploader(s).run()
	running.Wait()
}

// pause returns false if the session has ended. wake may be nil.
func (s *session) pause(duration time.Duration, wake <-chan struct{}) bool {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-s.ctx.Done():
	case <-timer.C:
	case <-wake:
	}
	return s.ctx.Err() == nil
}

// fetchCatalogs reads each catalog that an order names.
func (s *session) fetchCatalogs() {
	for s.ctx.Err() == nil {
		err := s.fetchCatalog()
		if errors.Is(err, archive.ErrMissing) && s.pause(nextOrderWait, s.ordered) {
			err = s.fetchCatalog()
		}
		if s.note(readingCatalog, err); err != nil {
			s.pause(s.every(), s.ordered)
			continue
		}
		select {
		case <-s.ctx.Done():
		case <-s.ordered:
		}
	}
}

func (s *session) fetchCatalog() (err error) {
	named, known, next := s.order.Load().Catalog, s.catalog.Load(), new(archive.Catalog)
	if known != nil && known.Number >= named.Number {
		return nil
	}
	if named.Number > 0 {
		ctx, cancel := context.WithTimeout(s.ctx, requestTimeout)
		defer cancel()
		if next, err = s.archive.Catalog(ctx, named.Name); err != nil {
			return fmt.Errorf("cannot read the catalog: %w", err)
		}
	}
	if s.catalog.Store(next); known == nil {
		signal(s.demanded)
	}
	return nil
}

func (s *session) upload(what task, b *archive.Bundle) error {
	ctx, cancel := context.WithTimeout(s.ctx, requestTimeout+bucket.TimeFor(b.Size()))
	defer cancel()
	b.Uploaded = s.order.Load().Uploaded
	err := s.archive.Upload(ctx, b)
	if err == nil {
		s.shipper.uploads.Add(1)
	} else {
		err = fmt.Errorf("cannot upload: %w", err)
	}
	s.note(what, err)
	return err
}

// note records the outcome of a task. It logs only the first failure, and the end of the last.
func (s *session) note(what task, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := cmp.Or(s.problems[:]...)
	s.problems[what] = err
	switch {
	case s.ctx.Err() != nil:
	case before == nil && err != nil:
		s.Logger.Warn("the archive falls behind; the node keeps its changes and tries again", "error", err)
	case before != nil && cmp.Or(s.problems[:]...) == nil:
		s.Logger.Info("the archive gets the node's changes again")
	}
}

func (s *session) problem() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return cmp.Or(s.problems[:]...)
}

func (s *session) problemOf(what task) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.problems[what]
}

// await has records uploaded at once, and returns the outcome of that attempt.
func (s *session) await(ctx context.Context, upTo map[api.Slot]uint64) (err error) {
	f := &flush{upTo: upTo, done: make(chan error, 1)}
	s.mu.Lock()
	s.flushes = append(s.flushes, f)
	s.mu.Unlock()
	signal(s.demanded)
	select {
	case err = <-f.done:
	case <-s.ctx.Done():
		return errNoSession()
	case <-ctx.Done():
		err = cmp.Or(s.problem(), fmt.Errorf("the bucket has not responded in time: %w", ctx.Err()))
	}
	if err == nil || api.CodeOf(err) != "" {
		return err
	}
	return api.NewProblem(api.CodeServiceUnhealthy, "the archive lacks the last changes: %v", err).WithNext("stead archive status")
}

// Package replay turns what the archive has of a key, an image and records, into the image that results. It applies them to a scratch
// instance of the service, or of the store of alarms.
//
// The invariants:
//
//   - An instance that has failed is never used again.
//   - An instance and its directory are gone a second after their last use, so that no tenant's data outlasts an erasure there.
package replay

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

const (
	// instancesMax is how many instances are in use at once. Further calls wait.
	instancesMax = 16
	// lifeMax is after how long an instance is closed, once it is idle.
	lifeMax = time.Second
)

// ErrUnsupported says that a stream has records of a service that has no scratch instances.
var ErrUnsupported = errors.New("the service cannot replay the records of single keys")

// ErrUnfit says that an instance has refused an image or a record, which the bucket has delivered intact.
var ErrUnfit = errors.New("the service refuses what the archive has")

// Service is the part of a nodesvc.Scratch that replays. If it is an io.Closer, it is closed.
type Service interface {
	Apply(slot api.Slot, record []byte) (any, error)
	Install(slot api.Slot, key []byte, image io.Reader) iter.Seq2[[]byte, error]
	ViewKey(slot api.Slot, key []byte) (replication.View, error)
}

// Config configures a Pool.
type Config struct {
	// Dir gets a directory for each instance, and is created if need be. If it is empty, instances keep all in memory.
	Dir string
	// Open returns a new instance in a directory, see nodesvc.Replayer. If it is nil, only alarms are replayed.
	Open   func(dir string) (Service, error)
	Logger *slog.Logger // required
}

// Pool has the scratch instances. Its methods are safe for concurrent use.
type Pool struct {
	config  Config
	turns   chan struct{} // has an element for each instance that is in use
	closing sync.WaitGroup

	mu       sync.Mutex
	idle     []*instance
	isClosed bool
}

// NewPool returns a Pool without instances. The caller closes it.
func NewPool(config Config) *Pool {
	return &Pool{config: config, turns: make(chan struct{}, instancesMax)}
}

// Fold is an archive.Folder. After an error, it may have written a part of the image.
func (p *Pool) Fold(ctx context.Context, s *archive.Stream, to io.Writer) (exists bool, err error) {
	switch {
	case s.IsEmpty():
		return false, nil
	case s.RecordCount == 0:
		image := s.Image(ctx)
		defer image.Close()
		_, err = io.Copy(to, image)
		return err == nil, err
	case s.Part == archive.Alarms:
		err = p.with(ctx, s, func(i *instance) (err error) {
			exists, err = i.replayAlarms(ctx, s, to)
			return err
		})
		return exists && err == nil, err
	}
	err = p.Load(ctx, s, func(service Service) error {
		view, err := service.ViewKey(s.Slot, s.Key)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
		exists = true
		_, err = view.WriteTo(to)
		return errors.Join(err, view.Close())
	})
	return exists && err == nil, err
}

// Load calls use with an instance in which the key has the state that results from a stream of part archive.State. The instance may
// have other keys too.
func (p *Pool) Load(ctx context.Context, s *archive.Stream, use func(Service) error) error {
	if p.config.Open == nil || len(s.Key) == 0 {
		return ErrUnsupported
	}
	return p.with(ctx, s, func(i *instance) error {
		if err := i.load(ctx, s); err != nil {
			return fmt.Errorf("cannot replay the key: %w", err)
		}
		return use(i.service)
	})
}

// with calls use with an instance that nothing else uses meanwhile.
func (p *Pool) with(ctx context.Context, s *archive.Stream, use func(*instance) error) error {
	select {
	case p.turns <- struct{}{}:
		defer func() { <-p.turns }()
	case <-ctx.Done():
		return ctx.Err()
	}
	i := p.take()
	err := i.prepare(s)
	if err == nil {
		err = use(i)
	}
	if err != nil || i.isFull() || !p.keep(i) {
		i.close()
	}
	return err
}

func (p *Pool) take() *instance {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) == 0 {
		return &instance{config: &p.config, opened: time.Now(), keys: make(map[slotKey]bool)}
	}
	i := p.idle[len(p.idle)-1]
	p.idle = p.idle[:len(p.idle)-1]
	i.expiry.Stop()
	return i
}

// keep makes an instance idle, unless its time is over.
func (p *Pool) keep(i *instance) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	left := lifeMax - time.Since(i.opened)
	if p.isClosed || left <= 0 {
		return false
	}
	p.idle, i.expiry = append(p.idle, i), time.AfterFunc(left, func() { p.expire(i) })
	return true
}

// expire closes an instance, if it is still idle.
func (p *Pool) expire(i *instance) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if at := slices.Index(p.idle, i); at >= 0 {
		p.idle = slices.Delete(p.idle, at, at+1)
		p.closing.Go(i.close)
	}
}

// Close closes the idle instances. One that is in use is closed by the call that uses it.
func (p *Pool) Close() {
	p.mu.Lock()
	idle := p.idle
	p.idle, p.isClosed = nil, true
	p.mu.Unlock()
	for _, i := range idle {
		i.expiry.Stop()
		i.close()
	}
	p.closing.Wait()
}

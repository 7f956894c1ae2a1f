package archive

import (
	"context"
	"errors"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive/bucket"
)

// excerptsSizeMax is how many bytes a bundleSource remembers.
const excerptsSizeMax = 64 << 20

// bundleSource gets bundles for one reading. If that wants only some keys, it gets excerpts: bundles without the data of other keys. It
// remembers these, so a reading that the archiver overtakes goes on with the newer catalog, and gets no bundle twice.
type bundleSource struct {
	archive *Archive
	wants   func(api.Slot, []byte) bool // nil: all keys

	mu       sync.Mutex
	excerpts map[string][]byte // encoded, by the name of the bundle
	size     int               // of these
}

func (a *Archive) bundles(wants func(api.Slot, []byte) bool) *bundleSource {
	return &bundleSource{archive: a, wants: wants, excerpts: make(map[string][]byte)}
}

func (s *bundleSource) get(ctx context.Context, object bucket.Object) (*Bundle, error) {
	if s.wants == nil {
		return s.archive.getBundle(ctx, object.Name)
	}
	raw := s.remembered(object.Name)
	if raw == nil {
		excerpt, err := s.fetchExcerpt(ctx, object)
		if err != nil {
			return nil, err
		}
		raw = excerpt.encode() // a copy, which frees the memory of the whole bundle
		s.remember(object.Name, raw)
	}
	return s.archive.bundleOf(object.Name, raw)
}

// fetchExcerpt reads the whole bundle, unless a sound outline shows that it has no wanted key.
func (s *bundleSource) fetchExcerpt(ctx context.Context, object bucket.Object) (*Bundle, error) {
	outline, err := s.archive.getOutline(ctx, object)
	switch {
	case err == nil:
		if _, hasWanted := outline.withDataOf(s.wants); !hasWanted {
			return outline, nil
		}
	case !errors.Is(err, errNoOutline) && !errors.Is(err, ErrDamaged):
		return nil, err
	}
	whole, err := s.archive.getBundle(ctx, object.Name)
	if err != nil {
		return nil, err
	}
	excerpt, _ := whole.withDataOf(s.wants)
	return excerpt, nil
}

func (s *bundleSource) remembered(name string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.excerpts[name]
}

func (s *bundleSource) remember(name string, raw []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.size+cap(raw) <= excerptsSizeMax {
		s.excerpts[name] = raw
		s.size += cap(raw)
	}
}

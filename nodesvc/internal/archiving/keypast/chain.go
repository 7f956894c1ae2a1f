// Package keypast reads the past of a key from an archive and its parents: its history, and the point to which a restore returns. It
// changes nothing, and does not know what images and records mean.
//
// The invariant: a time selects a point only if the archive shows that the key had no other change up to that time.
package keypast

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
)

// chainMax is how many archives a Chain has at most.
const chainMax = 16

// Chain is a cluster's archive and its parents, which are read when they are needed. Its methods are safe for concurrent use.
type Chain struct {
	key     archive.Key // knows the ids of restores
	read    ReadFunc
	current source

	mu      sync.Mutex
	sources []source // the newest first
}

// ReadFunc returns a reader of the archive with an ID.
type ReadFunc func(ctx context.Context, id string) (*archive.Reader, error)

// source is one archive of a Chain.
type source struct {
	*archive.Reader
	id       string
	isParent bool
}

// errUnrelated says that a chain ends before a parent that is gone, or whose keys are in other slots.
var errUnrelated = errors.New("the earlier archive cannot be used")

// Read reads the archive with an ID.
func Read(ctx context.Context, key archive.Key, id string, read ReadFunc) (*Chain, error) {
	reader, err := read(ctx, id)
	if errors.Is(err, archive.ErrNoCatalog) {
		return nil, refusal("the archive has only just been enabled").WithNext("wait until it is complete: stead archive status")
	} else if err != nil {
		return nil, ProblemOf(err)
	}
	current := source{Reader: reader, id: id}
	return &Chain{key: key.ForRestores(reader.Catalog().Cluster.Settings), read: read, current: current, sources: []source{current}}, nil
}

// source returns the archive that is i steps older than the current one. exists is false after the oldest.
func (c *Chain) source(ctx context.Context, i int) (_ source, exists bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i < len(c.sources) {
		return c.sources[i], true, nil
	}
	child := c.sources[len(c.sources)-1].Catalog()
	id := child.Settings.Parent
	if id == "" || i >= chainMax {
		return source{}, false, nil
	}
	reader, err := c.read(ctx, id)
	if errors.Is(err, archive.ErrNoCatalog) || errors.Is(err, archive.ErrWrongKey) {
		return source{}, false, fmt.Errorf("%w: %w", errUnrelated, err)
	} else if err != nil {
		return source{}, false, err
	}
	if ours, theirs := child.Cluster.Settings, reader.Catalog().Cluster.Settings; ours.SlotBits != theirs.SlotBits || ours.HashKey != theirs.HashKey {
		return source{}, false, fmt.Errorf("%w: the cluster of %s had other slots, or another hash key", errUnrelated, id)
	}
	c.sources = append(c.sources, source{Reader: reader, id: id, isParent: true})
	return c.sources[i], true, nil
}

// Key is a key in a Chain.
type Key struct {
	chain  *Chain
	slot   api.Slot
	key    []byte
	erased *api.ErasedKey // nil: the cluster knows of no erasure
}

// WithErasure returns the key with the cluster's record of its last erasure, which may be nil.
func (k Key) WithErasure(erased *api.ErasedKey) Key {
	k.erased = erased
	return k
}

// checkErased refuses a point before the key's erasure.
func (k Key) checkErased(s source, point archive.Point) error {
	if k.erased != nil && s.Precedes(k.slot, point, k.erased.Position) {
		return fmt.Errorf("%w at %s", archive.ErrErased, formatTime(k.erased.Time))
	}
	return nil
}

// Key returns a key, which the chain's readers must want.
func (c *Chain) Key(slot api.Slot, key []byte) Key { return Key{chain: c, slot: slot, key: key} }

// sources yields the archives, the newest first. It ends with one in which the key was erased: the parents may still have its data.
func (k Key) sources(ctx context.Context) iter.Seq2[source, error] {
	return func(yield func(source, error) bool) {
		for i := 0; ; i++ {
			s, exists, err := k.chain.source(ctx, i)
			if err == nil && !exists || !yield(s, err) || err != nil || !s.Catalog().ErasedAt(k.slot, k.key).IsZero() {
				return
			}
		}
	}
}

// checkKnown refuses a key that no archive has had, and one whose slot is archived as a whole.
func (k Key) checkKnown(ctx context.Context) error {
	line, _ := k.chain.current.Catalog().Line(k.slot)
	if line.Whole {
		return Whole()
	}
	for s, err := range k.sources(ctx) {
		if errors.Is(err, errUnrelated) {
			break
		} else if err != nil {
			return err
		}
		if knows, err := s.Knows(ctx, k.slot, k.key); knows || err != nil {
			return err
		}
		if at := s.Catalog().ErasedAt(k.slot, k.key); !at.IsZero() {
			return api.NewProblem(api.CodeKeyUnknown, "the key was erased at %s, with its history", formatTime(at))
		}
	}
	return errUnknown
}

var errUnknown = errors.New("the archive has nothing of the key")

// unknown returns the problem for errUnknown.
func unknown(behind string) error {
	if behind != "" {
		return refusal("%v, but %s", errUnknown, behind).WithNext("stead archive status")
	}
	return api.NewProblem(api.CodeKeyUnknown, "%v", errUnknown).WithNext("check how it is spelled; to list the keys: stead keys")
}

// Whole returns the problem for a service whose keys have no history of their own.
func Whole() *api.Problem {
	return api.NewProblem(api.CodeUnsupported, "the archive has the slots only as a whole, because the service cannot replay single keys").
		WithNext("a service in Go implements nodesvc.Replayer; stead archive rebuild restores all keys")
}

// Head returns the point that the archive has reached in the key's slot. If that does not include the slot's present state, head is
// empty, and behind says why. flushed and flushErr are the results of an upload from before the chain was read.
func (k Key) Head(flushed archive.Position, flushErr error) (head, behind string) {
	line, exists := k.chain.current.Catalog().Line(k.slot)
	switch {
	case flushErr != nil:
		return "", fmt.Sprintf("the latest changes are missing, because the node cannot upload them: %v", flushErr)
	case !exists || !line.IsComplete || line.IsBroken || line.IsDamaged:
		return "", fmt.Sprintf("the latest changes may be missing, because slot %d is not uploaded completely yet", k.slot)
	case !line.Has(flushed):
		return "", fmt.Sprintf("the latest changes are missing, because the archive lacks some of slot %d after %s", k.slot, formatTime(line.Ended))
	}
	return k.chain.current.fullName(archive.Point{Line: line.ID, Seq: flushed.Seq}), ""
}

// Open returns a part of the key at a point that a Choice has named.
func (k Key) Open(ctx context.Context, name string, part archive.Part) (*archive.Stream, error) {
	s, point, err := k.locate(ctx, name)
	if err != nil {
		return nil, err
	}
	return s.Open(ctx, k.slot, k.key, part, point)
}

// CheckErased returns an error if Open would refuse a point.
func (k Key) CheckErased(ctx context.Context, name string) error {
	_, _, err := k.locate(ctx, name)
	return err
}

// locate returns a point with its archive, unless the key cannot return to it.
func (k Key) locate(ctx context.Context, name string) (source, archive.Point, error) {
	id, point, isValid := k.chain.parse(name)
	for s, err := range k.sources(ctx) {
		switch {
		case err != nil:
			return s, point, err
		case !isValid || s.id != id:
		case s.IsWhole(k.slot, point):
			return s, point, Whole()
		default:
			return s, point, k.checkErased(s, point)
		}
	}
	return source{}, point, refusal("the archive has no point %q", api.Truncate(name))
}

// name returns the id of a change for users. In a parent, it begins with that archive's ID.
func (s source) name(p archive.Point) string {
	if s.isParent {
		return s.fullName(p)
	}
	return p.String()
}

func (s source) fullName(p archive.Point) string { return s.id + ":" + p.String() }

// parse reads what name or fullName has returned.
func (c *Chain) parse(name string) (id string, p archive.Point, ok bool) {
	id, rest, hasID := strings.Cut(name, ":")
	if !hasID {
		id, rest = c.current.id, name
	}
	p, ok = archive.ParsePoint(rest)
	return id, p, ok && archive.IsID(id)
}

// ProblemOf returns the problem for an error of reading the archive.
func ProblemOf(err error) *api.Problem {
	if problem, isProblem := errors.AsType[*api.Problem](err); isProblem {
		return problem
	}
	refusals := []error{
		archive.ErrEarlier, archive.ErrExpired, archive.ErrErased, archive.ErrGap, archive.ErrIncomplete, archive.ErrAmbiguous,
		archive.ErrNoChange, errUnrelated,
	}
	if slices.ContainsFunc(refusals, func(known error) bool { return errors.Is(err, known) }) {
		return refusal("%v", err).WithNext("see what the archive has: stead archive history KEY")
	}
	return api.NewProblem(api.CodeStorageFailed, "cannot read the archive: %v", err).WithNext("stead archive status")
}

func refusal(format string, args ...any) *api.Problem {
	return api.NewProblem(api.CodeNotRestorable, format, args...)
}

func formatTime(at time.Time) string { return at.UTC().Format("2006-01-02T15:04:05.000000Z") }

package archive

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/stead-io/stead/internal/archive/bucket"
)

const (
	// batchSizeMax is how many bytes of bundles are taken at once, give or take one group of requests.
	batchSizeMax = 128 << 20
	// groupSizeMax is how many bytes such a group reads from the bucket.
	groupSizeMax = 8 << 20
	// clockSlack is how far a node's clock may be ahead of both the bucket's and the reader's.
	clockSlack = time.Minute
)

// batch is bundles that were read together.
type batch struct {
	Bundle
	names    []string                // of the bundles
	unusable map[string]*ObjectError // by name
}

// inbox has the names of bundles: true if a listing has it, false if only another bundle has named it.
type inbox map[string]bool

func inboxOf(objects []bucket.Object) inbox {
	listed := make(inbox, len(objects))
	for _, object := range objects {
		listed[object.Name] = true
	}
	return listed
}

func (in inbox) has(name string) bool {
	_, has := in[name]
	return has
}

// unmerged returns the objects of a listing of bundles that a catalog neither includes nor has refused.
func (c *Catalog) unmerged(objects []bucket.Object) []bucket.Object {
	merged := make(map[string]bool, len(c.Merged))
	for _, name := range c.Merged {
		merged[name] = true
	}
	return slices.DeleteFunc(slices.Clone(objects), func(o bucket.Object) bool {
		_, isRefused := c.Faults[o.Name]
		return merged[o.Name] || isRefused
	})
}

// readmitBundles removes a catalog's faults about bundles that an earlier archiver could not read, and this one can: a node may upload with
// a new key before the archiver has learned of the rotation.
func (a *Archive) readmitBundles(ctx context.Context, c *Catalog) error {
	for name, f := range c.Faults {
		if _, isBundle := uploaderOf(name); !isBundle || f.IsOwn {
			continue
		}
		if _, err := a.getBundle(ctx, name); err == nil {
			delete(c.Faults, name)
		} else if !isObjectError(err) {
			return err
		}
	}
	return nil
}

// waiting reads what a catalog has put aside.
func (a *Archive) waiting(ctx context.Context, c *Catalog) (*Bundle, error) {
	if c.Waiting == "" {
		return new(Bundle), nil
	}
	return a.getBundle(ctx, c.Waiting)
}

// usableWaiting is waiting for a caller that replaces the object. Replicas upload again what an unusable one had.
func (a *Archive) usableWaiting(ctx context.Context, c *Catalog) (*Bundle, error) {
	waiting, err := a.waiting(ctx, c)
	if isObjectError(err) {
		return new(Bundle), nil
	}
	return waiting, err
}

// readBatch reads the first of some bundles, and returns the others. It also reads those that they name as their previous ones, and that
// neither the listing nor the catalog has: a listing can miss an object that is stored meanwhile, and a bucket can lose one.
func (s *bundleSource) readBatch(ctx context.Context, c *Catalog, listed inbox, objects []bucket.Object) (b batch, rest []bucket.Object, err error) {
	b.unusable = make(map[string]*ObjectError)
	for size := 0; len(objects) > 0 && (size < batchSizeMax || !listed[objects[0].Name]); {
		var unlisted []bucket.Object
		count, stored := 0, int64(0)
		for count < len(objects) && count < 8*requestsMax && stored < groupSizeMax {
			count, stored = count+1, stored+objects[count].Size
		}
		bundles, failures := make([]*Bundle, count), make([]error, count)
		var reading errgroup.Group
		reading.SetLimit(requestsMax)
		for i := range count {
			reading.Go(func() error { bundles[i], failures[i] = s.get(ctx, objects[i]); return nil })
		}
		_ = reading.Wait()
		for i, object := range objects[:count] {
			if unusable, is := errors.AsType[*ObjectError](failures[i]); is {
				b.unusable[object.Name] = unusable
				continue
			} else if failures[i] != nil {
				return batch{}, nil, failures[i]
			}
			bundles[i].limitTimes(object.Modified)
			b.add(bundles[i])
			if previous := bundles[i].Previous; !listed.has(previous) && !c.mayHaveMerged(previous) {
				listed[previous], unlisted = false, append(unlisted, bucket.Object{Name: previous, Modified: time.Now()})
			}
			b.names, size = append(b.names, object.Name), size+bundles[i].Size()
		}
		objects = append(unlisted, objects[count:]...)
	}
	return b, objects, nil
}

// limitTimes replaces times in the future by that of the upload. One such time would hide every later gap.
func (b *Bundle) limitTimes(uploaded time.Time) {
	limit := func(at *time.Time) {
		if at.After(uploaded.Add(clockSlack)) && time.Until(*at) > clockSlack {
			*at = uploaded
		}
	}
	for i := range b.Begins {
		limit(&b.Begins[i].Time)
	}
	for _, segment := range b.Segments {
		for i := range segment.Records {
			limit(&segment.Records[i].Time)
		}
	}
}

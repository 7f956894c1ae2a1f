package archive

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/sync/errgroup"
)

// rotate does a step of a rotation: it gives one run the new key, or at last all other objects.
func (a *archiver) rotate(ctx context.Context) (did bool, err error) {
	order, c := a.Order(), a.current()
	if !order.Archiver.Rotates || c.Rotated == order.KeyID {
		return false, nil
	}
	for _, r := range c.Runs {
		if a.rotated[r.Manifest] || c.hasFault(r.Manifest) {
			continue
		}
		isOld, err := a.Archive.hasOtherKey(ctx, r.Manifest)
		if err == nil {
			did, err = a.rewrite(ctx, r, isOld, func(one []table) (bool, error) { return a.Archive.hasOtherKey(ctx, one[0].files[0].Name) })
		}
		if did || err != nil {
			return did, err
		}
		a.rotated[r.Manifest] = true
	}
	sweep := func(ctx context.Context) error { return a.sweep(ctx, 0) }
	for _, step := range []func(context.Context) error{a.round, a.renewRest, a.round, sweep, a.checkRotated} {
		if err := step(ctx); err != nil {
			return false, err
		}
	}
	return true, a.update(ctx, func(next *Catalog) { next.Rotated = order.KeyID })
}

// renewRest writes the snapshot again, and what waits.
func (a *archiver) renewRest(ctx context.Context) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	next := a.catalog.clone()
	waiting, err := a.Archive.usableWaiting(ctx, next)
	if err != nil {
		return err
	}
	next.Snapshot = ""
	if err := errors.Join(a.takeSnapshot(ctx, next), a.putWaiting(ctx, next, waiting)); err != nil {
		return err
	}
	return a.commit(ctx, next, nil)
}

// checkRotated returns an error if an object has another key. It leaves out those with a fault, which operators see.
func (a *archiver) checkRotated(ctx context.Context) error {
	objects, err := a.Archive.list(ctx, "")
	if err != nil {
		return err
	}
	c := a.current()
	checking, ctx := errgroup.WithContext(ctx)
	checking.SetLimit(requestsMax)
	for _, object := range objects {
		if !IsOwnName(object.Name) || c.hasFault(strings.TrimSuffix(object.Name, copySuffix)) {
			continue
		}
		checking.Go(func() error {
			isOld, err := a.Archive.hasOtherKey(ctx, object.Name)
			if isOld {
				return fmt.Errorf("the rotation cannot end, because %s still has the old key", a.Archive.path(object.Name))
			} else if isObjectError(err) { // a round has deleted it, or no key reads it
				return nil
			}
			return err
		})
	}
	return checking.Wait()
}

// hasOtherKey reports whether an object was written with another key than the archive's.
func (a *Archive) hasOtherKey(ctx context.Context, name string) (bool, error) {
	header, err := a.bucket.GetRange(ctx, a.path(name), 0, int64(headerSize))
	if err != nil {
		return false, a.readError(name, err)
	}
	if _, err = sealerOf(a.key.all()[0], a.path(name), header); errors.Is(err, ErrWrongKey) {
		return true, nil
	}
	return false, err
}

package archive

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/stead-io/stead/internal/archive/bucket"
)

// Lacks says what the bucket lacks of the archive, whose newest catalog must have at least some number. It is empty if the bucket lists
// every object of that catalog with its size, outside of cold storage. An error says that this could not be found out.
func (a *Archive) Lacks(ctx context.Context, committed uint64) (lacks string, err error) {
	for range readAttempts { // the archiver may delete what a catalog has just named
		if lacks, err = a.lacks(ctx, committed); isObjectError(err) || errors.Is(err, ErrNoCatalog) {
			lacks, err = err.Error(), nil
		}
		if lacks == "" {
			break
		}
	}
	return lacks, err
}

func (a *Archive) lacks(ctx context.Context, committed uint64) (string, error) {
	objects, err := a.list(ctx, "")
	if i := slices.IndexFunc(objects, func(o bucket.Object) bool { return o.IsCold && IsOwnName(o.Name) }); i >= 0 {
		return fmt.Sprintf("a lifecycle rule has moved objects to cold storage, such as %s", a.path(objects[i].Name)), nil
	} else if err != nil {
		return "", err
	}
	c, err := a.Newest(ctx)
	if err != nil {
		return "", err
	} else if c.Number < committed {
		return fmt.Sprintf("the bucket lacks catalog %d of %s", committed, a.id), nil
	}
	tables, err := a.soundTables(ctx, c, c.Runs)
	if err == nil && c.Snapshot != "" {
		_, err = a.Snapshot(ctx, c)
	}
	if err == nil {
		objects, err = a.list(ctx, dirData)
	}
	missing := make(map[string]int64)
	for _, t := range tables {
		for _, f := range t.files {
			missing[f.Name] = f.Size
		}
	}
	for _, object := range objects {
		if missing[object.Name] == object.Size {
			delete(missing, object.Name)
		}
	}
	if err != nil || len(missing) == 0 {
		return "", err
	}
	return fmt.Sprintf("objects that are missing or cut off: %d, such as %s", len(missing), a.path(slices.Min(slices.Collect(maps.Keys(missing))))), nil
}

// LastUploads returns the names of the newest catalog, and of the newest bundle of each process. If a later call has another name, a
// cluster has written to the archive in between.
func (a *Archive) LastUploads(ctx context.Context) (names []string, err error) {
	bundles, err := a.list(ctx, dirIn)
	if err != nil {
		return nil, err
	}
	last := make(map[string]string)
	for _, object := range bundles {
		if process, isBundle := uploaderOf(object.Name); isBundle {
			last[process] = a.path(object.Name)
		}
	}
	catalogs, err := a.listCatalogs(ctx)
	if len(catalogs) > 0 {
		last[""] = a.path(catalogs[len(catalogs)-1].String())
	}
	return slices.Sorted(maps.Values(last)), err
}

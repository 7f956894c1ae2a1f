package archive

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive/bucket"
)

// switchSlack is how long nodes may still upload changes to an archive after the next one has begun.
const switchSlack = 10 * time.Second

var idForm = regexp.MustCompile(`^[0-9a-f]{16}$`)

// IsID reports whether a text has the form of an archive's ID.
func IsID(text string) bool { return idForm.MatchString(text) }

// SplitURL splits the ID from the URL of one archive. For the URL of all, id is empty.
func SplitURL(url string) (all, id string) {
	url = strings.TrimRight(url, "/")
	if at := strings.LastIndexByte(url, '/'); at > 0 && url[at-1] != '/' && IsID(url[at+1:]) {
		return url[:at], url[at+1:]
	}
	return url, ""
}

// Found is an archive in a bucket.
type Found struct {
	ID      string
	Catalog *Catalog // the newest; nil: Err says why it cannot be read
	Err     error
}

// List returns the archives of a bucket, the oldest first.
func List(ctx context.Context, b bucket.Bucket, key Key) (all []Found, err error) {
	dirs, err := b.Dirs(ctx)
	if err != nil {
		return nil, err
	}
	for _, id := range slices.DeleteFunc(dirs, func(dir string) bool { return !IsID(dir) }) {
		c, err := Open(b, key, id).Newest(ctx)
		if _, isUnusable := errors.AsType[*ObjectError](err); err != nil && !isUnusable && !errors.Is(err, ErrNoCatalog) {
			return nil, err
		}
		if errors.Is(err, ErrNoCatalog) { // with versioning, some servers still list a directory whose objects are deleted
			if objects, err := b.List(ctx, id+"/"); err == nil && len(objects) == 0 {
				continue
			}
		}
		all = append(all, Found{ID: id, Catalog: c, Err: err})
	}
	slices.SortStableFunc(all, func(a, b Found) int { return a.created().Compare(b.created()) })
	return all, nil
}

func (f Found) created() time.Time {
	if f.Catalog == nil {
		return time.Time{}
	}
	return f.Catalog.Created
}

// String describes the archive.
func (f Found) String() string {
	if f.Catalog == nil {
		return fmt.Sprintf("%s (%v)", f.ID, f.Err)
	}
	text := fmt.Sprintf("%s (from %s", f.ID, formatTime(f.Catalog.Created))
	if settings := f.Catalog.Cluster.Settings; settings.Added {
		text += ", service " + settings.Service
	}
	if changed := f.Catalog.Changed(); !changed.IsZero() {
		text += ", merged up to " + formatTime(changed)
	}
	if !f.isComplete() {
		text += ", incomplete"
	}
	return text + ")"
}

func (f Found) isComplete() bool {
	return f.Catalog != nil && !f.Catalog.Summary(time.Time{}).Since.IsZero()
}

// Locate returns the archive with an ID. Without one, it returns the archive that continues all others of the bucket, or an error that
// lists them: two clusters may have been rebuilt from one archive, or the last one may be incomplete.
func Locate(ctx context.Context, b bucket.Bucket, key Key, id string) (*Archive, error) {
	if id != "" {
		return Open(b, key, id), nil
	}
	all, err := List(ctx, b, key)
	if err != nil {
		return nil, err
	}
	for i := range all {
		if err := all[i].addUnmerged(ctx, Open(b, key, all[i].ID), all); err != nil {
			return nil, err
		}
	}
	current := slices.DeleteFunc(slices.Clone(all), func(f Found) bool { return f.isSuperseded(all) })
	switch {
	case len(current) == 0:
		return nil, ErrNoCatalog
	case len(current) == 1:
		return Open(b, key, current[0].ID), current[0].Err
	case !slices.ContainsFunc(all, func(f Found) bool { return !errors.Is(f.Err, ErrWrongKey) }):
		return nil, all[0].Err
	}
	return nil, api.NewProblem(api.CodeInvalid, "there are several archives; add the ID of one to the URL: %v", current)
}

// addUnmerged adds the uploads to the catalog, if they show that the archive's cluster has gone on after a child had begun.
func (f *Found) addUnmerged(ctx context.Context, a *Archive, all []Found) error {
	if !f.isSuperseded(all) {
		return nil
	}
	r, err := a.Read(ctx, ReadOptions{Wants: func(api.Slot, []byte) bool { return false }})
	if isObjectError(err) {
		return nil
	} else if err != nil {
		return err
	}
	isLater := func(child Found) bool {
		return child.Catalog != nil && child.Catalog.Settings.Parent == f.ID && child.created().Add(switchSlack).After(r.catalog.Changed())
	}
	if !slices.ContainsFunc(all, isLater) {
		f.Catalog = r.catalog
	}
	return nil
}

// isSuperseded reports whether a complete archive descends from this one, which has had no change since.
func (f Found) isSuperseded(all []Found) bool {
	if errors.Is(f.Err, ErrWrongKey) { // its key was removed from the file after a rotation
		return slices.ContainsFunc(all, func(child Found) bool { return child.isComplete() && child.Catalog.Settings.Parent == f.ID })
	}
	return f.Catalog != nil && slices.ContainsFunc(all, func(child Found) bool {
		isLater := child.created().After(f.created()) && child.created().After(f.Catalog.Changed())
		return isLater && child.Catalog.Settings.Parent == f.ID && (child.isComplete() || child.isSuperseded(all))
	})
}

// Successors returns the archives in which the history of this one goes on, the oldest first, and those that cannot be read and may do so.
// c is its catalog. It goes by the random hash key, which only a cluster's successors share: a drop breaks the chain of parents.
func (a *Archive) Successors(ctx context.Context, c *Catalog) (later []*Successor, unread []Found, err error) {
	all, err := List(ctx, a.bucket, a.key)
	for _, f := range all {
		switch {
		case f.ID == a.id || f.ID == c.Settings.Parent:
		case f.Catalog == nil:
			unread = append(unread, f)
		case f.Catalog.Cluster.Settings.HashKey == c.Cluster.Settings.HashKey && f.created().After(c.Created) &&
			f.created().Add(switchSlack).After(c.Changed()):
			later = append(later, &Successor{Open(a.bucket, a.key, f.ID), f.Catalog})
		}
	}
	return later, unread, err
}

// Successor is an archive with its newest catalog.
type Successor struct {
	*Archive
	Newest *Catalog
}

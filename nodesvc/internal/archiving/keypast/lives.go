package keypast

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/keysettings"
)

// LifePrefix precedes the life of a key among the request ids of its rollback. Archives keep it: never change it.
const LifePrefix = "life:"

// ChangeBy returns the key's first change by a request, for the job of a rollback. It does not count the changes by own, the job's request.
// After an error, the archive cannot show whether there is such a change.
func (k Key) ChangeBy(ctx context.Context, request, own string, job api.JobRestore) (first keysettings.Change, found bool, _ error) {
	for s, err := range k.sources(ctx) {
		if errors.Is(err, errUnrelated) {
			break
		} else if err != nil {
			return first, false, err
		}
		before := 0
		for c, err := range k.changes(ctx, s) {
			switch isOfRequest := slices.Contains(c.Requests, request); {
			case err != nil:
				return first, false, err
			case slices.Contains(c.Requests, own):
				continue
			case isOfRequest && !found:
				first.Time, first.Life, found = c.Time.UTC(), lifeOf(c), true
			case !found:
				before++
			case !isOfRequest:
				first.Writes++
			}
			if c.Time.After(first.Last) {
				first.Last = c.Time
			}
		}
		if found || s.reaches(k.slot, job.Began) {
			break
		}
		first.Writes += before
	}
	if found {
		return first, true, nil
	}
	return first, false, k.checkCovered(ctx, job)
}

func lifeOf(c change) api.Life {
	for _, request := range c.Requests {
		if life, isLife := strings.CutPrefix(request, LifePrefix); isLife {
			return api.Life(life)
		}
	}
	return api.LifeUnnamed
}

// Deletions returns how often the key's state was deleted after a point that a Choice has named.
func (k Key) Deletions(ctx context.Context, name string) (count int, _ error) {
	id, point, _ := k.chain.parse(name)
	for s, err := range k.sources(ctx) {
		if err != nil {
			return count, err
		}
		for c, err := range k.changes(ctx, s) {
			if err != nil {
				return count, err
			} else if c.deletesState() && (s.id != id || point.Before(c.After)) {
				count++
			}
		}
		if s.id == id {
			break
		}
	}
	return count, nil
}

func (c change) deletesState() bool { return c.Deletes && c.Part == archive.State }

// reuses finds the last deletion after which a name got a new key, and not its former one by a restore.
type reuses struct {
	deleted time.Time // zero: the last change of the state was no deletion
	last    time.Time
}

// add takes the changes in their order.
func (r *reuses) add(c change) {
	switch {
	case c.Part != archive.State:
	case c.Deletes:
		r.deleted = c.Time
	case c.restore == "" && !r.deleted.IsZero():
		r.last, r.deleted = r.deleted, time.Time{}
	default:
		r.deleted = time.Time{}
	}
}

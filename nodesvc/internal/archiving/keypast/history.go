package keypast

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
)

// change is a change of a key in one archive.
type change struct {
	archive.Change
	source source
	// restore is the id of the restore that has made it, or empty. isFirst says that no earlier change has that id.
	restore string
	isFirst bool
}

// changes yields the changes in an archive, the oldest first. A client may repeat the id of a restore in its own requests. These are no
// restores, because they follow the change of state with which the restore has ended. It leaves out expiries of deleted files.
func (k Key) changes(ctx context.Context, s source) iter.Seq2[change, error] {
	return func(yield func(change, error) bool) {
		hasEnded := make(map[string]bool)
		for archived, err := range s.Changes(ctx, k.slot, k.key) {
			if err == nil && slices.Equal(archived.Requests, []string{keyops.ExpiryID}) {
				continue
			}
			c := change{Change: archived, source: s}
			for _, id := range c.Requests {
				if isOver, isKnown := hasEnded[id]; !isOver && k.chain.key.IsRestoreID(k.key, id) {
					c.restore, c.isFirst, hasEnded[id] = id, !isKnown, c.Part == archive.State
				}
			}
			if !yield(c, err) {
				return
			}
		}
	}
}

func (c change) describe() api.ArchivedChange {
	kind := api.ArchivedWrite
	switch {
	case c.Part == archive.Alarms:
		kind = api.ArchivedAlarms
	case c.restore != "":
		kind = api.ArchivedRestore
	case c.Deletes:
		kind = api.ArchivedDeletion
	}
	return api.ArchivedChange{ID: c.source.name(c.After), Time: c.Time.UTC(), Kind: kind, Requests: append([]string{}, c.Requests...), Bytes: c.Bytes}
}

// count adds a change to a sum.
func count(sum *api.ChangeCount, c change) {
	sum.Changes++
	for _, id := range c.Requests {
		switch {
		case slices.Contains(sum.Requests, id):
		case len(sum.Requests) < api.RestoreRequestsMax:
			sum.Requests = append(sum.Requests, id)
		default:
			sum.More = true
		}
	}
}

// History returns a page of the key's changes. behind is from Head.
func (k Key) History(ctx context.Context, query api.ArchiveHistoryQuery, behind string) (api.ArchiveHistory, error) {
	history := api.ArchiveHistory{Key: api.EncodeKey(k.key), Changes: []api.ArchivedChange{}, Behind: behind}
	pageID, pageEnd, isValid := k.chain.parse(query.After)
	if query.After != "" && !isValid {
		return history, api.NewProblem(api.CodeInvalid, "it is not from an earlier page").InField("after")
	}
	if err := k.checkKnown(ctx); errors.Is(err, errUnknown) {
		return history, unknown(behind)
	} else if err != nil {
		return history, err
	}
	limit, isNewer := cmp.Or(query.Limit, api.ArchiveHistoryDefault), query.After != ""
	var reused time.Time
	for s, err := range k.sources(ctx) {
		if err != nil {
			history.Notes = append(history.Notes, fmt.Sprintf("older changes are missing: %v", err))
			break
		}
		k.addSpan(&history, s)
		if isNewer = isNewer && s.id != pageID; isNewer || len(history.Changes) > limit {
			continue
		}
		var uses reuses
		latest, err := k.latest(ctx, s, limit+1-len(history.Changes), func(c change) bool {
			uses.add(c)
			isInTime := !c.Time.Before(query.Since) && (query.Until.IsZero() || !c.Time.After(query.Until))
			return isInTime && (!isValid || s.id != pageID || c.After.Before(pageEnd))
		})
		if err != nil && s.isParent {
			history.Notes = append(history.Notes, fmt.Sprintf("older changes are missing: %v", err))
			break
		} else if err != nil {
			return history, err
		}
		reused = cmp.Or(reused, uses.last)
		for _, c := range slices.Backward(latest) {
			history.Changes = append(history.Changes, c.describe())
		}
	}
	if !reused.IsZero() {
		history.Notes = append(history.Notes, "the name was used again after the deletion at "+formatTime(reused)+
			": this list has the changes of more than one key, perhaps of different owners")
	}
	if len(history.Changes) > limit {
		history.Changes, history.Next = history.Changes[:limit], history.Changes[limit-1].ID
	}
	return history, nil
}

// addSpan adds the moments that an archive has. It is older than those that were added before.
func (k Key) addSpan(history *api.ArchiveHistory, s source) {
	earliest, gaps := s.Span(k.slot)
	if ended := s.Catalog().Changed(); s.isParent && ended.Before(history.Earliest) && !earliest.IsZero() {
		gaps = append(gaps, api.ArchiveGap{Slot: k.slot, From: ended, To: history.Earliest, Reason: "a new archive began"})
	}
	if erased := s.Catalog().ErasedAt(k.slot, k.key); erased.After(earliest) {
		earliest, history.Notes = erased, append(history.Notes, "the key was erased at "+formatTime(erased))
	}
	if !earliest.IsZero() {
		history.Earliest = earliest.UTC()
	}
	slices.Reverse(gaps)
	history.Gaps = append(history.Gaps, gaps...)
}

// latest returns the last changes in an archive that match, at most limit, the oldest first.
func (k Key) latest(ctx context.Context, s source, limit int, matches func(change) bool) (found []change, err error) {
	for c, err := range k.changes(ctx, s) {
		if err != nil {
			return nil, err
		}
		if matches(c) {
			found = append(found[max(0, len(found)+1-limit):], c)
		}
	}
	return found, nil
}

// Attempts is what the archive has of a restore since its plan.
type Attempts struct {
	// Late counts the changes of others before it took effect, if it has.
	Late api.ChangeCount
	// Before and After are the points around its last change of the state. They are empty if there is none.
	Before, After string
	// IsOvertaken says that others have changed the state since its first change.
	IsOvertaken bool
}

// Attempts returns what has happened to the key since a point from Head, where id is that of a restore. The caller has seen that the
// archive is not behind.
func (k Key) Attempts(ctx context.Context, head, id string) (a Attempts, err error) {
	s := k.chain.current
	archiveID, from, isValid := k.chain.parse(head)
	if line, _ := s.Catalog().Line(k.slot); !isValid || archiveID != s.id || line.ID != from.Line {
		return a, errors.New("the archive does not have all changes since the plan")
	}
	return k.attemptsAfter(ctx, from, func(c change) bool { return slices.Equal(c.Requests, []string{id}) })
}

// AttemptsOfJob is Attempts for the restores of a job.
func (k Key) AttemptsOfJob(ctx context.Context, job api.JobID) (Attempts, error) {
	return k.attemptsAfter(ctx, archive.Point{}, func(c change) bool { return slices.Contains(c.Requests, job.RequestID()) })
}

func (k Key) attemptsAfter(ctx context.Context, from archive.Point, isAttempt func(change) bool) (a Attempts, err error) {
	var others api.ChangeCount
	s, hasBegun := k.chain.current, false
	for c, err := range k.changes(ctx, s) {
		switch {
		case err != nil:
			return a, err
		case !from.Before(c.After):
		case !isAttempt(c):
			count(&others, c)
			a.IsOvertaken = a.IsOvertaken || hasBegun && c.Part == archive.State
		case c.Part == archive.State:
			a.Before, a.After, a.Late, hasBegun = s.fullName(c.Before), s.fullName(c.After), others, true
		default:
			hasBegun = true
		}
	}
	if a.After == "" {
		a.Late = others
	}
	return a, nil
}

package archiving

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/archivefill"
	"github.com/stead-io/stead/internal/archive/bucket"
)

// rebuildScratchName is the directory with the uploads that a rebuild has sorted. One request uses it at a time.
const rebuildScratchName = "rebuild"

// rebuildSource is the archive of a lost cluster, during one request. It is only read.
type rebuildSource struct {
	agent   *Agent
	opened  *Slots
	at      time.Time // zero: the last state
	archive *archive.Archive
	reader  *archive.Reader      // nil before read
	later   []*archive.Successor // of other clusters; nil before read
	unread  []archive.Found      // may be later ones too
	fold    archive.Folder
}

// withSource finds an archive, and calls use. If the bucket fails, use's context ends, and that failure is the result: so a key
// never counts as lost because the bucket was away.
func (g rebuildRoutes) withSource(ctx context.Context, asked archivefill.Request, use func(context.Context, *rebuildSource) error) error {
	opened, problem := g.agent.Open()
	if problem != nil {
		return problem
	}
	b, release, problem := g.agent.Buckets.open(asked.ArchiveLocation)
	if problem != nil {
		return problem
	}
	defer release()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	found, err := archive.Locate(ctx, watchedBucket{b, fail}, *g.agent.Buckets.key.Load(), asked.ID)
	if err == nil {
		pool := g.agent.newPool()
		defer pool.Close()
		source := &rebuildSource{agent: g.agent, opened: opened, at: asked.At, archive: found, fold: pool.Fold}
		defer source.discardScratch()
		err = use(ctx, source)
	}
	return sourceProblem(cmp.Or(context.Cause(ctx), err))
}

// sourceProblem gives an error of the archive or its bucket a code and advice.
func sourceProblem(err error) error {
	_, isUnusable := errors.AsType[*archive.ObjectError](err)
	switch {
	case err == nil || api.CodeOf(err) != "":
		return err
	case errors.Is(err, archive.ErrWrongKey):
		return api.NewProblem(api.CodeInvalid, "wrong key file: %v", err).WithNext("start the nodes with the archive's --archive-key-file")
	case errors.Is(err, archive.ErrNoCatalog):
		return api.NewProblem(api.CodeInvalid, "%v", err).WithNext("check the URL and --endpoint")
	case errors.Is(err, fs.ErrPermission):
		return api.NewProblem(api.CodeInvalid, "%v", err).WithNext("check the nodes' credentials")
	case isUnusable:
		return api.NewProblem(api.CodeInvalid, "%v", err).WithNext("put the object back, such as from the bucket's earlier versions")
	}
	return api.NewProblem(api.CodeInternal, "%v", err)
}

// watchedBucket reports when a bucket does not respond to a read.
type watchedBucket struct {
	bucket.Bucket
	fail func(error)
}

// Get implements bucket.Bucket.
func (w watchedBucket) Get(ctx context.Context, name string) ([]byte, error) {
	data, err := w.Bucket.Get(ctx, name)
	return data, w.watch(ctx, err)
}

// GetRange implements bucket.Bucket.
func (w watchedBucket) GetRange(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	data, err := w.Bucket.GetRange(ctx, name, offset, length)
	return data, w.watch(ctx, err)
}

func (w watchedBucket) watch(ctx context.Context, err error) error {
	if err != nil && ctx.Err() == nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, bucket.ErrShort) {
		w.fail(err)
	}
	return err
}

// read replaces the reader by one of the archive as it is now.
func (s *rebuildSource) read(ctx context.Context) (err error) {
	var options archive.ReadOptions
	if s.discardScratch(); s.agent.Dir != "" {
		path := filepath.Join(s.agent.ScratchDir, rebuildScratchName)
		if err := os.MkdirAll(path, 0o700); err != nil {
			return err
		}
		options.Scratch = bucket.Dir(path)
	}
	if s.reader, err = s.archive.Read(ctx, options); err == nil {
		s.later, s.unread, err = s.successors(ctx, s.reader.Catalog())
	}
	return err
}

// successors returns the archives that continue this one, without the one that an earlier run of this rebuild has begun.
func (s *rebuildSource) successors(ctx context.Context, catalog *archive.Catalog) ([]*archive.Successor, []archive.Found, error) {
	later, unread, err := s.archive.Successors(ctx, catalog)
	view := s.agent.Node.View()
	return slices.DeleteFunc(later, func(l *archive.Successor) bool { return view != nil && l.Newest.Cluster.ID == view.Table.Cluster }), unread, err
}

// lastUploads returns archivefill.Survey.Uploads.
func (s *rebuildSource) lastUploads(ctx context.Context, catalog *archive.Catalog) ([]string, error) {
	names, err := s.archive.LastUploads(ctx)
	later, _, listErr := s.successors(ctx, catalog)
	for _, successor := range later {
		more, moreErr := successor.LastUploads(ctx)
		names, err = append(names, more...), cmp.Or(err, moreErr)
	}
	return names, cmp.Or(err, listErr)
}

func (s *rebuildSource) discardScratch() {
	if s.agent.Dir != "" {
		_ = os.RemoveAll(filepath.Join(s.agent.ScratchDir, rebuildScratchName)) // or the next start does
	}
}

// slotPoint returns the point of a slot's line. lacks is not nil if the slot had later changes; after an error it cannot be filled.
func (s *rebuildSource) slotPoint(ctx context.Context, slot api.Slot) (at archive.Point, lacks, err error) {
	if s.at.IsZero() {
		return s.reader.Latest(slot)
	}
	if at, err = s.reader.At(ctx, slot, nil, s.at); !errors.Is(err, archive.ErrGap) {
		return at, nil, err
	}
	lacks = fmt.Errorf("%w; only its last state before that is known", err)
	at, err = s.reader.BeforeGap(ctx, slot, s.at)
	return at, lacks, err
}

// keyPoint returns the point to which a key returns, and the time of its last change up to there, or of the slot's.
func (s *rebuildSource) keyPoint(
	ctx context.Context, slot api.Slot, key []byte, last archive.Point,
) (at archive.Point, changed time.Time, err error) {
	if s.at.IsZero() {
		return last, s.lineOf(slot, last).Ended, nil
	}
	if at, err = s.reader.At(ctx, slot, key, s.at); errors.Is(err, archive.ErrGap) { // slotPoint has named it
		return last, s.lineOf(slot, last).Ended, nil
	} else if err != nil {
		return at, changed, err
	}
	for change, err := range s.reader.Changes(ctx, slot, key) {
		if err != nil || at.Before(change.After) {
			return at, changed, err
		}
		changed = change.Time
	}
	return at, changed, nil
}

func (s *rebuildSource) lineOf(slot api.Slot, at archive.Point) archive.Line {
	for _, line := range s.reader.Catalog().Lines[slot] {
		if line.ID == at.Line {
			return line
		}
	}
	return archive.Line{}
}

// checkMoment refuses a moment after the archive's last change: it may have been disabled, or the uploads may have failed since.
func (s *rebuildSource) checkMoment() error {
	last := s.reader.Catalog().Changed().UTC()
	if !s.at.After(last) {
		return nil
	}
	return api.NewProblem(api.CodeInvalid, "archive %s has its last change at %s, and cannot show that none followed until %s",
		s.archive.ID(), last.Format(time.RFC3339Nano), s.at.UTC().Format(time.RFC3339Nano)).
		WithNext("for its last state, leave out --at, or give that time")
}

// gapWarning returns a warning if the last state follows a gap. A slot that was forced is then empty, and its keys are in the history.
func (s *rebuildSource) gapWarning() []string {
	summary := s.reader.Catalog().Summary(time.Time{})
	if !s.at.IsZero() || summary.GapCount == 0 {
		return nil
	}
	gap := summary.Gaps[0]
	const next = "for the state before a gap, add --partial, and --at with a time in it"
	return []string{fmt.Sprintf("gaps: %d; the latest is in slot %d, from %s to %s: %s; %s",
		summary.GapCount, gap.Slot, gap.From.UTC().Format(time.RFC3339), gap.To.UTC().Format(time.RFC3339), gap.Reason, next)}
}

// lostUploads returns a loss if any slot may lack its last changes.
func (s *rebuildSource) lostUploads() (losses []archivefill.Loss) {
	if err := s.reader.Lost(); err != nil {
		losses = append(losses, archivefill.Loss{Reason: fmt.Sprintf("any slot may lack its last changes: %v", err)})
	}
	if err := s.reader.Catalog().Lagging(s.at); err != nil {
		losses = append(losses, archivefill.Loss{Reason: err.Error()})
	}
	return losses
}

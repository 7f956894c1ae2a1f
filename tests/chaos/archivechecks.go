//go:build chaos

package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/bucket"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/testkit/history"
)

const (
	// An hour checks pairsPerHour keys at moments, and a shorter run its share, but at least pairsMin.
	pairsPerHour = 1000
	pairsMin     = 100
	// momentSpread is how far a moment is at most from the call of an operation.
	momentSpread = 50 * time.Millisecond
	// clockSlack covers the difference between the history's monotonic clock and the times in the archive.
	clockSlack = time.Millisecond
)

// checkArchive checks the archive, once the cluster has no more writes and the bucket works.
func (e *experiment) checkArchive(ctx context.Context) error {
	if e.config.Bucket == nil {
		return nil
	}
	reader, err := e.awaitArchive(ctx)
	if err != nil {
		return err
	}
	gaps, err := e.explainedGaps(reader.Catalog())
	if err != nil {
		return err
	}
	if err := e.checkPairs(ctx, reader, gaps); err != nil {
		return err
	}
	return e.checkRebuild(ctx, reader)
}

// awaitArchive returns the archive once it has the last record of each slot.
func (e *experiment) awaitArchive(ctx context.Context) (*archive.Reader, error) {
	e.log.Printf("waiting until the archive has the last record of each slot")
	var reader *archive.Reader
	why := errors.New("it was not read")
	err := await(ctx, "the archive to catch up", func(ctx context.Context) bool {
		if reader, why = e.readArchive(ctx); why == nil {
			why = e.checkCaughtUp(ctx, reader)
		}
		if why != nil {
			_ = pace.Sleep(ctx, time.Second) // reading is expensive
		}
		return why == nil
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w: %w", ErrViolation, err, why)
	}
	return reader, nil
}

func (e *experiment) readArchive(ctx context.Context) (*archive.Reader, error) {
	key, err := archive.LoadKey(e.config.KeyFile)
	if err != nil {
		return nil, err
	}
	if e.bucket == nil {
		options := bucket.Options{CredentialsFile: e.config.Bucket.CredentialsFile}
		if e.bucket, _, err = bucket.Open(e.cluster.bucketLocation(), options); err != nil { // its connections end with the run
			return nil, err
		}
	}
	found, err := archive.Locate(ctx, e.bucket, key, "")
	if err != nil {
		return nil, err
	}
	return found.Read(ctx, archive.ReadOptions{})
}

func (e *experiment) checkCaughtUp(ctx context.Context, reader *archive.Reader) error {
	for _, slot := range e.observer.all() {
		at, lacks, err := reader.Latest(slot.Slot)
		live, liveErr := e.digest(ctx, slot.Slot, slot.Primary)
		if err := errors.Join(lacks, err, liveErr); err != nil {
			return err
		}
		if at.Seq != live.Seq {
			return fmt.Errorf("slot %d has %d records, and the archive %d", slot.Slot, live.Seq, at.Seq)
		}
	}
	if faults := reader.Faults(); len(faults) > 0 {
		return fmt.Errorf("no object was damaged, but the archive says: %s", strings.Join(faults, "; "))
	}
	return reader.Lost()
}

// explainedGaps returns the gaps by slot. Only a node without room may give up records that the bucket lacks: any other gap is a violation.
func (e *experiment) explainedGaps(catalog *archive.Catalog) (map[api.Slot][]Interval, error) {
	gaps, full := make(map[api.Slot][]Interval), e.counts.snapshot().Archive.FullDisks
	count := 0
	for slot := range catalog.Lines {
		one := archive.Catalog{Lines: catalog.Lines[slot : slot+1]} // a summary lists only a few gaps
		for _, gap := range one.Summary(time.Now()).Gaps {
			during := Interval{gap.From, gap.To}
			if !slices.ContainsFunc(full, func(d FullDisk) bool { return d.overlaps(during) && slices.Contains(d.Slots, api.Slot(slot)) }) {
				return nil, fmt.Errorf("%w: no fault explains the archive's gap in slot %d from %v to %v: %s",
					ErrViolation, slot, gap.From, gap.To, gap.Reason)
			}
			gaps[api.Slot(slot)], count = append(gaps[api.Slot(slot)], during), count+1
		}
	}
	e.counts.do(func(t *Tally) { t.Archive.Gaps = count })
	return gaps, nil
}

// checkPairs reads random keys at moments close to their writes. Each counts as a read at that moment, which the key's history must allow.
func (e *experiment) checkPairs(ctx context.Context, reader *archive.Reader, gaps map[api.Slot][]Interval) error {
	view, err := e.cluster.client.Ring(ctx)
	if err != nil {
		return err
	}
	writes := e.writes()
	if len(writes) == 0 {
		return fmt.Errorf("%w: there is no write", ErrTooLittle)
	}
	count := max(pairsMin, share(pairsPerHour, e.counts.snapshot().Elapsed))
	e.log.Printf("reading %d keys at moments from the bucket", count)
	e.counts.do(func(t *Tally) { t.Archive.Pairs, t.Archive.Values, t.Archive.Refused = 0, 0, 0 })
	random := rand.New(rand.NewPCG(e.config.Seed, 5))
	checking, ctx := errgroup.WithContext(ctx)
	checking.SetLimit(runtime.NumCPU() + 1)
	for checked, refused := 0, 0; checked < count && ctx.Err() == nil; {
		write := writes[random.IntN(len(writes))]
		moment := write.Began.Add(write.Call - momentSpread + time.Duration(random.Int64N(int64(2*momentSpread))))
		if moment.Before(write.Archived) {
			moment = write.Archived
		}
		if slot := view.Slot([]byte(write.Key)); isInGap(ctx, reader, slot, write.Key, moment, gaps[slot]) {
			e.counts.do(func(t *Tally) { t.Archive.Refused++ })
			if refused++; refused > count {
				return errors.Join(fmt.Errorf("%w: most moments are within gaps", ErrTooLittle), checking.Wait())
			}
			continue
		}
		checked++
		checking.Go(func() error { return e.checkPair(ctx, write.Key, moment, moment.Sub(write.Began)) })
	}
	return checking.Wait()
}

// timedWrite is an operation other than a read, with the sitting that has sent it.
type timedWrite struct {
	history.Operation
	Sitting
}

func (e *experiment) writes() (writes []timedWrite) {
	sittings := e.counts.snapshot().Archive.Sittings
	for i, key := range e.recorder.Keys() {
		for len(sittings) > 1 && sittings[1].FirstKey <= i {
			sittings = sittings[1:]
		}
		for _, o := range e.recorder.Operations(key) {
			if o.Kind != history.Get && i >= sittings[0].FirstKey {
				writes = append(writes, timedWrite{o, sittings[0]})
			}
		}
	}
	return writes
}

// isInGap reports whether the archive refuses a moment within one of the gaps, or before the key's first image after one.
func isInGap(ctx context.Context, reader *archive.Reader, slot api.Slot, key string, moment time.Time, gaps []Interval) bool {
	at, err := reader.At(ctx, slot, []byte(key), moment)
	for _, line := range reader.Catalog().Lines[slot] {
		if err == nil && line.ID == at.Line {
			_, stateErr := reader.Open(ctx, slot, []byte(key), archive.State, at)
			_, alarmsErr := reader.Open(ctx, slot, []byte(key), archive.Alarms, at)
			moment, err = line.Began, errors.Join(stateErr, alarmsErr)
		}
	}
	return errors.Is(err, archive.ErrGap) && slices.ContainsFunc(gaps, Interval{moment, moment}.overlaps)
}

// checkPair checks a key at a moment, which the history calls at.
func (e *experiment) checkPair(ctx context.Context, key string, moment time.Time, at time.Duration) error {
	value, err := e.cluster.exportValue(ctx, key, moment)
	if err != nil {
		return fmt.Errorf("%w: the archive does not have %s at %v: %w", ErrViolation, key, moment, err)
	}
	// A write has the time at which it was appended, and reads see it only once it is committed. So later reads may show an earlier value.
	operations := slices.DeleteFunc(e.recorder.Operations(key), func(o history.Operation) bool {
		return o.Kind == history.Get && (o.Response == nil || o.Response.Return >= at-clockSlack)
	})
	operations = append(operations, history.Operation{
		Client: workers + lateWorkers, Key: key, Kind: history.Get, Call: at - clockSlack,
		Response: &history.Response{Return: at + clockSlack, Value: value},
	})
	if err := history.Check(operations); err != nil {
		page, failed := history.Save(e.config.Dir, operations)
		return errors.Join(fmt.Errorf("%w: the archive has %q for %s at %v: %w; see %s", ErrViolation, value, key, moment, err, page), failed)
	}
	e.counts.do(func(t *Tally) {
		if t.Archive.Pairs++; value != "" {
			t.Archive.Values++
		}
	})
	return nil
}

package shipper

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

const (
	// probeSize is how many bytes a bundle has while uploads fail.
	probeSize = 64 << 10
	// recordOverhead is what a record adds to the size of a bundle, besides its key and its data.
	recordOverhead = 128
)

// recordUploader uploads the records of all slots, one bundle at a time. Only its goroutine uses it.
type recordUploader struct {
	*session
	slots   []slotState
	watched map[api.Slot]*slotState // those that may have something to do; the others cost nothing
	known   *archive.Catalog        // nil: none has been read
	pending []*flush
	growth  growth

	isFailing   bool          // the last upload has failed
	began       time.Time     // the present pass
	listed      time.Duration // how long it has listed keys
	unconfirmed []*base       // the lines that it has begun
}

// shipment is what a bundle has of one slot.
type shipment struct {
	slot      *slotState
	records   []archive.Record
	hasBegin  bool
	hasMarker bool
	announces bool
}

func newRecordUploader(s *session) *recordUploader {
	u := &recordUploader{session: s, slots: make([]slotState, s.Slots), watched: make(map[api.Slot]*slotState), growth: newGrowth(s)}
	for i := range u.slots {
		u.slots[i].number = api.Slot(i)
	}
	return u
}

// run uploads a bundle each Every, and at once if the last one was full or a caller waits.
func (u *recordUploader) run() {
	for isFull := false; u.ctx.Err() == nil; {
		if !isFull && !u.pause(time.Until(u.began.Add(u.every())), u.demanded) {
			return
		}
		u.began, u.listed = time.Now(), 0
		u.takeNews()
		var err error
		if u.known == nil {
			err = u.problemOf(readingCatalog)
		} else {
			isFull, err = u.pass()
		}
		if u.known != nil && u.hasUploadedAll() {
			u.caughtUp.Store(new(u.began))
		}
		u.publishLag()
		u.pending = slices.DeleteFunc(u.pending, func(f *flush) bool { return u.finish(f, err) })
	}
}

// takeNews takes what the engine, the other goroutines and the callers have for the uploader.
func (u *recordUploader) takeNews() {
	u.mu.Lock()
	flushes, renewals := u.flushes, maps.Clone(u.renewals)
	u.flushes = nil
	clear(u.renewals)
	u.mu.Unlock()
	for number, since := range u.Log.Changes {
		s := u.watch(number)
		s.changed = cmp.Or(s.changed, since)
	}
	for number, reason := range renewals {
		u.watch(number).renewal = reason
	}
	if next := u.catalog.Load(); next != u.known {
		u.known = next
		for i := range u.slots {
			if line, exists := next.Line(u.watch(api.Slot(i)).number); exists {
				u.Log.SetArchived(api.Slot(i), epochOf(line), ownership.Seq(line.End.Seq))
			}
		}
	}
	for _, f := range flushes {
		if f.upTo == nil {
			f.upTo = u.owed()
		}
		for number := range f.upTo {
			u.watch(number).isShipping = true
		}
	}
	u.pending = append(u.pending, flushes...)
}

func (u *recordUploader) watch(number api.Slot) *slotState {
	u.watched[number] = &u.slots[number]
	return &u.slots[number]
}

// owed returns how far the slots are committed whose records this node uploads.
func (u *recordUploader) owed() map[api.Slot]uint64 {
	upTo := make(map[api.Slot]uint64)
	for number, s := range u.watched {
		if log := u.Log.Status(number); log.IsPrimary || s.isShipping && s.hasCursor {
			upTo[number] = uint64(log.Committed)
		}
	}
	return upTo
}

// pass uploads one bundle, if there is anything to upload. isFull says that more is waiting.
func (u *recordUploader) pass() (isFull bool, err error) {
	var (
		bundle    archive.Bundle
		shipments []shipment
		room      = archive.BundleSizeMax
	)
	if u.isFailing {
		room = probeSize
	}
	u.note(listingKeys, u.reviewAll())
	u.confirmLines()
	for _, s := range u.watched {
		if isFull = room <= 0; isFull {
			break
		}
		next, err := u.load(s, &bundle, &room)
		if err != nil {
			u.note(uploadingRecords, err)
			return false, err
		}
		if len(next.records) > 0 || next.hasBegin || next.hasMarker || next.announces {
			shipments = append(shipments, next)
		}
	}
	u.publishLag()
	if bundle.IsEmpty() {
		u.note(uploadingRecords, nil)
	} else {
		err = u.upload(uploadingRecords, &bundle)
	}
	if u.isFailing = err != nil; u.isFailing {
		return false, err
	}
	u.confirm(shipments)
	u.growth.requestImages(u.began)
	return room <= 0, nil
}

// load adds what a slot has to upload to a bundle, as far as that has room.
func (u *recordUploader) load(s *slotState, bundle *archive.Bundle, room *int) (next shipment, err error) {
	next, end := shipment{slot: s}, s.sent
	for s.isBehind(end) && *room > 0 {
		records, err := u.Log.Records(s.number, end, *room)
		if isLost := errors.Is(err, replication.ErrTrimmed) || errors.Is(err, replication.ErrForked); isLost && len(next.records) == 0 {
			u.skip(s, err)
			end = s.sent
			continue
		} else if err != nil && !isLost {
			return next, fmt.Errorf("cannot read the log: %w", err)
		} else if len(records) == 0 {
			break
		}
		count := 0
		for ; count < len(records) && *room > 0; count++ {
			*room -= recordOverhead + len(records[count].Key) + len(records[count].Data)
		}
		next.records, end = append(next.records, records[:count]...), records[count-1].Position
	}
	if len(next.records) > 0 {
		bundle.Segments = append(bundle.Segments, archive.Segment{Slot: s.number, After: s.sent, Records: next.records})
	}
	if next.announces = s.announces; s.announces {
		bundle.Segments = append(bundle.Segments, announcement(s.number, u.Log.Applied(s.number)))
	}
	next.hasMarker = s.awaited.needsMarker
	if next.hasMarker {
		bundle.Segments = append(bundle.Segments, archive.Segment{Slot: s.number})
	}
	if next.hasBegin = s.own != nil && !s.own.isBegun && end.Seq >= s.own.begin.At.Seq; next.hasBegin {
		bundle.Begins = append(bundle.Begins, s.own.begin)
	}
	return next, nil
}

// announcement returns a segment that says where a log ends, and continues no line. A line that lacks the position is then known to be
// incomplete, even if the slot is never written again.
func announcement(slot api.Slot, at archive.Position) archive.Segment {
	if at.Seq == 0 {
		return archive.Segment{Slot: slot}
	}
	noPlace := archive.Position{Epoch: at.Epoch, Seq: at.Seq - 1, Digest: ^at.Digest}
	return archive.Segment{Slot: slot, After: noPlace, Records: []archive.Record{{Position: at, Effect: archive.Passes}}}
}

// confirm notes what the bucket has got.
func (u *recordUploader) confirm(shipments []shipment) {
	var bases []*base
	for _, done := range shipments {
		s := done.slot
		if done.announces {
			s.announces, s.doubt.receipt = false, cmp.Or(s.doubt.receipt, u.archive.LastUpload())
		}
		if done.hasMarker {
			s.awaited.needsMarker = false
			s.awaited.marker = cmp.Or(s.awaited.marker, u.archive.LastUpload())
		}
		if done.hasBegin {
			s.own.isBegun, bases = true, append(bases, s.own)
		}
		if len(done.records) == 0 {
			continue
		}
		last := done.records[len(done.records)-1]
		if s.sent, s.waiting = last.Position, (time.Time{}); s.isBehind(s.sent) {
			s.waiting = cmp.Or(last.Time, u.began)
		}
		u.Log.SetUploaded(s.number, ownership.Seq(last.Seq))
		if s.log.IsPrimary {
			u.noteBreaks(s, done.records)
			u.growth.add(s.number, done.records, u.began)
		}
	}
	u.images.add(bases, nil)
}

// finish ends a flush if its outcome is known. failure is that of the last pass.
func (u *recordUploader) finish(f *flush, failure error) bool {
	for number, upTo := range f.upTo {
		s := u.watch(number)
		if u.known != nil && s.hasCursor && s.sent.Seq >= upTo && (s.own == nil || s.own.isBegun) {
			delete(f.upTo, number)
			continue
		}
		if u.known != nil && !s.log.IsPrimary && !s.isBehind(s.sent) {
			failure = api.NewProblem(api.CodeNotOwner, "the node no longer serves slot %d", number)
		} else if u.known != nil && s.renewal != "" {
			failure = cmp.Or(failure, u.problemOf(listingKeys))
		}
	}
	if len(f.upTo) == 0 {
		failure = nil
	} else if failure == nil {
		return false
	}
	f.done <- failure
	return true
}

// hasUploadedAll reports whether the bucket has all that the node's primaries had committed when the pass began.
func (u *recordUploader) hasUploadedAll() bool {
	for _, s := range u.watched {
		if s.log.IsPrimary && (!s.hasCursor || s.isBehind(s.sent)) {
			return false
		}
	}
	return true
}

// publishLag tells the reports of the oldest change that waits.
func (u *recordUploader) publishLag() {
	var oldest *time.Time
	for _, s := range u.watched {
		since := s.waiting
		if u.known == nil && !s.changed.IsZero() && u.Log.Status(s.number).IsPrimary {
			since = s.changed
		}
		if !since.IsZero() && (oldest == nil || since.Before(*oldest)) {
			oldest = &since
		}
	}
	u.oldest.Store(oldest)
}

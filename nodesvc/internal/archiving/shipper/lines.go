package shipper

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
)

// Why a line begins, for operators.
const (
	reasonFirst      = "the slot was first uploaded"
	reasonBroken     = "the slot was restored, or written before its node knew of the archive"
	reasonDamaged    = "the bucket has lost a part of the slot's history"
	reasonForked     = "the slot has lost changes that the archive has: it was forced, reset, or has returned with an older disk"
	reasonLost       = "the node could not keep the changes until they were uploaded"
	reasonStalled    = "no replica has uploaded the changes that the archive lacks"
	reasonIncomplete = "the last upload of the slot was not completed"
	reasonWhole      = "the service has begun or ceased to replay single keys"
)

const (
	// After so many rounds that have merged this node's uploads, it gives up a line that lacks records, or its own base.
	stalledRounds    = 4
	incompleteRounds = 2
	// queuedKeysMax is how many keys may wait for their images before no further line begins.
	queuedKeysMax = 20_000
	// confirmTimeout is how long a pass waits for the replicas to confirm its lines. Records wait meanwhile.
	confirmTimeout = time.Second
)

// lineState is what a primary knows of its slot's line, beyond the catalog.
type lineState struct {
	own     *base          // the line that it has begun, until the catalog has all of its base; nil: none
	lastID  archive.LineID // of the last one that it has begun
	renewal string         // why it has to begin one; empty: it need not
	retry   time.Time      // of that, at the earliest
	// firstCatalog is 1 + the number of the catalog that was current when the node became primary. 0: it is not primary.
	firstCatalog uint64
	doubt        doubt
}

// doubt counts the rounds in which a line should have advanced, and has not.
type doubt struct {
	line    archive.LineID
	reached uint64    // the line's last record, or the chunks of its base
	since   time.Time // zero: there is no doubt
	rounds  int
	receipt archive.Receipt // of the announcement that the next round must merge in order to count
	asked   uint64          // 1 + the number of the last catalog after which one was made
}

func (s *lineState) abandonLine() {
	if s.own != nil {
		s.own.isAbandoned.Store(true)
	}
	s.own, s.doubt = nil, doubt{}
}

// dropOwnLine stops following the node's own line once the catalog speaks for it, or another node does.
func (u *recordUploader) dropOwnLine(s *slotState, line archive.Line, exists bool) {
	if !s.log.IsPrimary {
		s.abandonLine()
		s.renewal, s.firstCatalog = "", 0
		return
	}
	if s.firstCatalog == 0 {
		s.firstCatalog = u.order.Load().Catalog.Number + 1
	}
	if s.own == nil {
		return
	}
	order := line.ID.Compare(s.own.begin.Line)
	if exists && (order > 0 || order == 0 && (line.IsComplete || line.IsBroken || line.IsDamaged)) {
		s.abandonLine()
	} else if s.own.isAbandoned.Load() { // the slot was elsewhere for a moment
		s.abandonLine()
		s.renewal = reasonIncomplete
	}
}

// reviewLine begins a new line if the slot's newest one cannot continue.
func (u *recordUploader) reviewLine(s *slotState, line archive.Line, exists bool) error {
	isDeposed := exists && epochOf(line) > s.log.Epoch
	if s.log.Epoch == 0 || isDeposed || u.known.Number+1 < s.firstCatalog {
		return nil
	}
	if s.renewal == "" {
		s.renewal = u.reasonToBegin(s, line, exists)
	}
	hasTime := u.listed < u.every()/4+50*time.Millisecond // records wait meanwhile
	if s.renewal == "" || u.isFailing && s.hasCursor || u.images.queuedKeys.Load() > queuedKeysMax || !hasTime {
		return nil
	}
	if u.began.Before(s.retry) {
		return u.problemOf(listingKeys)
	}
	return u.begin(s, line)
}

func (u *recordUploader) reasonToBegin(s *slotState, line archive.Line, exists bool) string {
	switch {
	case s.own != nil:
		if s.own.isUploaded.Load() && u.hasWaited(s, line.ID, line.Chunks, incompleteRounds) {
			return reasonIncomplete
		}
	case !exists:
		return reasonFirst
	case !s.has(line.End):
		return reasonForked
	case line.IsBroken:
		return reasonBroken
	case line.IsDamaged:
		return reasonDamaged
	case line.Whole != (u.State == nil):
		return reasonWhole
	case !line.IsComplete:
		return reasonIncomplete
	case line.Stalled.IsZero():
		s.doubt = doubt{}
	case u.hasWaited(s, line.ID, line.End.Seq, stalledRounds):
		return reasonStalled
	}
	return ""
}

// hasWaited reports whether a line has not advanced for a round, and then for some more that have merged an upload of this node. Other
// rounds prove nothing: the bucket may be away, or the archiver behind. The uploads also make an idle archiver do these rounds.
func (u *recordUploader) hasWaited(s *slotState, line archive.LineID, reached uint64, rounds int) bool {
	d := &s.doubt
	if d.since.IsZero() || d.line != line || d.reached != reached {
		*d = doubt{line: line, reached: reached, since: u.began}
	}
	waited := u.began.Sub(d.since)
	if waited < u.round() {
		d.receipt = ""
		return false
	}
	if u.known.HasMerged(d.receipt) {
		d.rounds, d.receipt = d.rounds+1, ""
	}
	if d.asked <= u.known.Number {
		d.asked, s.announces = u.known.Number+1, true
	}
	return d.rounds >= rounds && waited >= time.Duration(rounds+1)*u.round()
}

// noteBreaks has a line begin after a record that has ended the last one, without waiting for the catalog to say so.
func (u *recordUploader) noteBreaks(s *slotState, records []archive.Record) {
	line, _ := u.known.Line(s.number)
	if s.own != nil {
		line.Begin = s.own.begin.At
	}
	for i := range records {
		if records[i].Effect == archive.Breaks && records[i].Seq > line.Begin.Seq {
			s.renewal = reasonBroken
			signal(u.demanded)
		}
	}
}

// begin lists the keys of a slot for a new line. newest is the catalog's line, or zero.
func (u *recordUploader) begin(s *slotState, newest archive.Line) error {
	defer func(began time.Time) { u.listed += time.Since(began) }(time.Now())
	b := &base{begin: archive.Begin{Slot: s.number, Reason: s.renewal, Whole: u.State == nil}}
	moment, err := u.Log.Pause(s.number, func() error {
		b.begin.Time = time.Now()
		return b.list(u.Config)
	})
	if code := api.CodeOf(err); code == api.CodeNotOwner || code == api.CodeSlotMoving || err == nil && moment.Epoch == 0 {
		return nil
	} else if err != nil {
		s.retry = u.began.Add(u.round())
		return fmt.Errorf("cannot list the keys of slot %d: %w", s.number, err)
	}
	b.addLocked(moment.Locked)
	id := archive.LineID{Epoch: moment.Epoch, Number: 1}
	for _, earlier := range []archive.LineID{newest.ID, s.lastID} {
		if earlier.Epoch == id.Epoch {
			id.Number = max(id.Number, earlier.Number+1)
		}
	}
	b.begin.Line, b.begin.At = id, moment.At
	u.unconfirmed = append(u.unconfirmed, b)
	return nil
}

// confirmLines adopts the lines that this pass has begun, if the replicas confirm their primary. A line says what the state was at its
// time, and a deposed primary would hide the writes that another one had acknowledged by then. The next pass begins the others again.
func (u *recordUploader) confirmLines() {
	ctx, cancel := context.WithTimeout(u.ctx, confirmTimeout)
	defer cancel()
	var asking sync.WaitGroup
	failures := make([]error, len(u.unconfirmed))
	for i, b := range u.unconfirmed {
		asking.Go(func() { failures[i] = u.Log.Confirm(ctx, b.begin.Slot, b.begin.Line.Epoch) })
	}
	asking.Wait()
	for i, b := range u.unconfirmed {
		if failures[i] == nil {
			u.adopt(&u.slots[b.begin.Slot], b)
		}
	}
	u.unconfirmed = nil
}

// adopt makes a line the slot's own.
func (u *recordUploader) adopt(s *slotState, b *base) {
	if !s.hasCursor || s.renewal == reasonForked || s.sent.Seq > b.begin.At.Seq { // otherwise the last line gets the records up to here
		s.hasCursor, s.sent = true, b.begin.At
	}
	if s.renewal != reasonFirst {
		u.Logger.Info("the slot is uploaded again", "slot", s.number, "reason", s.renewal)
	}
	s.abandonLine()
	s.own, s.lastID, s.renewal, s.rewound = b, b.begin.Line, "", archive.Position{}
	u.growth.forget(s.number)
}

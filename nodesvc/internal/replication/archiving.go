package replication

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// ArchiveConfig lets an engine work for an archive.
type ArchiveConfig struct {
	// HoldBytes is about how many bytes of records are kept because the archive lacks them.
	HoldBytes int64
	// RepairsWait lets a copy wait for the archive as long as that of a move, also if the slot lacks a replica. Nodes do not set it.
	RepairsWait bool
	// Origin describes an update of a key, just before its first record is appended. Its error refuses the update.
	Origin func(ctx context.Context, slot api.Slot, key []byte) (Origin, error)
	// KeyOfAlarms returns the key that a record of alarms changes, if it changes one.
	KeyOfAlarms func(record []byte) (key []byte, ok bool)
}

// What an engine knows of the cluster's archive.
const (
	archiveOff     uint32 = iota
	archiveUnknown        // the node has yet to register: records are held, in case that there is one
	archiveOn             // records get envelopes, and are held
)

// Archiving is the engine's part in the archive. It wraps records in envelopes (envelope.go), keeps them until the archive has them
// (archivehold.go), and lets their uploader read records and images (archiveread.go). It does no I/O with the bucket.
type Archiving struct {
	engine     *Engine
	config     ArchiveConfig
	mode       atomic.Uint32
	heldBytes  atomic.Int64
	freshBytes atomic.Int64 // of all slots
	warned     time.Time    // that the hold gives way; only the maintenance uses it

	mu      sync.Mutex // taken after a slot's
	changed []api.Slot
}

// slotArchive says which records of a slot the archive has, and which the slot keeps for it. The slot's lock guards it.
type slotArchive struct {
	// The archive needs no record of an epoch before epoch, and none of that epoch up to end.
	epoch api.Epoch
	end   seq

	uploaded seq // this process has uploaded its records up to here
	released seq // the hold has given way up to here
	trimmed  seq // the last trim

	changed     time.Time       // when the slot got into Archiving.changed; zero: it is not there
	fresh       []slotlog.Entry // the last applied records of a primary, which save the uploader a read
	copyRefused time.Time       // since when a copy has had to wait for the archive; zero: none has
}

func newArchiving(e *Engine) *Archiving {
	a := &Archiving{engine: e}
	if e.options.Archive != nil {
		a.config = *e.options.Archive
		a.mode.Store(archiveUnknown)
	}
	return a
}

// Archiving returns the engine's part in the archive. It needs Config.Archive.
func (e *Engine) Archiving() *Archiving { return e.archiving }

// Enable says whether the cluster has an archive.
func (a *Archiving) Enable(isOn bool) {
	mode := archiveOff
	if isOn {
		mode = archiveOn
	}
	before := a.mode.Swap(mode)
	switch {
	case before == mode:
	case isOn:
		a.engine.slots.activateAll() // their records are held now
	default:
		a.Forget()
	}
}

// Forget forgets what the archive has, because there is another one or none.
func (a *Archiving) Forget() {
	a.engine.slots.lockEach(func(s *slot) { s.forgetArchive() })
}

// forgetArchive forgets all but the slot's place in Archiving.changed.
func (s *slot) forgetArchive() {
	s.forgetUploads()
	s.archive.epoch, s.archive.end = 0, 0
	s.holdChanged()
}

// forgetUploads forgets what is known about this store's log, but not what the archive has.
func (s *slot) forgetUploads() {
	s.takeFresh()
	s.archive.uploaded, s.archive.released, s.archive.trimmed = 0, 0, 0
	s.archive.copyRefused = time.Time{}
}

// SetArchived says that a committed catalog needs no record of an epoch before this one, and none of this one up to end.
func (a *Archiving) SetArchived(number api.Slot, epoch api.Epoch, end ownership.Seq) {
	s := a.engine.slots.get(number)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.archive.epoch != epoch || s.archive.end != end {
		s.archive.epoch, s.archive.end = epoch, end
		s.holdChanged()
	}
}

// SetUploaded says that the bucket has the records of this store up to one. They are the first for which the hold gives way.
func (a *Archiving) SetUploaded(number api.Slot, upTo ownership.Seq) {
	s := a.engine.slots.get(number)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.archive.uploaded = upTo
}

// Changes yields the slots that have applied records or changed their role since the last call, with the time of the first such change.
func (a *Archiving) Changes(yield func(api.Slot, time.Time) bool) {
	a.mu.Lock()
	changed := a.changed
	a.changed = nil
	a.mu.Unlock()
	isWanted := true
	for _, number := range changed {
		s := a.engine.slots.get(number)
		s.mu.Lock()
		since := s.archive.changed
		s.archive.changed = time.Time{}
		s.mu.Unlock()
		isWanted = isWanted && yield(number, since)
	}
}

// noteChange adds a locked slot to those of Changes.
func (a *Archiving) noteChange(s *slot) {
	if a.mode.Load() != archiveOn || !s.archive.changed.IsZero() {
		return
	}
	s.archive.changed = time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.changed = append(a.changed, s.number)
}

// LogStatus describes this store's log of a slot.
type LogStatus struct {
	IsPrimary bool
	// Epoch is that in which this store serves the slot. It is 0 if it does not, or has yet to apply records of earlier epochs.
	Epoch api.Epoch
	// IsLeaving says that the store waits to delete the log, or to replace it by a copy.
	IsLeaving bool

	Archived  ownership.Seq // the last record that the archive does not need
	Committed ownership.Seq // the last one that may be uploaded
	Last      ownership.Seq

	history []ownership.EpochStart
}

// Status describes the log of a slot.
func (a *Archiving) Status(number api.Slot) LogStatus {
	s := a.engine.slots.get(number)
	s.mu.Lock()
	defer s.mu.Unlock()
	status := LogStatus{
		IsPrimary: s.primary != nil, Epoch: s.settledEpoch(), IsLeaving: s.isSpare() || !s.archive.copyRefused.IsZero(),
		Committed: s.uploadLimit(), Last: s.log.last, history: s.log.meta.History,
	}
	status.Archived = min(s.archivedUpTo(), status.Committed)
	return status
}

// Has reports whether the log leads through a record. Logs that have a record of the same epoch and number are equal up to there.
func (l LogStatus) Has(epoch api.Epoch, at ownership.Seq) bool {
	return at <= l.Last && epochAt(l.history, at) == epoch
}

// epochAt returns the epoch in which a record was appended, and 0 for the place before the first.
func epochAt(history []ownership.EpochStart, at seq) api.Epoch {
	for _, start := range slices.Backward(history) {
		if start.Start <= at {
			return start.Epoch
		}
	}
	return 0
}

// settledEpoch returns LogStatus.Epoch.
func (s *slot) settledEpoch() api.Epoch {
	if p := s.primary; p != nil && p.open && s.applier.applied >= p.start {
		return p.epoch
	}
	return 0
}

// uploadLimit returns LogStatus.Committed. A store that has left the slot applies nothing after a restart, but knows what was committed.
func (s *slot) uploadLimit() seq {
	if s.primary != nil {
		return s.applier.applied
	}
	return max(s.applier.applied, min(s.log.knownCommit(), s.log.durable))
}

// isSpare reports whether the control plane has taken the slot away from this store.
func (s *slot) isSpare() bool {
	self := s.engine.options.Self
	return s.configPosition > 0 && !s.config.InSync(self) && !s.isWanted(self.Node)
}

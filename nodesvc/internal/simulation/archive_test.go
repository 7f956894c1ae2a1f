package simulation

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/bucket"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
	"github.com/stead-io/stead/nodesvc/internal/archiving/shipper"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// archiveMode says whether a scenario has an archive, and what that has to endure.
type archiveMode string

const (
	// archiveKept leaves out the faults that may lose records: older, rotten and full disks. Repairs wait for the bucket. The
	// archive must have no gap.
	archiveKept archiveMode = "kept"
	// archiveLossy has all faults, and a small hold. The archive must report each gap.
	archiveLossy archiveMode = "lossy"
)

const (
	archiveID    = "00000000000000a1"
	archiveEvery = 100 * time.Millisecond
	archiveRound = 60 * archiveEvery
	smallHold    = 64 << 10
)

var errBucketAway = errors.New("the bucket is away")

// archiveSite is the bucket, and the control plane's part in the archive.
type archiveSite struct {
	key     archive.Key
	objects bucket.Memory
	isAway  atomic.Bool
	uploads atomic.Uint64
	started time.Time // when all nodes knew that each slot has a line

	mu      sync.Mutex
	term    uint64
	catalog api.ArchiveCatalog
	summary api.ArchiveSummary
	acked   map[api.Slot]map[string][]ackedWrite // by key
}

// ackedWrite is a write whose client has got the response.
type ackedWrite struct {
	id string
	at time.Time // when it was acknowledged; the archive may be whole beyond the time when it was proposed
}

// remoteBucket is the bucket as one process reaches it.
type remoteBucket struct {
	*bucket.Memory
	reach func() error
}

// Put may fail after it has stored the object.
func (b remoteBucket) Put(ctx context.Context, name string, data []byte) error {
	if err := b.reach(); err != nil {
		return err
	}
	return errors.Join(b.Memory.Put(ctx, name, data), b.reach())
}

func (b remoteBucket) Get(ctx context.Context, name string) ([]byte, error) {
	if err := b.reach(); err != nil {
		return nil, err
	}
	return b.Memory.Get(ctx, name)
}

func (s *archiveSite) open(reach func() error) *archive.Archive {
	return archive.Open(remoteBucket{&s.objects, reach}, s.key, archiveID)
}

func (s *archiveSite) reach() error {
	if s.isAway.Load() {
		return errBucketAway
	}
	return nil
}

func (s *archiveSite) order() api.ArchiveOrder {
	s.mu.Lock()
	defer s.mu.Unlock()
	return api.ArchiveOrder{
		ID: archiveID, Keep: api.Duration(api.ArchiveKeepDefault), Every: api.Duration(archiveEvery),
		Catalog: s.catalog, Archiver: &api.ArchiverOrder{Uploads: s.uploads.Load()},
	}
}

// BeginTerm implements archive.Control.
func (s *archiveSite) BeginTerm(context.Context, string) (api.ArchiveTerm, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.term++
	return api.ArchiveTerm{Term: s.term, Catalog: s.catalog}, nil
}

// Commit implements archive.Control.
func (s *archiveSite) Commit(_ context.Context, commit api.ArchiveCommit) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.catalog, s.summary = commit.Catalog, commit.Summary
	return nil
}

// Snapshot implements archive.Control.
func (s *archiveSite) Snapshot(context.Context) ([]byte, error) { return []byte("{}"), nil }

func (s *archiveSite) isComplete() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.summary.Since.IsZero() && s.summary.Incomplete == 0
}

func (s *archiveSite) runArchiver(ctx context.Context) {
	for ; ctx.Err() == nil; _ = pace.Sleep(ctx, archiveEvery) {
		_ = archive.RunArchiver(ctx, archive.ArchiverConfig{ // it ends when the bucket is away during a commit
			Archive: s.open(s.reach), Control: s, Order: s.order, Report: func(_, _ error) {}, Logger: slog.New(slog.DiscardHandler),
			Cluster: func() archive.Cluster {
				return archive.Cluster{ID: clusterID, Settings: api.Settings{SlotBits: slotBits}}
			},
		})
	}
}

// noteAcked records that a client has got the response to a write.
func (s *archiveSite) noteAcked(slot api.Slot, key string, write ackedWrite) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.acked[slot] == nil {
		s.acked[slot] = make(map[string][]ackedWrite)
	}
	s.acked[slot][key] = append(s.acked[slot][key], write)
}

// injectBucketFaults takes the bucket away from all or from one node, for up to two rounds. Slots move meanwhile.
func (c *cluster) injectBucketFaults() {
	n := &nemesis{cluster: c, random: rand.New(rand.NewPCG(c.scenario.Seed, 20))}
	for end := time.Now().Add(c.scenario.Length); time.Now().Before(end); n.wait(archiveRound / 2) {
		isAway := &c.archive.isAway
		if n.random.IntN(2) == 0 {
			isAway = &n.one().lacksBucket
		}
		isAway.Store(true)
		n.wait(2 * archiveRound)
		isAway.Store(false)
	}
}

type requestIDKey struct{}

func (p *process) archiveConfig() *replication.ArchiveConfig {
	if p.scenario.Archive == "" {
		return nil
	}
	config := &replication.ArchiveConfig{
		HoldBytes: math.MaxInt64, RepairsWait: p.scenario.Archive == archiveKept, KeyOfAlarms: alarms.KeyOfRecord,
		Origin: func(ctx context.Context, _ api.Slot, _ []byte) (replication.Origin, error) {
			id, _ := ctx.Value(requestIDKey{}).(string)
			return replication.Origin{Requests: []string{id}}, nil
		},
	}
	if p.scenario.Archive == archiveLossy {
		config.HoldBytes = smallHold
	}
	return config
}

func (p *process) openShipper() {
	if p.scenario.Archive == "" {
		return
	}
	config := shipper.Config{Log: p.engine.Archiving(), Slots: 1 << slotBits, Alarms: alarmImages{p.alarms}}
	config.Logger = p.checker.transcript.logger(p.id)
	if p.scenario.isArchivedByKey() {
		config.State = p.entries
	}
	p.shipper = shipper.New(config)
	p.remote = p.archive.open(func() error {
		_ = pace.Sleep(p.ctx, 10*time.Millisecond)
		if !p.alive() || p.lacksBucket.Load() {
			return errBucketAway
		}
		return p.archive.reach()
	})
}

func (s scenario) isArchivedByKey() bool { return s.Seed%4 < 2 }

// exchangeArchive does what a registration or a beat does for the archive.
func (p *process) exchangeArchive() {
	if p.shipper == nil {
		return
	}
	var report api.ArchiveReport
	p.shipper.Report(&report)
	p.archive.uploads.Add(report.Uploads - p.reportedUploads)
	p.reportedUploads = report.Uploads
	p.shipper.Take(&shipper.Order{ArchiveOrder: p.archive.order(), Archive: p.remote})
}

// Keys implements shipper.Keys.
func (e *entries) Keys(slot api.Slot) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for key := range e.values(slot) {
			if !yield([]byte(key), nil) {
				return
			}
		}
	}
}

func (e *entries) values(slot api.Slot) map[string]string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return maps.Clone(e.table(slot).Values)
}

// View implements shipper.Keys.
func (e *entries) View(slot api.Slot, key []byte) (replication.View, error) {
	if value := e.get(slot, string(key)); value != "" {
		return io.NopCloser(strings.NewReader(value)).(replication.View), nil
	}
	return nil, fs.ErrNotExist
}

// Size implements shipper.Keys.
func (e *entries) Size(api.Slot, []byte) int64 { return 0 }

// alarmImages implements shipper.Keys.
type alarmImages struct{ store *alarms.Store }

func (a alarmImages) Keys(slot api.Slot) iter.Seq2[[]byte, error] { return a.store.KeysOf(slot) }
func (a alarmImages) Size(api.Slot, []byte) int64                 { return 0 }
func (a alarmImages) View(slot api.Slot, key []byte) (replication.View, error) {
	return a.store.ViewKey(slot, key)
}

// innerRecord returns the service's record, without the envelope that it may have.
func innerRecord(record []byte) []byte {
	if at := slices.Index(record[min(len(record), envelopeMin):], '{'); at >= 0 && record[0] == 0 {
		return record[envelopeMin+at:]
	}
	return record
}

// envelopeMin is how many bytes of an envelope precede the key. Keys and ids have no brace.
const envelopeMin = 12

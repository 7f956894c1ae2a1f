package controlplane

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/durable"
)

// unfoundedInterval is how often a member whose cluster is not founded yet checks again.
const unfoundedInterval = time.Second

// savedName matches the names of the files that snapshotSaver writes, and no others.
var savedName = regexp.MustCompile(`^stead-([0-9a-f]{8})-([0-9]+)-([0-9]+)-([0-9]{8}T[0-9]{6}Z)\.snapshot$`)

// snapshotSaver writes the member's state to a directory on a schedule. If that fails, it reports the failure and tries
// again at the next interval; the member keeps running.
type snapshotSaver struct {
	dir      string
	interval time.Duration
	keep     int // number of files
	state    func() *fsm.Cluster
	logger   *slog.Logger

	last *fsm.State // that of the first service, when this process saved last

	mu     sync.Mutex
	status api.SnapshotSchedule
}

func newSnapshotSaver(config Config, state func() *fsm.Cluster, logger *slog.Logger) *snapshotSaver {
	return &snapshotSaver{
		dir: config.SnapshotDir, interval: config.SnapshotEvery, keep: config.SnapshotKeep,
		state: state, logger: logger, status: api.SnapshotSchedule{On: config.SnapshotDir != ""},
	}
}

// Snapshots reports whether this member saves snapshots on a schedule, when it last did, and what failed.
func (s *snapshotSaver) Snapshots() api.SnapshotSchedule {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// run saves the state every interval until ctx ends.
func (s *snapshotSaver) run(ctx context.Context) {
	for {
		wait := s.interval
		if cluster := s.state(); cluster.First().Cluster == "" {
			wait = min(wait, unfoundedInterval)
		} else {
			s.record(s.save(cluster, time.Now()))
		}
		timer := time.NewTimer(wait)
		select {
		case <-ctx.Done():
			timer.Stop()
			return
		case <-timer.C:
		}
	}
}

// record updates the status after an attempt to save.
func (s *snapshotSaver) record(saved bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.status.Failures++
		s.status.Trouble = err.Error()
		s.logger.Error("cannot save a snapshot", "error", err)
		return
	}
	s.status.Trouble = ""
	if saved {
		s.status.Saved = time.Now()
	}
}

// save writes the state to a new file, unless it has not changed since the last one. After a crash the file is either
// complete or missing.
func (s *snapshotSaver) save(cluster *fsm.Cluster, now time.Time) (saved bool, err error) {
	state := cluster.First() // its index rises with each change of any service
	if s.last != nil && s.last.Index == state.Index && s.last.Generation == state.Generation {
		return false, nil
	}
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return false, fmt.Errorf("cannot create the snapshot directory: %w", err)
	}
	var encoded bytes.Buffer
	if err := cluster.Encode(&encoded); err != nil {
		return false, err
	}
	name := fmt.Sprintf("stead-%.8s-%d-%d-%s.snapshot", state.Cluster, state.Generation, state.Number, now.UTC().Format("20060102T150405Z"))
	if err := durable.WriteFile(filepath.Join(s.dir, name), encoded.Bytes()); err != nil {
		return false, err
	}
	s.last = state
	s.logger.Debug("snapshot saved", "file", name, "bytes", encoded.Len())
	return true, s.removeOldest(state.Cluster, name)
}

// removeOldest removes the oldest files of this cluster until keep are left, but never newest, which was just written.
// Files are ordered by ring version before time, because the clock may have been wrong. Files of other clusters, and files
// with other names, are left alone.
func (s *snapshotSaver) removeOldest(cluster api.ClusterID, newest string) error {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return fmt.Errorf("cannot list the snapshot directory: %w", err)
	}
	var older []string
	for _, entry := range entries {
		parts := savedName.FindStringSubmatch(entry.Name())
		if parts != nil && strings.HasPrefix(string(cluster), parts[1]) && entry.Name() != newest {
			older = append(older, entry.Name())
		}
	}
	slices.SortFunc(older, compareSaved)
	for _, name := range older[:max(0, len(older)+1-s.keep)] {
		if err := os.Remove(filepath.Join(s.dir, name)); err != nil {
			return fmt.Errorf("cannot remove an old snapshot: %w", err)
		}
	}
	return nil
}

// compareSaved orders file names by generation, then ring version, then time.
func compareSaved(a, b string) int {
	one, two := savedName.FindStringSubmatch(a), savedName.FindStringSubmatch(b)
	return cmp.Or(compareNumbers(one[2], two[2]), compareNumbers(one[3], two[3]), strings.Compare(one[4], two[4]))
}

// compareNumbers compares decimal numbers of any length that have no leading zeros.
func compareNumbers(a, b string) int {
	return cmp.Or(cmp.Compare(len(a), len(b)), strings.Compare(a, b))
}

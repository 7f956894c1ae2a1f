package sidecar

import (
	"cmp"
	"context"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlquery"
)

// PerKey says how the program of each key runs. NewPerKey returns one with defaults.
type PerKey = perkey.Settings

// NewPerKey returns a PerKey with every default filled in.
func NewPerKey() PerKey { return perkey.NewSettings() }

// RunHelper does not return if a sidecar has started this process as its helper. A program that lets operators query databases calls it
// first in main.
func RunHelper() { sqlquery.RunHelper() }

// releasesDir is the subdirectory of the data directory that has the files of releases.
const releasesDir = "releases"

// openReleases has the node say whether it takes releases.
func (s *Sidecar) openReleases(config *node.Config) error {
	dir, err := filepath.Abs(filepath.Join(config.DataDir, releasesDir))
	s.releases = releases.New(releases.Config{
		IsAllowed: s.config.PerKey.AllowDeploy, Dir: dir, Store: s.state, Security: config.Security, Logger: s.logger,
		HasSandbox: s.config.PerKey.Sandbox, IsWritable: os.Geteuid() == 0 && !s.config.PerKey.Sandbox && !s.config.PerKey.Confine,
		Reserve:    func(size uint64) uint64 { return fulldisk.Reserve(config.DiskReserve, size) },
		CheckImage: func(release api.Release, layers []string) error { return s.programs.CheckImage(release, layers) },
		Damaged: func(path string) {
			s.auditor.ReportVanished(audit.Loser{Path: path, Name: filepath.Base(path)}, "this file of a release has changed, is gone, or cannot be read")
		},
	})
	config.AuditFiles = func(ctx context.Context, slot api.Slot) ([]string, error) {
		differed, err := s.auditor.Check(ctx, slot)
		return append(differed, s.releases.Verify()...), err
	}
	if s.releases.IsAllowed {
		meta := map[string]string{api.MetaDeploy: "true"}
		if s.config.PerKey.Sandbox {
			meta[api.MetaImages], meta[api.MetaLikeDocker] = runtime.GOARCH, "true"
		}
		maps.Copy(meta, config.Meta)
		config.Meta = meta
	}
	config.KeySettings = releases.Settings{Host: s.releases}
	return err
}

// openPrograms prepares to run a program for each key. The node is open.
func (s *Sidecar) openPrograms(localPort string) error {
	dataDir, err := filepath.Abs(s.config.Node.DataDir)
	if err != nil {
		return err
	}
	settings := *s.config.PerKey
	if err := settings.CheckIsolation(); err != nil {
		return err
	}
	settings.KeepDeleted = cmp.Or(settings.KeepDeleted, perkey.KeepDeletedMin)
	s.programs, err = perkey.Open(perkey.Config{
		Settings: settings, Command: s.config.Command, HealthPath: s.config.HealthPath,
		StopTimeout: s.config.StopTimeout, MoveGrace: s.config.MoveGrace, Leaving: s.stopping,
		DataDir: dataDir, Aside: filepath.Join(dataDir, asideDir), Node: s.node, Store: s.state, Releases: s.releases, LocalPort: localPort,
		Auditor: s.auditor, Warn: s.warnings.Warn, Forget: s.forwarder.transport.Forget, Logger: s.logger,
		Machines: (&machineList{node: s.node}).list,
		Reserve:  func(size uint64) uint64 { return fulldisk.Reserve(s.config.Node.DiskReserve, size) },
	})
	s.forwarder.programs = s.programs
	s.reported.Store(s.programs)
	return err
}

// aroundRestore implements node.Hooks.AroundRestore. The sidecar serves no request before the programs are open.
func (s *Sidecar) aroundRestore(ctx context.Context, slot api.Slot, restore func() error) error {
	return s.programs.Restores.AroundRestore(ctx, slot, restore)
}

// beforeRestore implements node.Hooks.BeforeRestore.
func (s *Sidecar) beforeRestore(ctx context.Context, slot api.Slot, state io.Reader) error {
	return s.programs.Restores.BeforeRestore(ctx, slot, state)
}

// programReport may be called before the programs are open.
func (s *Sidecar) programReport() api.ProgramReport {
	if programs := s.reported.Load(); programs != nil {
		return programs.Report()
	}
	return api.ProgramReport{}
}

// programMetrics are 0 without --per-key.
func (s *Sidecar) programMetrics(registry *prometheus.Registry) {
	gauge(registry, "stead_sidecar_programs_awake", "Keys whose programs run.",
		func() float64 { return float64(s.programReport().Awake) })
	counter(registry, "stead_sidecar_program_starts_total", "Times that the program of a key was started.",
		func() float64 { return float64(s.programReport().Starts) })
	counter(registry, "stead_sidecar_program_crashes_total", "Times that the program of a key failed, or did not become ready.",
		func() float64 { return float64(s.programReport().Crashes) })
	gauge(registry, "stead_sidecar_program_memory_bytes", "Resident memory of the programs of keys, without what files back.",
		func() float64 { return float64(s.programReport().MemoryBytes) })
	cuts := func() (replicated, undone uint64) {
		if s.programs == nil {
			return 0, 0
		}
		return s.programs.Cuts()
	}
	counter(registry, "stead_sidecar_directory_changes_total", "Times that changes of a key's directory were replicated.",
		func() float64 { replicated, _ := cuts(); return float64(replicated) })
	counter(registry, "stead_sidecar_directory_undone_total", "Times that the program of a key was killed, and its last writes were undone.",
		func() float64 { _, undone := cuts(); return float64(undone) })
	counter(registry, "stead_sidecar_directory_evictions_total", "Times that the directory of a sleeping key was removed to free the disk.",
		func() float64 {
			if programs := s.reported.Load(); programs != nil {
				return float64(programs.Evictions.Load())
			}
			return 0
		})
}

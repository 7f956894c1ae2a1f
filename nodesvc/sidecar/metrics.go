package sidecar

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/processmetrics"
	"github.com/stead-io/stead/nodesvc/collector"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/filewarnings"
	"github.com/stead-io/stead/nodesvc/internal/state/memorystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite"
)

// meters are the sources of a mode's metrics. Every sidecar has all metrics: those of a source that is nil are 0.
type meters struct {
	restarts    func() uint64
	databases   func() sqlite.Stats
	warnings    *filewarnings.List
	audits      func() api.AuditReport
	memory      func() memorystate.Stats
	programs    func() api.ProgramReport
	directories func() directoryCounts
}

// directoryCounts count what has happened to the directories of programs.
type directoryCounts struct{ replicated, undone, evicted uint64 }

// newRegistry returns the metrics of the node and of the sidecar.
func newRegistry(env *environment, node *node.Node, m meters) *prometheus.Registry {
	registry := collector.Registry(node)
	registry.MustRegister(processmetrics.Certificate(env.config.Node.Security.TLS)...)
	gauge(registry, "stead_sidecar_tunnels", "Open tunnels: connections that changed to another protocol.",
		func() float64 { open, _ := env.tunnels.Counts(); return float64(open) })
	counter(registry, "stead_sidecar_tunnels_total", "Connections that changed to another protocol, such as WebSocket.",
		func() float64 { _, total := env.tunnels.Counts(); return float64(total) })
	counter(registry, "stead_sidecar_restarts_total", "Times that the service was restarted because its memory may have had outdated copies of its databases.",
		read(m.restarts, func(total uint64) float64 { return float64(total) }))
	m.addDatabases(registry)
	m.addWarnings(registry)
	m.addAudits(registry)
	m.addMemory(registry)
	m.addPrograms(registry)
	m.addDirectories(registry)
	return registry
}

func gauge(registry *prometheus.Registry, name, help string, read func() float64) {
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, read))
}

func counter(registry *prometheus.Registry, name, help string, read func() float64) {
	registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, read))
}

// read returns a function that reads one number from a source.
func read[T any](source func() T, number func(T) float64) func() float64 {
	if source == nil {
		return func() float64 { return 0 }
	}
	return func() float64 { return number(source()) }
}

func (m meters) addDatabases(registry *prometheus.Registry) {
	counter(registry, "stead_sidecar_sqlite_records_total", "Records with changed pages of SQLite databases that were replicated.",
		read(m.databases, func(stats sqlite.Stats) float64 { return float64(stats.Records) }))
	counter(registry, "stead_sidecar_sqlite_record_bytes_total", "Bytes in replicated records of SQLite databases.",
		read(m.databases, func(stats sqlite.Stats) float64 { return float64(stats.Bytes) }))
	counter(registry, "stead_sidecar_sqlite_undone_total", "Times that writes of the service were undone because they could not be replicated.",
		read(m.databases, func(stats sqlite.Stats) float64 { return float64(stats.Undone) }))
	counter(registry, "stead_sidecar_sqlite_placed_total", "Times that the databases of a key were put in place.",
		read(m.databases, func(stats sqlite.Stats) float64 { return float64(stats.Placed) }))
	gauge(registry, "stead_sidecar_sqlite_open_databases", "SQLite databases that the sidecar has open.",
		read(m.databases, func(stats sqlite.Stats) float64 { return float64(stats.Open) }))
}

func (m meters) addWarnings(registry *prometheus.Registry) {
	for _, kind := range api.FileWarningKinds {
		labels := prometheus.Labels{"kind": string(kind)}
		registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "stead_sidecar_file_warnings_total", ConstLabels: labels,
			Help: "Warnings about files of the service that are not replicated: set_aside, damaged, healed, unwatched, saved_late or unmatched.",
		}, func() float64 {
			if m.warnings == nil {
				return 0
			}
			return float64(m.warnings.Total(kind))
		}))
		registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "stead_sidecar_unreplicated_files", ConstLabels: labels,
			Help: "Files that are not replicated, or were set aside, and still exist; at most 2,000 of each kind are counted.",
		}, func() float64 {
			if m.warnings == nil {
				return 0
			}
			return float64(m.warnings.Report().CountOf(kind).Count)
		}))
	}
}

func (m meters) addAudits(registry *prometheus.Registry) {
	counter(registry, "stead_sidecar_audit_differences_total", "Times that an audit has found a file that differed from the replicated state.",
		read(m.audits, func(report api.AuditReport) float64 { return float64(report.Differences) }))
	gauge(registry, "stead_sidecar_audit_waiting", "Databases and directories of keys with writes that no audit has covered.",
		read(m.audits, func(report api.AuditReport) float64 { return float64(report.Waiting) }))
	gauge(registry, "stead_sidecar_audit_oldest_seconds", "Age of the oldest write that no audit has covered.",
		read(m.audits, func(report api.AuditReport) float64 { return float64(report.OldestSeconds) }))
}

func (m meters) addMemory(registry *prometheus.Registry) {
	counter(registry, "stead_sidecar_memory_changes_total", "States and records of the service's memory that were replicated.",
		read(m.memory, func(stats memorystate.Stats) float64 { return float64(stats.Changes) }))
	counter(registry, "stead_sidecar_memory_change_bytes_total", "Bytes in replicated states and records of the service's memory.",
		read(m.memory, func(stats memorystate.Stats) float64 { return float64(stats.Bytes) }))
	counter(registry, "stead_sidecar_memory_undone_total", "Times that changes of the service's memory were undone because they could not be replicated.",
		read(m.memory, func(stats memorystate.Stats) float64 { return float64(stats.Undone) }))
	counter(registry, "stead_sidecar_memory_loads_total", "Times that the service got the state of a key.",
		read(m.memory, func(stats memorystate.Stats) float64 { return float64(stats.Loads) }))
}

func (m meters) addPrograms(registry *prometheus.Registry) {
	gauge(registry, "stead_sidecar_programs_awake", "Keys whose programs run.",
		read(m.programs, func(report api.ProgramReport) float64 { return float64(report.Awake) }))
	counter(registry, "stead_sidecar_program_starts_total", "Times that the program of a key was started.",
		read(m.programs, func(report api.ProgramReport) float64 { return float64(report.Starts) }))
	counter(registry, "stead_sidecar_program_crashes_total", "Times that the program of a key failed, or did not become ready.",
		read(m.programs, func(report api.ProgramReport) float64 { return float64(report.Crashes) }))
	gauge(registry, "stead_sidecar_program_memory_bytes", "Resident memory of the programs of keys, without what files back.",
		read(m.programs, func(report api.ProgramReport) float64 { return float64(report.MemoryBytes) }))
}

func (m meters) addDirectories(registry *prometheus.Registry) {
	counter(registry, "stead_sidecar_directory_changes_total", "Times that changes of a key's directory were replicated.",
		read(m.directories, func(counts directoryCounts) float64 { return float64(counts.replicated) }))
	counter(registry, "stead_sidecar_directory_undone_total", "Times that the program of a key was killed, and its last writes were undone.",
		read(m.directories, func(counts directoryCounts) float64 { return float64(counts.undone) }))
	counter(registry, "stead_sidecar_directory_evictions_total", "Times that the directory of a sleeping key was removed to free the disk.",
		read(m.directories, func(counts directoryCounts) float64 { return float64(counts.evicted) }))
}

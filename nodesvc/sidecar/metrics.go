package sidecar

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/processmetrics"
	"github.com/stead-io/stead/nodesvc/collector"
	"github.com/stead-io/stead/nodesvc/internal/state/memorystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite"
)

// registry returns the metrics of the node and of the sidecar.
func (s *Sidecar) registry() *prometheus.Registry {
	registry := collector.Registry(s.node)
	registry.MustRegister(processmetrics.Certificate(s.config.Node.Security.TLS)...)
	gauge(registry, "stead_sidecar_tunnels", "Open tunnels: connections that changed to another protocol.",
		func() float64 { return float64(s.tunnels.open.Load()) })
	counter(registry, "stead_sidecar_tunnels_total", "Connections that changed to another protocol, such as WebSocket.",
		func() float64 { return float64(s.tunnels.total.Load()) })
	counter(registry, "stead_sidecar_restarts_total", "Times that the service was restarted because its memory may have had outdated copies of its databases.",
		func() float64 {
			if s.restarter == nil {
				return 0
			}
			return float64(s.restarter.Total())
		})
	s.databaseMetrics(registry)
	s.fileMetrics(registry)
	s.auditMetrics(registry)
	s.memoryMetrics(registry)
	s.programMetrics(registry)
	return registry
}

func gauge(registry *prometheus.Registry, name, help string, read func() float64) {
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, read))
}

func counter(registry *prometheus.Registry, name, help string, read func() float64) {
	registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, read))
}

// databaseMetrics are 0 without --sqlite.
func (s *Sidecar) databaseMetrics(registry *prometheus.Registry) {
	read := func(field func(sqlite.Stats) uint64) func() float64 {
		return func() float64 {
			if s.databases == nil {
				return 0
			}
			return float64(field(s.databases.Stats()))
		}
	}
	counter(registry, "stead_sidecar_sqlite_records_total", "Records with changed pages of SQLite databases that were replicated.",
		read(func(stats sqlite.Stats) uint64 { return stats.Records }))
	counter(registry, "stead_sidecar_sqlite_record_bytes_total", "Bytes in replicated records of SQLite databases.",
		read(func(stats sqlite.Stats) uint64 { return stats.Bytes }))
	counter(registry, "stead_sidecar_sqlite_undone_total", "Times that writes of the service were undone because they could not be replicated.",
		read(func(stats sqlite.Stats) uint64 { return stats.Undone }))
	counter(registry, "stead_sidecar_sqlite_placed_total", "Times that the databases of a key were put in place.",
		read(func(stats sqlite.Stats) uint64 { return stats.Placed }))
	gauge(registry, "stead_sidecar_sqlite_open_databases", "SQLite databases that the sidecar has open.",
		read(func(stats sqlite.Stats) uint64 { return stats.Open }))
}

// fileMetrics are 0 without --sqlite.
func (s *Sidecar) fileMetrics(registry *prometheus.Registry) {
	for _, kind := range api.FileWarningKinds {
		labels := prometheus.Labels{"kind": string(kind)}
		registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "stead_sidecar_file_warnings_total", ConstLabels: labels,
			Help: "Warnings about files of the service that are not replicated: set_aside, damaged, healed, outside_volumes, unwatched, saved_late or unmatched.",
		}, func() float64 {
			if s.warnings == nil {
				return 0
			}
			return float64(s.warnings.Total(kind))
		}))
		registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "stead_sidecar_unreplicated_files", ConstLabels: labels,
			Help: "Files that are not replicated, or were set aside, and still exist; at most 2,000 of each kind are counted.",
		}, func() float64 {
			if s.warnings == nil {
				return 0
			}
			return float64(s.warnings.Report().CountOf(kind).Count)
		}))
	}
}

// auditMetrics are 0 without --sqlite and --per-key.
func (s *Sidecar) auditMetrics(registry *prometheus.Registry) {
	report := func() (report api.AuditReport) {
		if s.auditor != nil {
			report = s.auditor.Report()
		}
		return report
	}
	counter(registry, "stead_sidecar_audit_differences_total", "Times that an audit has found a file that differed from the replicated state.",
		func() float64 { return float64(report().Differences) })
	gauge(registry, "stead_sidecar_audit_waiting", "Databases and directories of keys with writes that no audit has covered.",
		func() float64 { return float64(report().Waiting) })
	gauge(registry, "stead_sidecar_audit_oldest_seconds", "Age of the oldest write that no audit has covered.",
		func() float64 { return float64(report().OldestSeconds) })
}

// memoryMetrics are 0 without --memory-state.
func (s *Sidecar) memoryMetrics(registry *prometheus.Registry) {
	read := func(field func(memorystate.Stats) uint64) func() float64 {
		return func() float64 {
			if s.memory == nil {
				return 0
			}
			return float64(field(s.memory.Stats()))
		}
	}
	counter(registry, "stead_sidecar_memory_changes_total", "States and records of the service's memory that were replicated.",
		read(func(stats memorystate.Stats) uint64 { return stats.Changes }))
	counter(registry, "stead_sidecar_memory_change_bytes_total", "Bytes in replicated states and records of the service's memory.",
		read(func(stats memorystate.Stats) uint64 { return stats.Bytes }))
	counter(registry, "stead_sidecar_memory_undone_total", "Times that changes of the service's memory were undone because they could not be replicated.",
		read(func(stats memorystate.Stats) uint64 { return stats.Undone }))
	counter(registry, "stead_sidecar_memory_loads_total", "Times that the service got the state of a key.",
		read(func(stats memorystate.Stats) uint64 { return stats.Loads }))
}

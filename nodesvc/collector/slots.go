package collector

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// slotMetrics are the metrics of nodes that replicate a Service.
var slotMetrics = []struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(*replication.Stats) float64
}{
	{describe("updates_total", "Finished updates."), prometheus.CounterValue,
		func(s *replication.Stats) float64 { return float64(s.Updates) }},
	{describe("updates_unknown_total", "Updates whose outcome is unknown."), prometheus.CounterValue,
		func(s *replication.Stats) float64 { return float64(s.Unknown) }},
	{describe("reads_total", "Finished reads."), prometheus.CounterValue,
		func(s *replication.Stats) float64 { return float64(s.Reads) }},
	{describe("updates_parked", "Updates and reads of the service that wait for a slot."), prometheus.GaugeValue,
		func(s *replication.Stats) float64 { return float64(s.Parked) }},
	{describe("epochs_refused_total", "Messages of other nodes that were refused because their epoch has ended."), prometheus.CounterValue,
		func(s *replication.Stats) float64 { return float64(s.EpochsRefused) }},
	{describe("replication_lag_records", "Records that the slowest replica in sync of any slot has not acknowledged yet."), prometheus.GaugeValue,
		func(s *replication.Stats) float64 { return float64(s.LagRecords) }},
	{describe("replication_lag_bytes", "Bytes of the records that the slowest replica in sync of any slot has not acknowledged yet."), prometheus.GaugeValue,
		func(s *replication.Stats) float64 { return float64(s.LagBytes) }},
	{describe("slots_backed", "Slots that the node is a follower in sync of."), prometheus.GaugeValue,
		func(s *replication.Stats) float64 { return float64(s.Followers) }},
	{describe("slots_joining", "Slots that are being copied to the node."), prometheus.GaugeValue,
		func(s *replication.Stats) float64 { return float64(s.Joining) }},
	{describe("copied_out_bytes_total", "Bytes of slots copied to other nodes."), prometheus.CounterValue,
		func(s *replication.Stats) float64 { return float64(s.BytesOut) }},
	{describe("copied_in_bytes_total", "Bytes of slots copied from other nodes."), prometheus.CounterValue,
		func(s *replication.Stats) float64 { return float64(s.BytesIn) }},
	{describe("copies_out_total", "Slots copied to other nodes."), prometheus.CounterValue,
		func(s *replication.Stats) float64 { return float64(s.CopiesOut) }},
	{describe("copies_in_total", "Slots copied from other nodes."), prometheus.CounterValue,
		func(s *replication.Stats) float64 { return float64(s.CopiesIn) }},
	{describe("hand_overs_total", "Slots that this node handed over to another primary."), prometheus.CounterValue,
		func(s *replication.Stats) float64 { return float64(s.HandOvers) }},
	{describe("hand_overs_backed_off_total", "Handovers that were postponed because requests did not end."), prometheus.CounterValue,
		func(s *replication.Stats) float64 { return float64(s.HandOversBacked) }},
	{describe("proposals_total", "Slot configurations proposed to the control plane."), prometheus.CounterValue,
		func(s *replication.Stats) float64 { return float64(s.Proposals) }},
	{describe("proposals_refused_total", "Slot configurations that the control plane refused."), prometheus.CounterValue,
		func(s *replication.Stats) float64 { return float64(s.Refused) }},
	{describe("disk_full", "1 while a disk of the node, or that of its service's databases, is nearly full."), prometheus.GaugeValue,
		func(s *replication.Stats) float64 {
			if s.DiskFull {
				return 1
			}
			return 0
		}},
}

var freezeDesc = describe("freeze_seconds", "How long slots served no requests during their handover.")

func collectSlots(stats nodesvc.Stats, out chan<- prometheus.Metric) {
	replicated := stats.Replication
	for _, metric := range slotMetrics {
		out <- prometheus.MustNewConstMetric(metric.desc, metric.kind, metric.value(replicated))
	}
	out <- freezes(replicated)
}

func freezes(stats *replication.Stats) prometheus.Metric {
	bounds := make([]float64, len(replication.FreezeBuckets))
	for i, bound := range replication.FreezeBuckets {
		bounds[i] = bound.Seconds()
	}
	return histogram(freezeDesc, bounds, stats.Freezes[:], stats.FreezeSum)
}

// histogram returns a histogram of durations. counts has one value for each bound, and one for what is above the last one. In Prometheus,
// each bucket includes the counts of all lower ones.
func histogram(desc *prometheus.Desc, bounds []float64, counts []uint64, sum time.Duration) prometheus.Metric {
	buckets := make(map[float64]uint64, len(bounds))
	total := uint64(0)
	for i, bound := range bounds {
		total += counts[i]
		buckets[bound] = total
	}
	return prometheus.MustNewConstHistogram(desc, total+counts[len(bounds)], sum.Seconds(), buckets)
}

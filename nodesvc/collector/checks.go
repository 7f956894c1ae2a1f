package collector

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
)

var (
	comparisonsDesc = prometheus.NewDesc("stead_node_comparisons_total",
		"Comparisons of the replicas of slots that the node serves, by outcome: same, repairing, differs or incomplete.", []string{"outcome"}, nil)
	differingDesc   = describe("slots_differing", "Slots of the node whose replicas differed when they were last compared.")
	checkBehindDesc = describe("check_behind_seconds", "How far the background check of files and replicas is behind its schedule.")
	repairsDesc     = describe("recent_repairs", "Times that the node has repaired damaged files of its data directory in the last 24 hours.")
)

func describeChecks(out chan<- *prometheus.Desc) {
	out <- comparisonsDesc
	out <- differingDesc
	out <- checkBehindDesc
	out <- repairsDesc
}

func collectChecks(stats nodesvc.Stats, out chan<- prometheus.Metric) {
	for i, outcome := range api.CheckOutcomes {
		out <- prometheus.MustNewConstMetric(comparisonsDesc, prometheus.CounterValue, float64(stats.Comparisons[i]), string(outcome))
	}
	out <- prometheus.MustNewConstMetric(differingDesc, prometheus.GaugeValue, float64(stats.Differing))
	out <- prometheus.MustNewConstMetric(checkBehindDesc, prometheus.GaugeValue, stats.CheckBehind.Seconds())
	out <- prometheus.MustNewConstMetric(repairsDesc, prometheus.GaugeValue, float64(stats.Repairs))
}

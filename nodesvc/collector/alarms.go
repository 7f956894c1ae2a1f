package collector

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/stead-io/stead/nodesvc/internal/alarms"
)

// alarmMetrics say how many alarms there are now, in the slots that the node serves.
var alarmMetrics = []struct {
	desc  *prometheus.Desc
	value func(*alarms.Stats) int64
}{
	{describe("alarms_waiting", "Alarms that are to be sent, also those that are late or failing."), func(s *alarms.Stats) int64 { return s.Waiting }},
	{describe("alarms_late", "Keys with an alarm that has been due for more than 10 s, up to 10,000."), func(s *alarms.Stats) int64 { return s.Late }},
	{describe("alarms_failing", "Alarms that have failed, and will be sent again."), func(s *alarms.Stats) int64 { return s.Failing }},
	{describe("alarms_dead", "Alarms that have failed in all attempts."), func(s *alarms.Stats) int64 { return s.Dead }},
	{describe("alarms_paused", "Slots and keys whose alarms an operator has paused."), func(s *alarms.Stats) int64 { return s.Paused }},
}

var (
	attemptsDesc = prometheus.NewDesc("stead_node_alarm_attempts_total", "Alarms that were sent to the service, by outcome: done or failed.",
		[]string{"outcome"}, nil)
	latenessDesc = describe("alarm_lateness_seconds", "How long alarms had been due when they were first sent.")
)

func describeAlarms(out chan<- *prometheus.Desc) {
	for _, metric := range alarmMetrics {
		out <- metric.desc
	}
	out <- attemptsDesc
	out <- latenessDesc
}

func collectAlarms(stats *alarms.Stats, out chan<- prometheus.Metric) {
	for _, metric := range alarmMetrics {
		out <- prometheus.MustNewConstMetric(metric.desc, prometheus.GaugeValue, float64(metric.value(stats)))
	}
	out <- prometheus.MustNewConstMetric(attemptsDesc, prometheus.CounterValue, float64(stats.Sent), "done")
	out <- prometheus.MustNewConstMetric(attemptsDesc, prometheus.CounterValue, float64(stats.Failed), "failed")
	out <- histogram(latenessDesc, alarms.LatenessBounds[:], stats.Lateness[:], stats.LatenessSum)
}

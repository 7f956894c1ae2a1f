package liveness

import (
	"cmp"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// alarmsFresh is how long a node's report about alarms is used. Nodes send one every 2 s.
const alarmsFresh = movesFresh

// alarmsReport is what a node said last about the alarms in its slots.
type alarmsReport struct {
	at     time.Time
	report api.AlarmReport
}

// RecordAlarms records a node's report about its alarms.
func (t *Tracker) RecordAlarms(id api.NodeID, now time.Time, report api.AlarmReport) {
	t.record(id).alarms = alarmsReport{now, report}
}

// Alarms sums up what the nodes have reported about their alarms in the last alarmsFresh.
func (t *Tracker) Alarms(now time.Time) api.AlarmSummary {
	sum := api.AlarmSummary{Nodes: []api.NodeAlarms{}, Examples: []api.Alarm{}}
	for id, node := range t.nodes {
		report := node.alarms.report
		if report.AlarmCounts == (api.AlarmCounts{}) || now.Sub(node.alarms.at) >= alarmsFresh {
			continue
		}
		sum.Add(report.AlarmCounts)
		sum.Nodes = append(sum.Nodes, api.NodeAlarms{ID: id, AlarmCounts: report.AlarmCounts})
		for _, example := range report.Examples {
			example.Node = id
			sum.Examples = append(sum.Examples, example)
		}
	}
	slices.SortFunc(sum.Nodes, func(a, b api.NodeAlarms) int { return cmp.Compare(a.ID, b.ID) })
	sum.Examples = limitExamples(sum.Examples)
	return sum
}

// limitExamples returns the examples in the order in which they need attention, with at most api.AlarmSummaryMax of each status.
func limitExamples(examples []api.Alarm) []api.Alarm {
	slices.SortFunc(examples, func(a, b api.Alarm) int {
		return cmp.Or(
			cmp.Compare(slices.Index(api.AlarmsAttention, a.Status), slices.Index(api.AlarmsAttention, b.Status)),
			a.At.Compare(b.At), cmp.Compare(a.Key, b.Key), cmp.Compare(a.Name, b.Name),
		)
	})
	ofStatus := make(map[api.AlarmStatus]int)
	return slices.DeleteFunc(examples, func(example api.Alarm) bool {
		ofStatus[example.Status]++
		return ofStatus[example.Status] > api.AlarmSummaryMax
	})
}

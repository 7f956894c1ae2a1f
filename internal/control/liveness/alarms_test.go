package liveness

import (
	"fmt"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// TestAlarms: the sum has the recent reports of all nodes, and the examples that need attention first.
func TestAlarms(t *testing.T) {
	tracker := NewTracker(start)
	f := func(after time.Duration, want string) {
		t.Helper()
		sum := tracker.Alarms(start.Add(after))
		got := fmt.Sprint(sum.AlarmCounts, sum.Nodes)
		for _, example := range sum.Examples {
			got += fmt.Sprintf(" %s %s on %s", example.Status, example.Name, example.Node)
		}
		if got != want {
			t.Errorf("after %v: got %s, want %s", after, got, want)
		}
	}
	f(0, "{0 0 0 0 0} []")
	tracker.RecordAlarms("n2", start, api.AlarmReport{Waiting: 5, Failing: 1, Examples: []api.Alarm{{Name: "a", Status: api.AlarmFailing}}})
	tracker.RecordAlarms("n1", start.Add(time.Second), api.AlarmReport{Waiting: 2, Dead: 1, Examples: []api.Alarm{{Name: "b", Status: api.AlarmDead}}})
	tracker.RecordAlarms("n3", start, api.AlarmReport{})
	f(time.Second, "{7 0 1 1 0} [{n1 {2 0 0 1 0}} {n2 {5 0 1 0 0}}] dead b on n1 failing a on n2")
	f(alarmsFresh, "{2 0 0 1 0} [{n1 {2 0 0 1 0}}] dead b on n1")
	many := make([]api.Alarm, api.AlarmSummaryMax+5)
	for i := range many {
		many[i] = api.Alarm{Name: fmt.Sprint(i), Status: api.AlarmDead, At: start.Add(time.Duration(-i) * time.Second)}
	}
	tracker.RecordAlarms("n3", start, api.AlarmReport{Dead: 25, Examples: many})
	if sum := tracker.Alarms(start); len(sum.Examples) != api.AlarmSummaryMax+1 || sum.Examples[1].Name != "24" {
		t.Errorf("%d examples, second %+v", len(sum.Examples), sum.Examples[1])
	}
}

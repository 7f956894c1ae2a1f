package nodesvc_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// TestBeatsReportAlarms: heartbeats have the number of alarms, and examples of those that need attention, without the content of requests.
func TestBeatsReportAlarms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		control, reports := newManagedControl(1), make(chan api.AlarmReport, 1)
		control.onBeat = func(beat api.Beat) {
			if beat.Alarms != nil && beat.Alarms.Dead > 0 {
				select {
				case reports <- *beat.Alarms:
				default:
				}
			}
		}
		node := openOnlyNode(t, control, "", &alarmLog{fail: 1})
		defer node.close(t)
		alarm := api.Alarm{Name: "expire", Path: "/carts/7", Body: "secret", Attempts: 1}
		for _, alarm.In = range []float64{0, 3600} {
			if err := node.Schedule(t.Context(), []byte("acme"), alarm); err != nil {
				t.Fatal(err)
			}
			alarm.Name = "later"
		}
		select {
		case report := <-reports:
			example := report.Examples[0]
			if report.AlarmCounts != (api.AlarmCounts{Waiting: 1, Dead: 1}) || len(report.Examples) != 1 ||
				example.Name != "expire" || example.Key != "acme" || example.Error != "status 500: not now" || example.Body != "" {
				t.Errorf("%+v", report)
			}
		case <-time.After(wait.Limit):
			t.Fatal("no heartbeat reports the dead alarm")
		}
	})
}

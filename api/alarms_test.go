package api

import (
	"testing"
	"time"
)

func TestNormalizeAlarm(t *testing.T) {
	now := time.Date(2030, 1, 1, 12, 0, 0, 1, time.UTC)
	f := func(alarm Alarm, at string) {
		t.Helper()
		alarm.Name, alarm.Path = "x", "/"
		if problem := alarm.Normalize(now); problem != nil {
			t.Error(problem)
		}
		if got := alarm.At.Format(time.RFC3339Nano); got != at || alarm.In != 0 || alarm.Method != "POST" || alarm.Attempts != AlarmAttempts {
			t.Errorf("%+v, want it at %s", alarm, at)
		}
	}
	f(Alarm{}, "2030-01-01T12:00:00.001Z") // never before its time
	f(Alarm{Method: "post"}, "2030-01-01T12:00:00.001Z")
	f(Alarm{In: 1.5}, "2030-01-01T12:00:01.501Z")
	f(Alarm{At: now.Add(-time.Hour)}, "2030-01-01T11:00:00.001Z")
	f(Alarm{At: now.Truncate(time.Second).In(time.FixedZone("", 3600))}, "2030-01-01T12:00:00Z")
}

package httpapi

import (
	"context"
	"encoding/json"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
)

// alarmControl is a leader that knows of one dead alarm.
type alarmControl struct{ allParts }

func (alarmControl) KeyAlarms(time.Time) (api.AlarmSummary, *api.Problem) {
	return api.AlarmSummary{
		Dead: 1, Nodes: []api.NodeAlarms{},
		Examples: []api.Alarm{{Name: "expire", Key: "acme", Path: "/carts/acme", Status: api.AlarmDead, Error: "status 500: acme", Node: "n1", Failures: 3}},
	}, nil
}

// TestKeyAlarmsOfReaders: only operators see what an alarm tells about the service's data.
func TestKeyAlarmsOfReaders(t *testing.T) {
	f := func(role transport.Role, details bool) {
		t.Helper()
		r := httptest.NewRequest("GET", "/v1/alarms", nil)
		if role != "" {
			r = r.WithContext(context.WithValue(r.Context(), callerKey{}, transport.Identity{Role: role, Name: "bob"}))
		}
		w := httptest.NewRecorder()
		if err := (&alarmRoutes{beats: alarmControl{}}).showAlarms(w, r); err != nil {
			t.Fatal(err)
		}
		var summary api.AlarmSummary
		if err := json.Unmarshal(w.Body.Bytes(), &summary); err != nil || summary.Dead != 1 || summary.Examples[0].Node != "n1" {
			t.Errorf("%s: %v in %s", role, err, w.Body)
		}
		if strings.Contains(w.Body.String(), "acme") != details || strings.Contains(w.Body.String(), "expire") != details {
			t.Errorf("%s gets %s", role, w.Body)
		}
	}
	f("", true)
	f(transport.RoleOperator, true)
	f(transport.RoleReader, false)
	f(transport.RoleProxy, false)
}

// TestLimitAlarms: a node cannot make the leader keep much, or something that is no alarm.
func TestLimitAlarms(t *testing.T) {
	limitAlarms(nil)
	report := &api.AlarmReport{Waiting: -1, Dead: 9}
	valid := api.Alarm{Name: "a", Key: "acme", Status: api.AlarmDead, Path: "/" + strings.Repeat("x", 5000), Body: "secret", Headers: map[string]string{"A": "b"}}
	for _, edit := range []func(*api.Alarm){
		func(a *api.Alarm) { a.Name = "" }, func(a *api.Alarm) { a.Key = "a b" }, func(a *api.Alarm) { a.Status = api.AlarmWaiting },
	} {
		invalid := valid
		edit(&invalid)
		report.Examples = append(report.Examples, invalid)
	}
	for range api.AlarmExamplesMax + 3 {
		report.Examples = append(report.Examples, valid)
	}
	limitAlarms(report)
	if report.Waiting != 0 || report.Dead != 9 || len(report.Examples) != api.AlarmExamplesMax {
		t.Fatalf("%+v", report)
	}
	if kept := report.Examples[0]; kept.Body != "" || kept.Headers != nil || len(kept.Path) > 100 || kept.Name != "a" {
		t.Errorf("%+v", kept)
	}
}

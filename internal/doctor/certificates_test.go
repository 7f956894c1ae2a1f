package doctor

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func TestCertificates(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now()
	f := func(renews float64, static bool, overdue, ends time.Duration, want Level) {
		t.Helper()
		r := &report{}
		checkCertificates(&Facts{
			Cluster: &api.Cluster{Time: now}, Members: []Member{{Series: Series{"stead_control_renews_certificates": renews}}},
			Certificates: []Certificate{{Static: static, Ends: now.Add(ends), Overdue: now.Add(overdue)}},
		}, r)
		if got := Worst(r.lines()); got != want {
			t.Errorf("%v, want %v", r.lines(), want)
		}
	}
	f(0, false, -day, 31*day, OK)
	f(0, false, day, 29*day, Warn)
	f(1, false, time.Minute, 2*time.Minute, OK)
	f(1, true, time.Minute, 2*time.Minute, Warn)
	f(1, false, -time.Minute, 29*day, Warn)
	f(1, false, -day, -time.Second, Fail)
}

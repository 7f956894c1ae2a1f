package doctor

import (
	"testing"

	"github.com/stead-io/stead/api"
)

func TestStraySessions(t *testing.T) {
	f := func(want string, counts ...api.StraySessions) {
		t.Helper()
		facts, r := healthy(), &report{}
		facts.Proxies = &api.ProxyList{}
		for _, strays := range counts {
			strays.Header = "X-Id"
			facts.Proxies.Proxies = append(facts.Proxies.Proxies, api.Proxy{Strays: &strays})
		}
		reportStraySessions(facts, r)
		got := ""
		for _, finding := range r.lines() {
			if finding.Level > OK {
				got += finding.Do
			}
		}
		if got != want {
			t.Errorf("%v: got %q, want %q", counts, got, want)
		}
	}
	f("stead cluster set sessions=header:X-Id", api.StraySessions{Requests: 3, Refused: 3}, api.StraySessions{Requests: 2, Refused: 2})
	f("", api.StraySessions{Requests: 4, Refused: 4})
	f("", api.StraySessions{Requests: 100, Refused: 30})
}

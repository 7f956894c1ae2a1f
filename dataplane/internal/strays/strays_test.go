package strays

import (
	"fmt"
	"testing"
	"time"
)

func TestReport(t *testing.T) {
	f := func(atHome, away int, later time.Duration, want string) {
		t.Helper()
		var w Watch
		now := time.Unix(1e9, 0)
		for id := range uint64(4) {
			w.Issue(id, "n1", "X-Id")
		}
		w.Count(0, "n1", atHome, now)
		w.Count(1, "n2", away, now)
		w.Count(2, "n3", away, now)
		w.Count(2, "n3", 404, now)        // only the first request counts
		w.Count(3+idsMax, "n2", 404, now) // no node has issued this id
		if got := fmt.Sprint(w.Report(now.Add(later))); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	f(200, 404, 0, "&{X-Id 2 2}")
	f(200, 400, 0, "&{X-Id 2 2}")
	f(200, 200, 0, "&{X-Id 2 0}")
	f(404, 404, 0, "<nil>")
	f(200, 404, time.Hour, "<nil>")
}

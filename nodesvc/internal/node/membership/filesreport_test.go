package membership

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// TestFilesReport: a heartbeat has the report when it has changed, and at intervals.
func TestFilesReport(t *testing.T) {
	current, start := &api.FileReport{}, time.Now()
	r := filesReport{read: func() *api.FileReport { return current }}
	f := func(after time.Duration, want *api.FileReport) {
		t.Helper()
		if got := r.next(start.Add(after)); got != want {
			t.Errorf("after %v: %v, want %v", after, got, want)
		}
	}
	f(0, current)
	f(time.Second, nil)
	f(filesInterval, current)
	current = &api.FileReport{}
	f(filesInterval, current)
}

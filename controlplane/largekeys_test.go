package controlplane

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func TestHistoryGetsOnlyNewsOfLargeKeys(t *testing.T) {
	var history largeKeyHistory
	now := time.Now()
	f := func(after time.Duration, state api.SizeState, want bool) {
		t.Helper()
		now = now.Add(after)
		key, isNews := history.next([]api.LargeKey{{Key: "acme", State: state}}, now)
		if isNews {
			history.add(key, now)
		}
		if isNews != want {
			t.Errorf("%s after %v: news %v", state, after, isNews)
		}
	}
	f(0, api.SizeNear, true)
	f(time.Second, api.SizeNear, false)
	f(time.Second, api.SizeKilled, true)
	f(time.Second, api.SizeRefused, false)
	for range 5 { // it stays named
		f(largeKeyMemory/2, api.SizeKilled, false)
	}
	f(2*largeKeyMemory, api.SizeNear, true)
	f(time.Second, "unknown", false)
}

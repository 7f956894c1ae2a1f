package liveness

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func TestChangePace(t *testing.T) {
	var pace ChangePace
	start := time.UnixMilli(0)
	left := 1000
	expect := func(after, want time.Duration) {
		t.Helper()
		got, known := pace.TimeLeft(7, left, start.Add(after))
		if known != (want > 0) || got.Round(time.Second) != want {
			t.Errorf("after %v with %d slots left: %v, %v, want %v", after, left, got, known, want)
		}
	}
	expect(0, 0)
	for second := range 20 {
		pace.Record(map[api.ChangeID]int{7: left}, start.Add(time.Duration(second)*time.Second))
		if second == 0 {
			expect(500*time.Millisecond, 0) // too early
		}
		left -= 10
	}
	expect(20*time.Second, 80*time.Second)
	for second := 20; second < 40; second++ { // nothing moves any more
		pace.Record(map[api.ChangeID]int{7: left}, start.Add(time.Duration(second)*time.Second))
	}
	expect(40*time.Second, 0)
	pace.Record(nil, start.Add(40*time.Second))
	if len(pace.changes) != 0 {
		t.Error("a change that has ended is not forgotten")
	}
}

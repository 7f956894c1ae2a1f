package pace

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

const ms = time.Millisecond

func TestAlign(t *testing.T) {
	f := func(pause, sinceOrigin, want time.Duration) {
		t.Helper()
		if got := align(pause, sinceOrigin); got != want {
			t.Errorf("%v at %v: got %v, want %v", pause, sinceOrigin, got, want)
		}
	}
	f(250*ms, 0, 250*ms)
	f(250*ms, 1003*ms, 247*ms)
	f(250*ms, 1249*ms, 1*ms)
	f(50*ms, 1203*ms, 47*ms)
	f(time.Minute, 1249*ms, time.Minute-249*ms)
	f(300*ms, 1000*ms, 250*ms)
	f(0, 1003*ms, 0)
	f(300*ms, -time.Hour, 300*ms)
}

// Jobs that start at different times and have different intervals wake the process only four times a second.
func TestTickersShareWakeUps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer func(before time.Time) { origin = before }(origin)
		origin = time.Now()
		for _, interval := range []time.Duration{250 * ms, 500 * ms, time.Second, 5 * time.Second} {
			time.Sleep(37 * ms)
			ticker := NewTicker(interval)
			first, second := <-ticker.C, <-ticker.C
			ticker.Stop()
			if first.Sub(origin)%grid != 0 || second.Sub(first) != interval {
				t.Errorf("every %v: ticks at %v and %v", interval, first.Sub(origin), second.Sub(origin))
			}
		}
	})
}

func TestSlowReceiverMissesTicks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ticker := NewTicker(time.Second)
		time.Sleep(3500 * ms)
		got := []time.Duration{(<-ticker.C).Sub(began), (<-ticker.C).Sub(began)}
		if want := []time.Duration{time.Second, 4 * time.Second}; !slices.Equal(got, want) {
			t.Errorf("got ticks at %v, want %v", got, want)
		}
		ticker.Stop()
		time.Sleep(time.Minute)
		if len(ticker.C) > 0 {
			t.Error("it ticks after Stop")
		}
	})
}

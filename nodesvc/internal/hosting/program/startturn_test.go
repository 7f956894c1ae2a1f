package program

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestTurnEndsWhenTheProgramWaits(t *testing.T) {
	f := func(states string, want time.Duration) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			turn, end := context.WithTimeout(t.Context(), turnMax)
			defer end()
			began, looks := time.Now(), 0
			awaitWaiting(turn, func() bool {
				state := states[looks%len(states)]
				looks++
				return state == 'R'
			})
			if got := time.Since(began); got != want {
				t.Errorf("%s: the turn has lasted %v, want %v", states, got, want)
			}
		})
	}
	f("S", 3*turnInterval)
	f("RRSSS", 5*turnInterval)
	f("RSS", turnMax)
}

package forward

import (
	"testing"
	"time"
)

func TestMovingCall(t *testing.T) {
	// Each step is a search, unaryGap after the last one: . the slot has not moved, m it has, s and the call behaves like a stream.
	f := func(steps string, wantOver bool) {
		t.Helper()
		var m movingCall
		for i, step := range steps {
			isOver := m.isOver(step != '.', step == 's', time.Unix(1, 0).Add(time.Duration(i)*unaryGap), 5*unaryGap)
			if isOver != (wantOver && i == len(steps)-1) {
				t.Errorf("%s: step %d returns %v", steps, i, isOver)
			}
		}
	}
	f("........", false)
	f(".ss", true)
	f("msmsm", false)
	f("mmmmmm", true)
	f("mmmms.smmmm", false)
}

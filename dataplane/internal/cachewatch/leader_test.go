package cachewatch

import (
	"testing"
	"testing/synctest"
	"time"
)

// Another proxy may have a newer ring, and issue the tag of a node that has joined since the last beat.
func TestOnlyALaterBeatConfirmsTheRing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLeader("p1", nil)
		l.ConfirmRing(time.Now())
		arrived := time.Now().Add(time.Millisecond)
		if l.AwaitConfirmation(arrived, nil, nil) || l.IsRingCurrent() {
			t.Error("a beat from before the request has confirmed the ring")
		}
		l.ConfirmRing(time.Now())
		arrived = time.Now()
		time.AfterFunc(time.Second, func() { l.ConfirmRing(time.Now()) })
		if !l.AwaitConfirmation(arrived, nil, nil) {
			t.Error("a later beat has not confirmed the ring")
		}
	})
}

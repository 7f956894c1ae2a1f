package replication

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A replica that is late stays in sync as long as its node acknowledges records of other slots, or for a shorter time if only its
// connection works, or if the record is large, or if this process was suspended. But not forever.
func TestLateAcknowledgements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		n1, n2 := nodes[0], nodes[1].self
		tc.want(7, "n1", "n2")
		n1.put(t, 7, "a", "1")
		s, timeout := n1.slots.get(7), n1.options.AckTimeout
		n1.stop() // the test says when the process was suspended
		resumed := time.Unix(0, 0)
		f := func(owesFor, lastAck, lastReceived time.Duration, record int, silent bool) {
			t.Helper()
			s.mu.Lock()
			defer s.mu.Unlock()
			now, r, tail := time.Now(), s.primary.replicas.get(n2), s.log.tail
			defer func(before progress) { *r, s.log.tail = before, tail }(*r)
			entry := s.log.newEntry(1, recordService, []byte(strings.Repeat("x", record)))
			s.log.tail, r.owesSince = append(tail[:len(tail):len(tail)], entry), now.Add(-owesFor)
			n1.peers.acked.add(n2.Node, now.Add(-lastAck))
			n1.received.Store(now.Add(-lastReceived).UnixNano())
			n1.peers.suspensions.lastRun.Store(now.UnixNano())
			n1.peers.suspensions.end.Store(resumed.UnixNano())
			if got := s.primary.replicaStatus(n2, now).Silent; got != silent {
				t.Errorf("late by %v, other records acknowledged %v ago, received %v ago, %d bytes: silent %v", owesFor, lastAck, lastReceived, record, got)
			}
		}
		f(timeout/2, time.Hour, time.Hour, 1, false)
		f(3*timeout/2, time.Hour, time.Hour, 1, true)
		f(3*timeout/2, time.Hour, timeout/2, 1, false)
		f(3*timeout, time.Hour, timeout/2, 1, true)
		f(3*timeout, timeout/2, time.Hour, 1, false)
		f(3*timeout/2, time.Hour, time.Hour, 16<<20, false)
		f(6*timeout, timeout/2, timeout/2, 1, true)
		f(20*timeout, timeout/2, timeout/2, 16<<20, true)
		resumed = time.Now()
		f(3*timeout, time.Hour, time.Hour, 1, false)
	})
}

// A process was suspended if it did not run for a while.
func TestSuspensions(t *testing.T) {
	var s suspensions
	start := time.Unix(1000, 0)
	f := func(at time.Duration, lastEnd time.Duration) {
		t.Helper()
		now := start.Add(at)
		if got := s.lastEnd(now); !got.Equal(start.Add(lastEnd)) && lastEnd > 0 || lastEnd == 0 && !got.Before(start) {
			t.Errorf("after %v the last suspension ended at %v", at, got)
		}
		s.running(now)
	}
	f(0, 0)
	f(10*time.Millisecond, 0)
	f(2*time.Second, 2*time.Second)
	f(2010*time.Millisecond, 2*time.Second)
}

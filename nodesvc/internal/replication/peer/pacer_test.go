package peer

import (
	"testing"
	"time"
)

// Bulk data waits while more is in flight than the link takes within queueDelay and a round trip.
func TestRoomOfLink(t *testing.T) {
	f := func(l link, size int, pause time.Duration) {
		t.Helper()
		if gotSize, gotPause := l.room(); gotSize != size || gotPause != pause {
			t.Errorf("%+v: %d bytes after %v, want %d after %v", l, gotSize, gotPause, size, pause)
		}
	}
	const slow, fast, trip = 1_250_000, 125_000_000, 2 * time.Millisecond // 10 Mbit/s and 1 Gbit/s
	f(link{}, pieceMin, 0)
	f(link{unacked: 2*pieceMin + 1}, 0, pauseMin)
	f(link{unacked: 5000, rate: slow, roundTrip: trip}, 2500, 0)
	f(link{unacked: 17_500, rate: slow, roundTrip: trip}, 0, 10*time.Millisecond)
	f(link{unacked: 1 << 30, rate: slow, roundTrip: trip}, 0, pauseMax)
	f(link{unacked: 500_000, rate: fast, roundTrip: trip}, BulkMax, 0)
	f(link{unacked: 500_001, rate: fast, roundTrip: trip}, 0, pauseMin)
	f(link{unacked: 25_000, roundTrip: 80 * time.Millisecond}, pieceMin, 0)
	f(link{unacked: 12_500_000, rate: fast, roundTrip: 80 * time.Millisecond}, BulkMax, 0)
}

// TCP tells every connection the full rate of a link that they share. Together they may delay requests by a few milliseconds.
func TestSharedLinkHasShortQueue(t *testing.T) {
	const senders, rate, roundTrip, delayMax = 3, 1_250_000, 2 * time.Millisecond, 16 * time.Millisecond
	inFlight := 0
	for size := 1; size > 0; inFlight += size {
		size, _ = link{unacked: inFlight, rate: rate, roundTrip: roundTrip}.room()
	}
	if delay := time.Duration(senders*inFlight)*time.Second/rate - roundTrip; delay > delayMax {
		t.Errorf("%d nodes that send at once delay requests by %v", senders, delay)
	}
}

package peer

import "time"

// Bulk frames are written as fast as the link takes them, and no faster: what waits in the kernel or in a router delays the
// urgent frames after it, and all other traffic of the host. As BBR does, the pacer compares what the other host has yet to
// acknowledge with the rate at which it acknowledges.
//
// The rate is the highest that TCP has seen, also if other connections use the link at the same time. So what waits on a link is
// the sum of what each connection allows itself.
const (
	queueDelay = 2 * time.Millisecond // how long bulk data may wait on the link, in addition to the shortest round trip
	queueShare = 4                    // it may wait for this part of a round trip if that is longer: otherwise the rate hardly grows
	pieceTime  = 2 * time.Millisecond // how long the link takes for one piece
	pieceMin   = 1400                 // bytes: they fit a packet
	rateMin    = 250_000              // bytes per second: any link is used as if it took so many
	pauseMin   = 200 * time.Microsecond
	pauseMax   = 20 * time.Millisecond
)

// link is the state of a connection as TCP knows it.
type link struct {
	unacked   int           // bytes that were written and that the other host has not acknowledged
	rate      float64       // bytes per second at which it acknowledged them lately; 0: not known
	roundTrip time.Duration // the shortest
}

// room returns how many bytes of bulk data may be written now. If there are none, it returns how long to wait.
func (l link) room() (size int, pause time.Duration) {
	rate := max(l.rate, rateMin)
	allowed := max(2*pieceMin, int(rate*(l.roundTrip+max(queueDelay, l.roundTrip/queueShare)).Seconds()))
	if excess := l.unacked - allowed; excess > 0 {
		pause = time.Duration(float64(excess) / rate * float64(time.Second))
		return 0, min(max(pause, pauseMin), pauseMax)
	}
	return min(max(int(rate*pieceTime.Seconds()), pieceMin), BulkMax), 0
}

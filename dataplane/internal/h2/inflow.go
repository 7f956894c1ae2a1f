package h2

import "github.com/stead-io/stead/internal/http/upstream"

// Only the windows of streams limit what a client may send. The connection's window is returned as the bytes arrive, so a stream that
// is not read takes nothing from the others.
//
// A stream's window follows the bytes that are read from it in one round trip to the client, as a socket's buffer does in Linux. A PING
// and its acknowledgement mark a round trip, as in grpc-go.
const (
	// Limit (requests): the window with which an upload in HTTP/2 begins. The proxy buffers at most a window, however slow the node is.
	windowStream = 64 << 10
	// Limit (requests): the window of an upload in HTTP/2 that is fast and comes from far away.
	windowStreamMax = 16 << 20
	// windowConnection is so large that the bytes on their way never fill it.
	windowConnection = 1 << 30
	// tripsPerWindow is how many round trips' bytes a window has room for. So it is also how fast a window grows.
	tripsPerWindow = 4
	// tripsPerFirstWindow replaces it in a stream's first round trip, in which the small window hides most of the client's rate. That holds
	// only for a body of known length: another one may be quiet for hours after a first message, and keeps its window meanwhile.
	tripsPerFirstWindow = 64
	// budgetShare is the divisor of the remaining budget that gives what one stream may take. Many fast streams end up with equal windows.
	budgetShare = 8
)

// tripPing is the data of the PING that measures a round trip.
var tripPing = [8]byte{'d', 'i', 's', 't', 'a', 'n', 'c', 'e'}

// roundTrip is the round trip of a connection that is being measured, or was measured last.
type roundTrip struct {
	number uint64
	isOpen bool // the PING is not acknowledged yet
}

// beginTrip begins to measure a round trip, unless one is being measured.
func (c *conn) beginTrip() {
	if !c.trip.isOpen {
		c.trip = roundTrip{number: c.trip.number + 1, isOpen: true}
		_ = c.out.control().WritePing(false, tripPing)
	}
}

// countArrived returns bytes of bodies to the connection's window.
func (c *conn) countArrived(n int) {
	c.arrived += n
	if c.arrived >= windowConnection/2 {
		c.out.updateWindow(0, uint32(c.arrived))
		c.arrived = 0
	}
}

// inflow is the window in which a client may send the body of a stream.
type inflow struct {
	budget    *upstream.Budget // has reserved what size has more than windowStream
	size      int              // available, freed and the buffered bytes together
	available int              // bytes that the client may still send
	freed     int              // bytes that have left the buffer, of which the client does not know yet

	trip                 uint64 // the last round trip in which bytes were read
	trips                int    // tripsPerWindow or tripsPerFirstWindow
	needed, neededBefore int    // the size that this round trip calls for, and the stream's previous one
}

func newInflow(budget *upstream.Budget, hasLength bool) inflow {
	f := inflow{budget: budget, size: windowStream, available: windowStream, trips: tripsPerWindow}
	if hasLength {
		f.trips = tripsPerFirstWindow
	}
	return f
}

// take counts bytes that have arrived, and reports whether they fit the window.
func (f *inflow) take(n int) bool {
	f.available -= n
	return f.available >= 0
}

// measure counts bytes that were read during a round trip.
func (f *inflow) measure(n int, trip uint64) {
	if trip != f.trip {
		if f.trip != 0 {
			f.trips = tripsPerWindow
		}
		f.trip, f.needed, f.neededBefore = trip, 0, f.needed
	}
	f.needed = min(f.needed+f.trips*n, windowStreamMax)
}

// isDue reports whether an update is worth sending that grants n bytes besides the freed ones. An update collects a quarter of the
// window, unless the client has less than that left.
func (f *inflow) isDue(n int) bool { return f.freed+n >= min(f.size/4, f.available) }

// free counts bytes that have left the buffer, and returns the increment to send, or 0. The window does not grow beyond the unread
// bytes of the body.
func (f *inflow) free(n int, unread int64) (increment uint32) {
	f.freed += n
	share := (f.budget.Left() + int64(f.size-windowStream)) / budgetShare
	goal := int(min(int64(max(f.needed, f.neededBefore)), unread, windowStream+share))
	if !f.isDue(max(0, goal-f.size)) {
		return 0
	}
	granted := f.freed + f.resize(max(goal, f.size-f.freed/2)) // a window shrinks only by what the client does not get back
	f.available += granted
	f.freed = 0
	return uint32(granted)
}

// end keeps only the room for the buffered bytes, because no more will arrive.
func (f *inflow) end(buffered int) { f.resize(min(f.size, buffered)) }

// resize changes the size as far as the budget allows, and returns by how much.
func (f *inflow) resize(size int) (growth int) {
	growth = max(size, windowStream) - f.size
	switch {
	case growth < 0:
		f.budget.Release(-growth)
	case growth == 0 || !f.budget.Reserve(growth):
		return 0
	}
	f.size += growth
	return growth
}

package h2

import (
	"time"

	"golang.org/x/net/http2"
)

// Limits on the memory of one connection.
const (
	// StreamsLimit is the highest value of Config.StreamsMax.
	// Limit (proxies): the highest value of `--http2-streams`.
	StreamsLimit = 4096
	// streamsAssumed is how many streams a client may begin before it knows the server's settings (RFC 9113, section 6.5.2).
	streamsAssumed = 100
	// waitingPerStream is how many streams may wait to be served, for each that may be open. A client that resets streams faster than
	// their requests end reaches that number, and loses its connection.
	waitingPerStream = 4
	// resetsPerStream is how many of the streams that the server has reset it remembers, for each that may be open. It ignores their
	// frames, which were on their way.
	resetsPerStream = 2
	// headSlack is how many times longer than Config.HeadMax the fields of a head may be for HTTP/2, which counts 32 more
	// bytes per field.
	headSlack = 2
	// queueHigh is how many bytes may be queued for the client before responses wait.
	queueHigh = 64 << 10
	// controlsMax is how many frames besides those of responses may be queued. A client that provokes more, and does not
	// read them, loses its connection.
	controlsMax = 10_000
	// farewellMax is more than the bytes of the frames that end a connection. If more is undelivered, a response is among it.
	farewellMax = 512
	// settingsMax is how many settings a frame may have.
	settingsMax = 100
)

// Limits on time.
const (
	// settingsTimeout is how long a client may take to send its settings after its preface.
	settingsTimeout = 2 * time.Second
	// goAwayTimeout is how long the server waits for the client after a GOAWAY: for its last requests after the first one,
	// and for it to close the connection at the end.
	goAwayTimeout = time.Second
	// deliveryInterval is how often the server asks the kernel whether the last responses have arrived.
	deliveryInterval = 250 * time.Millisecond
)

// Values that RFC 9113 fixes, or that apply until a setting changes them.
const (
	frameMax      = 16 << 10 // bytes in the payload of a frame
	tableSize     = 4 << 10  // bytes in a table of HPACK
	windowInitial = 1<<16 - 1
	windowMax     = 1<<31 - 1
	streamIDMax   = 1<<31 - 1
)

// Limits on frames that serve no request, such as PING, SETTINGS, PRIORITY and empty frames.
const (
	// floodMax is how many of them a client may send within floodPeriod.
	floodMax    = 10_000
	floodPeriod = 10 * time.Second
	// floodCredit is how many frames each request, each piece of its body and each frame of its response pay for. Clients
	// respond to these with window updates, pings and resets.
	floodCredit = 16
	// bytesPerUpdate is how many bytes of a response pay for one window update, however much later the client reads them.
	bytesPerUpdate = 128
)

// floodMeter counts the frames of a client that no work pays for.
type floodMeter struct {
	frames      int
	since       time.Time // when the count began
	updatesPaid int       // window updates that responses have paid for in advance
}

// count counts a frame, and reports whether the client floods the connection.
func (m *floodMeter) count(kind http2.FrameType) bool {
	if kind == http2.FrameWindowUpdate && m.updatesPaid > 0 {
		m.updatesPaid--
		return false
	}
	m.frames++
	if m.frames <= floodMax {
		return false
	}
	if time.Since(m.since) < floodPeriod {
		return true
	}
	m.frames, m.since = 0, time.Now()
	return false
}

// credit records work for a request.
func (m *floodMeter) credit() { m.frames = max(0, m.frames-floodCredit) }

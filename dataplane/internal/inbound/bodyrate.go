package inbound

import "time"

// bodyGrace is how long the server waits for a body, in stream timeouts, before it enforces the minimum rate.
const bodyGrace = 2

// bodyRate measures how fast a client sends a body. Only the time that the server waited for the client counts, not the
// time that the node needs to read.
type bodyRate struct {
	waited time.Duration
	size   int64
}

// tooSlow reports whether a body is slower than a rate, in bytes per second, after the grace.
func (r *bodyRate) tooSlow(rate int, grace time.Duration) bool {
	late := r.waited - grace
	return late > 0 && float64(r.size) < late.Seconds()*float64(rate)
}

// readMeasured reads bytes of a body, or returns ErrSlow if the body is too slow. Once the response has begun there is
// no minimum rate, because client and node may be exchanging messages. AllowQuietBody removes it, too.
func (b *body) readMeasured(p []byte) (int, error) {
	began := time.Now()
	n, err := b.conn.Conn.Read(p)
	b.rate.waited += time.Since(began)
	b.rate.size += int64(n)
	if config := b.conn.server.currentConfig(); b.quiet == 0 && !b.conn.responded.Load() && b.rate.tooSlow(config.RateMin, bodyGrace*config.StreamTimeout) {
		return 0, ErrSlow
	}
	return n, err
}

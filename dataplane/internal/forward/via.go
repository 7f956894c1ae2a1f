package forward

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"math/rand/v2"

	"github.com/stead-io/stead/internal/http/wire"
)

// viaDefault is the default name of a proxy in Via. To clients, all proxies of a fleet have the same name.
const viaDefault = "stead"

// viaHTTP2 is the index of HTTP/2 in lines for Via. HTTP/1.x has index x.
const viaHTTP2 = 2

func viaLines(name string) [3]string {
	return [3]string{"Via: 1.0 " + name + "\r\n", "Via: 1.1 " + name + "\r\n", "Via: 2 " + name + "\r\n"}
}

// randomMark returns text that no other process has.
func randomMark() string {
	var random [8]byte
	binary.NativeEndian.PutUint64(random[:], rand.Uint64())
	return hex.EncodeToString(random[:])
}

// isLoop reports whether Via shows that the request has passed through this process before.
func (p *forwardingPolicy) isLoop(head *wire.Head) bool {
	if p.loopMark == nil {
		return false
	}
	for i := range head.Fields {
		if field := &head.Fields[i]; field.Kind == wire.Via && bytes.Contains(field.Value, p.loopMark) {
			return true
		}
	}
	return false
}

// requestVersion returns the index of the client's version of HTTP in lines for Via.
func (c *clientRequest) requestVersion() int {
	if c.conn.HTTP2() {
		return viaHTTP2
	}
	return c.head.Minor
}

// responseVersion returns the index of the node's version of HTTP in lines for Via.
func (r *route) responseVersion(head *wire.Response) int {
	if r.overH2C() {
		return viaHTTP2
	}
	return head.Minor
}

package forward

import (
	"encoding/binary"
	"encoding/hex"
	"math/rand/v2"

	"github.com/stead-io/stead/internal/http/wire"
)

const (
	requestIDBytes = 16  // random bytes of a generated request id, which is hexadecimal
	RequestIDMax   = 128 // characters of an accepted one
)

const headerRequestID = "X-Request-Id: "

// acceptID takes the request id from a trusted proxy's request, or returns false if there is no single valid one.
func (f *forwardingInfo) acceptID(head *wire.Head) bool {
	var id []byte
	for i := range head.Fields {
		if field := &head.Fields[i]; field.Kind == wire.RequestID && !head.HopByHop(field) {
			if id != nil {
				return false
			}
			id = field.Value
		}
	}
	if !isRequestID(id) {
		return false
	}
	f.id = f.idBuffer[:copy(f.idBuffer[:], id)]
	return true
}

func (f *forwardingInfo) generateID() {
	var random [requestIDBytes]byte
	binary.NativeEndian.PutUint64(random[:8], rand.Uint64())
	binary.NativeEndian.PutUint64(random[8:], rand.Uint64())
	f.id = f.idBuffer[:hex.Encode(f.idBuffer[:], random[:])]
}

// isRequestID accepts characters that need no quoting in logs, URLs and shells.
func isRequestID(text []byte) bool {
	for _, c := range text {
		letterOrDigit := '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z'
		if !letterOrDigit && c != '-' && c != '_' && c != '.' && c != ':' && c != '/' && c != '+' && c != '=' && c != '@' && c != '~' {
			return false
		}
	}
	return 0 < len(text) && len(text) <= RequestIDMax
}

func appendRequestID(dst, id []byte) []byte {
	if id == nil {
		return dst
	}
	return append(append(append(dst, headerRequestID...), id...), "\r\n"...)
}

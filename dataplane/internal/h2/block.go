package h2

import (
	"net/http"
	"slices"
	"strings"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/stead-io/stead/internal/http/wire"
)

// fieldsKeepMax is the largest capacity of a list of fields that is kept for the next message.
const fieldsKeepMax = 64

// block decodes the field blocks of a connection, one at a time. A block is a head or trailers.
type block struct {
	decoder *hpack.Decoder
	sizeMax int

	blockState
	fields []hpack.HeaderField // without pseudo-headers; sorted by name once the block is complete
}

// blockState is what a block knows besides its fields.
type blockState struct {
	stream     uint32
	endsStream bool

	method, scheme, authority, path string
	pseudoSeen                      uint8 // a bit for each of them

	encodedSize int  // bytes of the fragments
	size        int  // bytes of the fields, as SETTINGS_MAX_HEADER_LIST_SIZE counts them
	isMalformed bool // RFC 9113, section 8.1.1
}

func (b *block) init(sizeMax int) {
	b.decoder, b.sizeMax = hpack.NewDecoder(tableSize, b.add), sizeMax
	b.decoder.SetMaxStringLength(sizeMax)
}

// begin begins the block of a HEADERS frame.
func (b *block) begin(frame *http2.HeadersFrame) {
	b.stream, b.endsStream = frame.StreamID, frame.StreamEnded()
	b.isMalformed = frame.HasPriority() && frame.Priority.StreamDep == frame.StreamID
	b.decoder.SetEmitEnabled(true)
}

// decode decodes a fragment. The fields over the limit are dropped, so that the request can get a response that says so. A block
// that continues for twice the limit ends the connection.
func (b *block) decode(fragment []byte, isLast bool) error {
	b.encodedSize += len(fragment)
	if b.encodedSize > 2*b.sizeMax {
		return errFlood
	}
	if _, err := b.decoder.Write(fragment); err != nil {
		return errCompression
	}
	if !isLast {
		return nil
	}
	if err := b.decoder.Close(); err != nil {
		return errCompression
	}
	slices.SortStableFunc(b.fields, func(x, y hpack.HeaderField) int { return strings.Compare(x.Name, y.Name) })
	return nil
}

// add adds a decoded field.
func (b *block) add(field hpack.HeaderField) {
	b.size += int(field.Size())
	switch {
	case b.isTooLarge():
		b.decoder.SetEmitEnabled(false)
	case !wire.IsFieldValue(field.Value):
		b.isMalformed = true
	case field.IsPseudo():
		b.addPseudo(field)
	case !wire.IsToken([]byte(field.Name)) || strings.ToLower(field.Name) != field.Name:
		b.isMalformed = true
	default:
		b.fields = append(b.fields, field)
	}
}

func (b *block) addPseudo(field hpack.HeaderField) {
	var bit uint8
	switch field.Name {
	case ":method":
		b.method, bit = field.Value, 1
	case ":scheme":
		b.scheme, bit = field.Value, 2
	case ":authority":
		b.authority, bit = field.Value, 4
	case ":path":
		b.path, bit = field.Value, 8
	}
	isUnknown, isRepeated, isLate := bit == 0, b.pseudoSeen&bit != 0, len(b.fields) > 0
	b.isMalformed = b.isMalformed || isUnknown || isRepeated || isLate
	b.pseudoSeen |= bit
}

func (b *block) isTooLarge() bool { return b.size > b.sizeMax }

// isRequest reports whether a complete block is the head of a request (RFC 9113, section 8.3.1). One that is too large counts
// as such, because its pseudo-headers may have been dropped.
func (b *block) isRequest() bool {
	switch {
	case b.isMalformed:
		return false
	case b.isTooLarge():
		return true
	case b.method == http.MethodConnect:
		return b.scheme == "" && b.path == "" && b.authority != ""
	}
	isHTTP := b.scheme == "https" || b.scheme == "http"
	isPath := strings.HasPrefix(b.path, "/") && !strings.Contains(b.path, "\t")
	return b.method != "" && isHTTP && (isPath || b.path == "*") && !strings.Contains(b.authority, "@")
}

// isTrailers reports whether a complete block can be the trailers of a request.
func (b *block) isTrailers() bool {
	return b.endsStream && !b.isMalformed && !b.isTooLarge() && b.pseudoSeen == 0
}

// release forgets a complete block.
func (b *block) release() { b.blockState, b.fields = blockState{}, recycleFields(b.fields) }

// recycleFields empties a list for the next message.
func recycleFields(fields []hpack.HeaderField) []hpack.HeaderField {
	if cap(fields) > fieldsKeepMax {
		return nil
	}
	clear(fields)
	return fields[:0]
}

package h2

import (
	"io"
	"slices"
	"strconv"

	"golang.org/x/net/http2/hpack"
)

// lengthUnknown is the length of a body without Content-Length.
const lengthUnknown = -1

var crlf = []byte("\r\n")

// request has the bytes of a request that have arrived and are not read yet. It returns them as HTTP/1.1.
type request struct {
	pending []byte // read first: the head, or the framing of chunks
	body    buffer
	ending  []byte // read after the body: the last chunk with the trailers

	left     int64 // bytes of the body that the client must still send, or lengthUnknown
	hasEnded bool  // the client has ended the stream

	isChunked     bool
	chunkLeft     int      // bytes of body that belong to the current chunk
	sizeLine      [10]byte // for pending; a chunk is at most windowStreamMax
	announced     []string // the names of the trailers that are forwarded, sorted
	takesTrailers bool     // the client has sent "TE: trailers"
}

// accepts reports whether the body may have n more bytes.
func (r *request) accepts(n int) bool { return r.left == lengthUnknown || int64(n) <= r.left }

// add adds bytes of the body.
func (r *request) add(data []byte) {
	r.body.write(data)
	if r.left != lengthUnknown {
		r.left -= int64(len(data))
	}
}

// end ends the request.
func (r *request) end(trailers []hpack.HeaderField) {
	r.hasEnded = true
	if !r.isChunked {
		return
	}
	r.ending = []byte("0\r\n")
	for _, field := range trailers {
		if _, isAnnounced := slices.BinarySearch(r.announced, field.Name); isAnnounced {
			r.ending = appendField(r.ending, field.Name, field.Value)
		}
	}
	r.ending = append(r.ending, "\r\n"...)
}

// read fills p as far as it can. Of the n bytes, ofBody are from the body.
func (r *request) read(p []byte) (n, ofBody int) {
	for n < len(p) {
		switch {
		case len(r.pending) > 0:
			copied := copy(p[n:], r.pending)
			n += copied
			r.pending = r.pending[copied:]
		case r.body.size > 0:
			copied := r.readBody(p[n:])
			n += copied
			ofBody += copied
		case r.ending != nil:
			r.pending, r.ending = r.ending, nil
		default:
			r.pending = nil // frees the head
			return n, ofBody
		}
	}
	return n, ofBody
}

// readBody reads bytes of the body, or makes the start of a chunk pending.
func (r *request) readBody(p []byte) int {
	if !r.isChunked {
		return r.body.read(p)
	}
	if r.chunkLeft == 0 {
		r.chunkLeft = r.body.size
		r.pending = append(strconv.AppendInt(r.sizeLine[:0], int64(r.chunkLeft), 16), crlf...)
		return 0
	}
	n := r.body.read(p[:min(len(p), r.chunkLeft)])
	r.chunkLeft -= n
	if r.chunkLeft == 0 {
		r.pending = crlf
	}
	return n
}

// endError returns the error that follows the bytes which have arrived, or nil if more may follow.
func (r *request) endError() error {
	switch {
	case !r.hasEnded:
		return nil
	case r.left > 0:
		return errLength
	default:
		return io.EOF
	}
}

// unread returns how many bytes of the body are still to be read, at most.
func (r *request) unread() int64 {
	if r.left == lengthUnknown || r.left > windowStreamMax {
		return windowStreamMax
	}
	return r.left + int64(r.body.size)
}

// dropBody drops what is not read of the body.
func (r *request) dropBody() {
	r.ending = nil
	r.body.drop()
}

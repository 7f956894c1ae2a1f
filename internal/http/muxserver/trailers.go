package muxserver

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/textproto"
	"strings"

	"github.com/stead-io/stead/internal/http/muxframes"
)

var errTrailersTooLong = fmt.Errorf("the trailers of the response are longer than %d bytes", muxframes.TrailersMax)

// trailers are the trailers of a response. As with net/http, a handler either names them in the header Trailer before it writes the
// head, or sets them with http.TrailerPrefix at any time.
type trailers struct {
	named     []string // names in the header Trailer, in canonical form
	announced bool     // the response has a header Trailer
	expected  bool     // the handler has named or set some before it wrote the head
}

// readHeader is called with the headers when the head is written.
func (t *trailers) readHeader(header http.Header) {
	for name := range header {
		t.expected = t.expected || strings.HasPrefix(name, http.TrailerPrefix)
	}
	for _, value := range header["Trailer"] {
		t.announced, t.expected = true, true
		for name := range strings.SplitSeq(value, ",") {
			if name = textproto.TrimString(name); name != "" {
				t.named = append(t.named, http.CanonicalHeaderKey(name))
			}
		}
	}
}

// lines returns the trailers as lines. It is called after the handler has returned.
func (t *trailers) lines(header http.Header) []byte {
	var set http.Header
	add := func(name string, values []string) {
		if set == nil {
			set = make(http.Header)
		}
		set[name] = append(set[name], values...)
	}
	for name, values := range header {
		if trailer, ok := strings.CutPrefix(name, http.TrailerPrefix); ok {
			add(trailer, values)
		}
	}
	for _, name := range t.named {
		if values := header[name]; len(values) > 0 {
			add(name, values)
		}
	}
	if set == nil {
		return nil
	}
	var lines bytes.Buffer
	_ = set.Write(&lines)
	return lines.Bytes()
}

// appendEnd appends the last frame of a response whose head was queued.
func appendEnd(queue []byte, id uint64, trailers []byte) []byte {
	if len(trailers) > 0 {
		return muxframes.AppendTrailers(queue, id, trailers)
	}
	return muxframes.AppendData(queue, id, muxframes.End, nil)
}

// setTrailers sets the trailers of a request.
func setTrailers(r *http.Request, lines []byte) error {
	source := io.MultiReader(bytes.NewReader(lines), strings.NewReader("\r\n"))
	fields, err := textproto.NewReader(bufio.NewReader(source)).ReadMIMEHeader()
	if err != nil {
		return fmt.Errorf("cannot read trailers: %w", err)
	}
	if !isValid(http.Header(fields)) {
		return fmt.Errorf("cannot read trailers: a field has a character that is not allowed")
	}
	if r.Trailer == nil {
		r.Trailer = make(http.Header, len(fields))
	}
	maps.Copy(r.Trailer, fields)
	return nil
}

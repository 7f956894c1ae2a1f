package forward

import (
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/h1"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
)

// relay writes the response to the client as it arrives. The error is that of reading or writing it.
func (x *exchange) relay(response upstream.Response) error {
	head, header := response.Head(), x.writer.Header()
	x.response.copyTo(header, &head.Head)
	x.copyState(header, &head.Head)
	if length, known := head.ContentLength(); known && head.Status != http.StatusNoContent {
		header["Content-Length"] = x.response.contentLength(length)
	}
	if header["Content-Type"] == nil {
		header["Content-Type"] = nil // otherwise the server would detect one
	}
	if !response.Uploaded() {
		x.respondEarly(header)
	}
	x.endStreamCall(header)
	hasLength := head.Length >= 0
	x.writer.WriteHeader(head.Status)
	if err := x.relayBody(response, hasLength); err != nil {
		return err
	}
	if trailers := response.Trailers(); len(trailers) > 0 {
		return x.writeTrailers(trailers)
	}
	return nil
}

// copyState adds those of Stead's fields that the node and the gate read, and do not pass on.
func (x *exchange) copyState(header http.Header, head *wire.Head) {
	_, isDelayed := x.writer.(*gate.Response)
	for i := range head.Fields {
		if field := &head.Fields[i]; field.Kind == wire.Stead {
			if name := http.CanonicalHeaderKey(string(field.Name)); name == api.HeaderDirect || isDelayed && slices.Contains(gate.StateFields, name) {
				header[name] = append(header[name], string(field.Value))
			}
		}
	}
}

// respondEarly lets the response begin before the service has read the whole request. The client's connection is not used again:
// the rest of the request is not read.
func (x *exchange) respondEarly(header http.Header) {
	if x.incoming.ProtoMajor == 1 && http.NewResponseController(x.writer).EnableFullDuplex() == nil {
		header["Connection"] = []string{"close"}
	}
}

// relayBody flushes only where the client must get a part of the response before the service sends the next one.
func (x *exchange) relayBody(response upstream.Response, hasLength bool) error {
	for flushed := false; ; {
		if !flushed && !response.Ready() && !(hasLength && h1.Await(response, x.forwarder.flushDelay)) {
			if err := http.NewResponseController(x.writer).Flush(); err != nil {
				return err
			}
			flushed = true
		}
		piece, err := response.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			x.cutOff = true
			return err
		}
		if len(piece) > 0 {
			flushed = false
			if _, err := x.writer.Write(piece); err != nil {
				return err
			}
		}
	}
}

// writeTrailers sets the trailers of a response. The server sends them only if their names were announced in its head, or if the
// response is chunked, which it is after a flush.
func (x *exchange) writeTrailers(lines []byte) error {
	if err := http.NewResponseController(x.writer).Flush(); err != nil {
		return err
	}
	header := x.writer.Header() // another one than before the response began, behind the gate
	return wire.EachTrailer(lines, func(name, value []byte) {
		key := http.CanonicalHeaderKey(string(name))
		if !isListed(header["Trailer"], key) {
			key = http.TrailerPrefix + key
		}
		header[key] = append(header[key], string(value))
	})
}

// Interim implements upstream.Client: it forwards an interim response.
func (x *exchange) Interim(head *wire.Response) {
	if x.writer == nil {
		return
	}
	header := x.writer.Header()
	final := maps.Clone(header)
	clear(header)
	x.response.copyTo(header, &head.Head)
	x.writer.WriteHeader(head.Status)
	clear(header)
	maps.Copy(header, final)
}

// responseHeader converts the header fields of responses. Services send many fields again and again, so it keeps their strings
// for the next response. The slices are shared: no caller may change their elements.
type responseHeader struct {
	fields       []responseField // of the last response, by their position
	length       int64
	lengthValues []string // length as text; nil: there was none
}

type responseField struct {
	line   []byte
	name   string
	values []string
}

// fieldsKeptMax is how many fields of a response are kept, and fieldKeptMax how long each may be, in bytes.
const (
	fieldsKeptMax = 32
	fieldKeptMax  = 256
)

// copyTo adds the fields that clients may receive: not those that are only for the connection, and none of Stead's.
func (h *responseHeader) copyTo(header http.Header, head *wire.Head) {
	for i := range head.Fields {
		if field := &head.Fields[i]; !head.HopByHop(field) {
			name, values := h.convert(i, field)
			if before := header[name]; before != nil {
				values = append(before[:len(before):len(before)], values...)
			}
			header[name] = values
		}
	}
}

func (h *responseHeader) convert(i int, field *wire.Field) (name string, values []string) {
	if i < len(h.fields) && string(h.fields[i].line) == string(field.Line) {
		return h.fields[i].name, h.fields[i].values
	}
	name, values = http.CanonicalHeaderKey(string(field.Name)), []string{string(field.Value)}
	if i < fieldsKeptMax && len(field.Line) <= fieldKeptMax {
		for len(h.fields) <= i {
			h.fields = append(h.fields, responseField{})
		}
		kept := &h.fields[i]
		kept.line, kept.name, kept.values = append(kept.line[:0], field.Line...), name, values
	}
	return name, values
}

func (h *responseHeader) contentLength(length int64) []string {
	if h.lengthValues == nil || h.length != length {
		h.length, h.lengthValues = length, []string{strconv.FormatInt(length, 10)}
	}
	return h.lengthValues
}

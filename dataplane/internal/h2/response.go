package h2

import (
	"errors"
	"net/http"
	"sync"

	"golang.org/x/net/http2/hpack"

	"github.com/stead-io/stead/internal/http/wire"
)

// responseHeadMax bounds the head of a response, in bytes. It is more than the proxy accepts from nodes and adds itself.
const responseHeadMax = 512 << 10

// Errors of Stream.Write: the response cannot be translated.
var (
	errExtraData   = errors.New("there is data after the end of the response")
	errResponseMax = errors.New("the head of the response is too long")
	errUntilClose  = errors.New("the response ends with its connection, which HTTP/2 does not support")
)

// responseTranslator translates a response from HTTP/1.1 to the parts of a stream.
type responseTranslator struct {
	to       interface{ respond(part) error }
	headOnly bool // the request was HEAD

	partial []byte // the beginning of an incomplete head
	status  int    // 0 until the final head, not an interim one, is translated
	left    int64  // bytes of the body to come, or wire.Chunked
	chunks  wire.Chunks

	hasTrailers bool
}

// done reports whether the response is complete.
func (t *responseTranslator) done() bool { return t.status != 0 && t.left == 0 }

// write translates bytes.
func (t *responseTranslator) write(p []byte) (err error) {
	for len(p) > 0 && err == nil {
		switch {
		case t.status == 0:
			p, err = t.writeHead(p)
		case t.left > 0:
			piece := p[:min(int64(len(p)), t.left)]
			t.left -= int64(len(piece))
			p, err = p[len(piece):], t.to.respond(part{data: piece, isLast: t.left == 0})
		case t.left == wire.Chunked:
			p, err = t.writeChunk(p)
		default:
			err = errExtraData
		}
	}
	return err
}

// writeHead translates a head, interim or final, and returns the bytes after it. If the head is incomplete, it keeps
// the bytes and returns none.
func (t *responseTranslator) writeHead(p []byte) (rest []byte, err error) {
	if len(t.partial) > 0 {
		p = append(t.partial, p...)
	}
	length := wire.HeadLength(p)
	if length == 0 {
		if len(p) > responseHeadMax {
			return nil, errResponseMax
		}
		t.partial = append(t.partial[:0:0], p...)
		return nil, nil
	}
	t.partial = nil
	list := fieldLists.Get().(*fieldList)
	defer list.release()
	head := &list.head
	if err := head.Parse(p[:length]); err != nil {
		return nil, err
	}
	if t.headOnly {
		head.SetNoBody()
	}
	if head.Length == wire.UntilClose {
		return nil, errUntilClose
	}
	if !head.IsInterim() {
		t.status, t.left = head.Status, head.Length
	}
	list.addHead()
	return p[length:], t.to.respond(part{fields: list.fields, isLast: t.done()})
}

// writeChunk translates the next piece of a chunked body, or its end, and returns the bytes after it.
func (t *responseTranslator) writeChunk(p []byte) (rest []byte, err error) {
	n, piece, err := t.chunks.Next(p)
	switch {
	case err != nil:
		return nil, err
	case len(piece) > 0:
		return p[n:], t.to.respond(part{data: piece})
	case !t.chunks.Done():
		return p[n:], nil
	}
	list := fieldLists.Get().(*fieldList)
	defer list.release()
	if err := wire.EachTrailer(t.chunks.Trailers(), list.add); err != nil {
		return nil, err
	}
	t.left, t.hasTrailers = 0, len(list.fields) > 0
	return p[n:], t.to.respond(part{fields: list.fields, isLast: true})
}

// fieldList has the fields of a response's head or trailers, as HPACK needs them.
type fieldList struct {
	head   wire.Response
	fields []hpack.HeaderField
	text   []byte // of the field that is being added
	recent recentFields
}

// recentFields has the last short field at each position of a list. Most responses repeat those of the one before.
type recentFields [16]string

// intern returns a field as a string, and allocates none if it is the last one at that position.
func (r *recentFields) intern(position int, field []byte) string {
	const lengthMax = 256
	if position >= len(r) || len(field) > lengthMax {
		return string(field)
	}
	if r[position] != string(field) {
		r[position] = string(field)
	}
	return r[position]
}

var fieldLists = sync.Pool{New: func() any { return new(fieldList) }}

func (l *fieldList) release() {
	l.fields = recycleFields(l.fields)
	fieldLists.Put(l)
}

// addHead adds the status and the fields of the parsed head.
func (l *fieldList) addHead() {
	l.fields = append(l.fields, hpack.HeaderField{Name: ":status", Value: l.recent.intern(0, l.head.Reason[:len("200")])})
	for i := range l.head.Fields {
		field := &l.head.Fields[i]
		if !isSent(field.Kind, l.head.Status) {
			continue
		}
		l.add(field.Name, field.Value)
		// An id never repeats. In the table of HPACK it would only push out the fields that do.
		l.fields[len(l.fields)-1].Sensitive = field.Kind == wire.RequestID
	}
}

// add adds a field, with its name in lower case. It needs a string, because the table of HPACK keeps some.
func (l *fieldList) add(name, value []byte) {
	l.text = l.text[:0]
	for _, c := range name {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		l.text = append(l.text, c)
	}
	l.text = append(l.text, value...)
	text := l.recent.intern(len(l.fields), l.text)
	l.fields = append(l.fields, hpack.HeaderField{Name: text[:len(name)], Value: text[len(name):]})
}

// isSent reports whether a field is sent in HTTP/2. The Content-Length of a 304 is not, because net/http's clients would wait
// for a body of that length.
func isSent(kind wire.FieldKind, status int) bool {
	switch kind {
	case wire.Hop, wire.Connection, wire.TransferEncoding, wire.Upgrade:
		return false
	case wire.ContentLength:
		return status != http.StatusNotModified
	default:
		return true
	}
}

package muxserver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/textproto"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/stead-io/stead/internal/http/muxframes"
)

// bufferMax is how many bytes of a response are buffered until its handler returns or flushes it. A response up to this size is
// sent in one frame.
const bufferMax = 4 << 10

// Headers that are not copied from the handler.
var (
	excludeAlways      = map[string]bool{"Transfer-Encoding": true}
	excludeLength      = map[string]bool{"Transfer-Encoding": true, "Content-Length": true}
	excludeNotModified = map[string]bool{"Transfer-Encoding": true, "Content-Length": true, "Content-Type": true}
)

var errSwitch = errors.New("a stream cannot switch to another protocol")

// responseWriter is the http.ResponseWriter of a request. It sets the same headers as the server of net/http: Date, Content-Length
// of short responses, and Content-Type by the first bytes of the body.
type responseWriter struct {
	stream   *stream
	id       uint64
	request  *http.Request
	body     *body // of the request; nil: it has none
	header   http.Header
	returned atomic.Bool // the handler has returned
	write    muxframes.DataWrite

	// Of the request:

	context  requestContext
	incoming *http.Request // has context
	url      url.URL
	values   []string // of its headers

	status      int
	hasType     bool  // Content-Type must not be detected
	hasEncoding bool  // the handler has set Transfer-Encoding
	hasDate     bool  // the handler has set Date
	length      int64 // Content-Length that the handler has set; negative: none
	written     int64 // bytes of the body
	sent        bool  // the head was queued
	trailers    trailers
	err         error
}

func newResponseWriter(s *stream) *responseWriter {
	w := &responseWriter{stream: s, id: s.id, length: -1, context: requestContext{base: s.conn.base}}
	w.incoming = new(http.Request).WithContext(&w.context)
	return w
}

// reset prepares w and its request for another one. It returns false if that is not possible.
func (w *responseWriter) reset(id uint64) bool {
	if !w.context.reset() {
		return false
	}
	clear(w.header)
	r := w.incoming
	clear(r.Header)
	r.Trailer, r.Form, r.PostForm, r.MultipartForm = nil, nil, nil, nil
	w.id, w.request, w.body, w.status, w.length, w.written = id, nil, nil, 0, -1, 0
	w.hasType, w.hasEncoding, w.hasDate, w.sent, w.trailers, w.err = false, false, false, false, trailers{}, nil
	w.returned.Store(false)
	return true
}

// parse parses the head of the request. It returns false if that is left to http.ReadRequest.
func (w *responseWriter) parse(head []byte) bool {
	text := ""
	if w.stream.conn.server.transient && len(head) > 0 {
		text = unsafe.String(unsafe.SliceData(head), len(head)) // the stream keeps head as long as the request
	} else {
		text = string(head)
	}
	p := headParser{request: w.incoming, url: &w.url, values: w.values[:0]}
	isParsed := p.parse(text)
	w.values = p.values
	return isParsed
}

// Header implements http.ResponseWriter.
func (w *responseWriter) Header() http.Header {
	if w.header == nil {
		w.header = make(http.Header)
	}
	return w.header
}

// WriteHeader sends an interim head at once. A final one is sent with the first part of the body.
func (w *responseWriter) WriteHeader(status int) {
	switch {
	case status < 100 || status > 999:
		panic(fmt.Sprintf("mux: invalid status %d", status))
	case w.status != 0 || w.returned.Load():
		return
	case status == http.StatusSwitchingProtocols:
		w.status, w.err = status, errSwitch
		return
	case status < 200:
		w.sendInterim(status)
		return
	}
	w.status = status
	w.skipContinue()
	w.freezeHeader()
}

// skipContinue is called when a response begins: from then on the proxy must not be asked for the body.
func (w *responseWriter) skipContinue() {
	if w.body != nil {
		w.body.expected.Store(false)
	}
}

func (w *responseWriter) sendInterim(status int) {
	if status == http.StatusContinue {
		w.skipContinue() // the handler asks for it
	}
	var head bytes.Buffer
	appendStatus(&head, status)
	_ = w.Header().WriteSubset(&head, excludeLength)
	head.WriteString("\r\n")
	if head.Len() > muxframes.HeadMin || w.returned.Load() {
		return
	}
	out := w.stream.conn.out
	out.Lock()
	out.SetBuffer(muxframes.AppendHead(out.Buffer(), w.id, 0, head.Bytes(), nil))
	out.FlushAndUnlock()
}

// freezeHeader writes the headers that the handler has set to the stream's fields. Those that depend on the body are added later.
func (w *responseWriter) freezeHeader() {
	s, header := w.stream, w.Header()
	_, w.hasType = header["Content-Type"]
	_, w.hasDate = header["Date"]
	encoding := header.Get("Transfer-Encoding")
	w.hasEncoding = encoding != ""
	w.hasType = w.hasType || w.hasEncoding || header.Get("Content-Encoding") != ""
	w.trailers.readHeader(header)
	exclude := excludeAlways
	switch {
	case w.status == http.StatusNotModified:
		exclude = excludeNotModified
	case w.status == http.StatusNoContent, w.hasEncoding && encoding != "identity":
		exclude = excludeLength
	default:
		w.checkContentLength()
	}
	s.fields.Reset()
	s.buffered = s.buffered[:0]
	appendStatus(&s.fields, w.status)
	s.appendHeader(header, exclude)
}

// lineBreaks become spaces in values, as with net/http.
var lineBreaks = strings.NewReplacer("\n", " ", "\r", " ")

// appendHeader writes headers as http.Header.WriteSubset does, in the order of their names.
func (s *stream) appendHeader(header http.Header, exclude map[string]bool) {
	s.names = s.names[:0]
	for name := range header {
		if !exclude[name] && isToken(name) {
			s.names = append(s.names, name)
		}
	}
	slices.Sort(s.names)
	for _, name := range s.names {
		for _, value := range header[name] {
			if strings.ContainsAny(value, "\r\n") {
				value = lineBreaks.Replace(value)
			}
			s.fields.WriteString(name)
			s.fields.WriteString(": ")
			s.fields.WriteString(textproto.TrimString(value))
			s.fields.WriteString("\r\n")
		}
	}
}

// checkContentLength removes an invalid Content-Length, as net/http does.
func (w *responseWriter) checkContentLength() {
	text := w.header.Get("Content-Length")
	if text == "" {
		return
	}
	length, err := strconv.ParseInt(text, 10, 64)
	if err != nil || length < 0 {
		w.header.Del("Content-Length")
		return
	}
	w.length = length
}

func appendStatus(head *bytes.Buffer, status int) {
	head.WriteString("HTTP/1.1 ")
	head.Write(strconv.AppendInt(head.AvailableBuffer(), int64(status), 10))
	head.WriteByte(' ')
	if text := http.StatusText(status); text != "" {
		head.WriteString(text)
	} else {
		fmt.Fprintf(head, "status code %d", status)
	}
	head.WriteString("\r\n")
}

// Write buffers a short body. It sends a longer one, and waits until the proxy accepts it.
func (w *responseWriter) Write(p []byte) (int, error) {
	if w.returned.Load() {
		return 0, http.ErrHandlerTimeout
	}
	if w.status == 0 {
		w.WriteHeader(http.StatusOK)
	}
	if len(p) == 0 {
		return 0, w.err
	}
	if !hasBody(w.status) {
		return 0, http.ErrBodyNotAllowed
	}
	if w.written += int64(len(p)); w.length >= 0 && w.written > w.length {
		return 0, http.ErrContentLength
	}
	if w.isHead() {
		w.bufferForSniffing(p)
		return len(p), nil
	}
	n := len(p)
	if len(w.stream.buffered)+n > w.bufferLimit() {
		p = w.send(p)
	}
	w.stream.buffered = append(w.stream.buffered, p...)
	return n, w.err
}

func (w *responseWriter) isHead() bool { return w.request.Method == http.MethodHead }

// sniffSize is how many bytes http.DetectContentType uses.
const sniffSize = 512

// bufferForSniffing keeps the first bytes of the body of a response to HEAD, which is not sent, to detect its type.
func (w *responseWriter) bufferForSniffing(p []byte) {
	buffered := w.stream.buffered
	w.stream.buffered = append(buffered, p[:min(len(p), sniffSize-min(len(buffered), sniffSize))]...)
}

// bufferLimit returns how many bytes are buffered: all of a response whose length is known, if it fits one frame.
func (w *responseWriter) bufferLimit() int {
	if !w.sent && w.length > bufferMax && w.length <= muxframes.PieceMax {
		return int(w.length)
	}
	return bufferMax
}

// SetReadDeadline sets the deadline for reading the request's body, for http.ResponseController.
func (w *responseWriter) SetReadDeadline(deadline time.Time) error {
	if !w.returned.Load() {
		w.stream.flow.SetReadDeadline(deadline)
	}
	return nil
}

// SetWriteDeadline sets the deadline for writing the response's body, for http.ResponseController.
func (w *responseWriter) SetWriteDeadline(deadline time.Time) error {
	if !w.returned.Load() {
		w.stream.flow.SetWriteDeadline(deadline)
	}
	return nil
}

// CloseNotify implements http.CloseNotifier, which is deprecated, but some frameworks still need it.
func (w *responseWriter) CloseNotify() <-chan bool {
	closed := make(chan bool, 1)
	context.AfterFunc(w.request.Context(), func() { closed <- true })
	return closed
}

// CloseOnCancel sets what to close if the proxy cancels the request or disconnects; nil: nothing. It returns an error if that has
// happened already. It costs less than context.AfterFunc.
func (w *responseWriter) CloseOnCancel(closer io.Closer) error {
	return w.context.closeOnCancel(closer)
}

// Cancel ends the context of the request, as if the proxy had cancelled it. It must be called before the handler returns.
func (w *responseWriter) Cancel() { w.context.end(false) }

// GoAway asks the proxy to send no more requests over this connection.
func (w *responseWriter) GoAway() {
	if !w.returned.Load() {
		w.stream.conn.goAway()
	}
}

// EnableFullDuplex does nothing: streams are full-duplex.
func (w *responseWriter) EnableFullDuplex() error { return nil }

// hasBody reports whether responses with a status may have a body (RFC 9110, section 6.4.1).
func hasBody(status int) bool {
	return status >= 200 && status != http.StatusNoContent && status != http.StatusNotModified
}

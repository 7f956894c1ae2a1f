package muxserver

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/stead-io/stead/internal/http/muxframes"
)

var errShort = errors.New("the response is shorter than its Content-Length")

// send sends what is buffered, then p. It returns the rest of p that is to be buffered.
func (w *responseWriter) send(p []byte) []byte {
	if buffered := len(w.stream.buffered); !w.sent && 0 < buffered && buffered < sniffSize {
		more := min(sniffSize-buffered, len(p)) // the type must not depend on how the handler divides its writes
		w.stream.buffered, p = append(w.stream.buffered, p[:more]...), p[more:]
	}
	w.sendHead(p)
	w.sendBuffered()
	for len(p) > bufferMax && w.err == nil {
		p = p[w.sendPiece(p):]
	}
	if w.err != nil {
		return nil
	}
	return p
}

// sendHead queues the head, if it was not yet. If nothing is buffered, the type of the body is detected from p.
func (w *responseWriter) sendHead(p []byte) {
	if w.sent || w.err != nil {
		return
	}
	w.sent = true
	if buffered := w.stream.buffered; len(buffered) > 0 {
		p = buffered
	}
	head := w.completeHead(p, -1)
	if w.err = w.checkHead(head); w.err != nil {
		return
	}
	out := w.stream.conn.out
	out.Lock()
	out.SetBuffer(muxframes.AppendHead(out.Buffer(), w.id, 0, head, nil))
	out.Unlock() // it is written together with the first part of the body
}

// checkHead returns an error if the proxy does not accept a head of this length.
func (w *responseWriter) checkHead(head []byte) error {
	if headMax := w.stream.conn.limits.HeadMax(); len(head) > headMax {
		return fmt.Errorf("the head of the response has %d bytes, but the proxy accepts %d", len(head), headMax)
	}
	return nil
}

// completeHead adds the headers that depend on the body, in the order of net/http. It adds no Content-Length if length is negative.
func (w *responseWriter) completeHead(body []byte, length int64) []byte {
	fields := &w.stream.fields
	if !w.hasDate {
		fields.WriteString("Date: ")
		fields.Write(time.Now().UTC().AppendFormat(fields.AvailableBuffer(), http.TimeFormat))
		fields.WriteString("\r\n")
	}
	if length >= 0 {
		fields.WriteString("Content-Length: ")
		fields.Write(strconv.AppendInt(fields.AvailableBuffer(), length, 10))
		fields.WriteString("\r\n")
	}
	if !w.hasType && len(body) > 0 {
		fields.WriteString("Content-Type: ")
		fields.WriteString(http.DetectContentType(body))
		fields.WriteString("\r\n")
	}
	if w.trailers.announced && w.isChunked() {
		fields.WriteString("Transfer-Encoding: chunked\r\n") // without it, Trailer has no meaning
	}
	fields.WriteString("\r\n")
	return fields.Bytes()
}

// isChunked reports whether the length of the body is unknown. Only then can trailers follow it.
func (w *responseWriter) isChunked() bool { return w.length < 0 && hasBody(w.status) && !w.isHead() }

func (w *responseWriter) sendBuffered() {
	buffered := w.stream.buffered
	if w.isHead() {
		buffered = nil
	}
	for len(buffered) > 0 && w.err == nil {
		buffered = buffered[w.sendPiece(buffered):]
	}
	w.stream.buffered = w.stream.buffered[:0]
}

// sendPiece sends a part of p when the proxy accepts more, and returns its length.
func (w *responseWriter) sendPiece(p []byte) int {
	n, err := w.stream.flow.AwaitWindow(min(len(p), muxframes.PieceMax))
	if err == nil {
		err = w.stream.conn.out.WriteData(&w.write, w.id, 0, p[:n])
	}
	w.err = err
	return n
}

// FlushError sends what is buffered, for http.ResponseController.
func (w *responseWriter) FlushError() error {
	if w.returned.Load() {
		return http.ErrHandlerTimeout
	}
	if w.status == 0 {
		w.WriteHeader(http.StatusOK)
	}
	w.sendHead(nil)
	w.sendBuffered()
	out := w.stream.conn.out
	out.Lock()
	out.FlushAndUnlock()
	return w.err
}

// Flush implements http.Flusher.
func (w *responseWriter) Flush() { _ = w.FlushError() }

// finish sends the rest of the response after the handler has returned. It returns an error if the response is incomplete.
func (w *responseWriter) finish() error {
	if w.status == 0 {
		w.WriteHeader(http.StatusOK)
	}
	s := w.stream
	switch {
	case w.err != nil:
		return w.err
	case w.length >= 0 && w.written < w.length && hasBody(w.status) && !w.isHead():
		return errShort
	case !w.sent:
		return w.finishBuffered()
	}
	w.sendBuffered()
	lines, err := w.trailerLines()
	if w.err == nil {
		w.err = err
	}
	if w.err != nil {
		return w.err
	}
	s.end(w, true, func(queue []byte) []byte { return appendEnd(queue, w.id, lines) })
	return nil // w may serve another request by now
}

// trailerLines returns the trailers, or nil if the response cannot have any.
func (w *responseWriter) trailerLines() ([]byte, error) {
	if !w.isChunked() {
		return nil, nil
	}
	lines := w.trailers.lines(w.header)
	if len(lines) > muxframes.TrailersMax {
		return nil, errTrailersTooLong
	}
	return lines, nil
}

// finishBuffered sends a whole response in one frame, or in two if it has trailers.
func (w *responseWriter) finishBuffered() error {
	s, isHead, length := w.stream, w.isHead(), int64(-1)
	if w.length < 0 && hasBody(w.status) && !w.hasEncoding && !w.trailers.expected && (!isHead || 0 < w.written && w.written <= bufferMax) {
		length = w.written
	}
	var lines []byte
	if length < 0 {
		var err error
		if lines, err = w.trailerLines(); err != nil {
			return err
		}
	}
	head := w.completeHead(s.buffered, length)
	if isHead {
		s.buffered = s.buffered[:0]
	}
	if err := w.checkHead(head); err != nil {
		return err
	}
	if len(s.buffered) > 0 {
		if _, err := s.flow.AwaitWindow(len(s.buffered)); err != nil { // does not wait: the window is larger
			return err
		}
	}
	s.end(w, true, func(queue []byte) []byte {
		if len(lines) == 0 {
			return muxframes.AppendHead(queue, w.id, muxframes.End, head, s.buffered)
		}
		return appendEnd(muxframes.AppendHead(queue, w.id, 0, head, s.buffered), w.id, lines)
	})
	return nil
}

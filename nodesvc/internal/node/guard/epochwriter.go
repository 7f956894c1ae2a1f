package guard

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/direct/public"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/keys/keytable"
	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
)

// epochWriter sets the epoch header of the final response, whatever the handler does to the headers.
//
// Handlers and libraries check with type assertions what a ResponseWriter can do besides writing. So handlers get the
// epochWriter as the type that forHandler returns.
type epochWriter struct {
	http.ResponseWriter
	request *Request
	context context.Context  // of the request
	final   bool             // the final header has been written, or the connection was hijacked
	direct  *public.Transfer // nil: the response goes through the proxy
	moved   bool             // the client gets the response directly: nothing more is written

	admission limits.Admission
	stream    limits.Stream
}

// The types of an epochWriter whose connection can do more than write.
type (
	flushWriter       struct{ *epochWriter }
	hijackWriter      struct{ *epochWriter }
	flushHijackWriter struct{ *epochWriter }
)

func (w flushWriter) Flush() { _ = w.FlushError() }

func (w flushHijackWriter) Flush() { _ = w.FlushError() }

func (w hijackWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) { return w.hijack() }

func (w flushHijackWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) { return w.hijack() }

// forHandler returns w with the methods Flush and Hijack if the underlying ResponseWriter supports them.
func (w *epochWriter) forHandler() http.ResponseWriter {
	canFlush, canHijack := supports[http.Flusher](w.ResponseWriter), supports[http.Hijacker](w.ResponseWriter)
	switch {
	case canFlush && canHijack:
		return flushHijackWriter{w}
	case canFlush:
		return flushWriter{w}
	case canHijack:
		return hijackWriter{w}
	default:
		return w
	}
}

// supports reports whether a ResponseWriter, or one that it wraps, is a T.
func supports[T any](w http.ResponseWriter) bool {
	_, found := endpoint.UnwrapTo[T](w)
	return found
}

// WriteHeader sets the epoch of the final header. Informational ones are passed on unchanged.
func (w *epochWriter) WriteHeader(status int) {
	if !w.final && (status >= 200 || status == http.StatusSwitchingProtocols) {
		w.setEpoch(status)
	}
	if !w.moved {
		w.ResponseWriter.WriteHeader(status)
	}
}

// IsRedirected reports whether the client gets a redirect in place of the response, and sends its request again.
func (w *epochWriter) IsRedirected() bool { return w.moved || public.IsRedirected(w.ResponseWriter) }

// Write sets the epoch first if the handler has not called WriteHeader.
func (w *epochWriter) Write(body []byte) (int, error) {
	if w.finish(); w.moved {
		return 0, public.ErrDirectTransfer
	}
	return w.ResponseWriter.Write(body)
}

// WriteString implements io.StringWriter.
func (w *epochWriter) WriteString(body string) (int, error) {
	if w.finish(); w.moved {
		return 0, public.ErrDirectTransfer
	}
	return io.WriteString(w.ResponseWriter, body)
}

// sniffSize is how many bytes net/http reads to detect the Content-Type.
const sniffSize = 512

// ReadFrom implements io.ReaderFrom: net/http copies files to the connection in the kernel. An empty source sends no
// header.
func (w *epochWriter) ReadFrom(source io.Reader) (int64, error) {
	var first int64
	if !w.final {
		var err error
		first, err = io.Copy(struct{ io.Writer }{w}, io.LimitReader(source, sniffSize))
		if err != nil || first < sniffSize {
			return first, err
		}
	}
	if w.moved {
		return first, public.ErrDirectTransfer
	}
	rest, err := io.Copy(w.ResponseWriter, source)
	return first + rest, err
}

// FlushError is called by http.ResponseController.
func (w *epochWriter) FlushError() error {
	w.finish()
	w.stream.Begin(w.request.Route.Key, w.ResponseWriter, nil)
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// CloseNotify implements http.CloseNotifier, which is deprecated, but some frameworks still need it.
func (w *epochWriter) CloseNotify() <-chan bool {
	closed := make(chan bool, 1)
	context.AfterFunc(w.context, func() { closed <- true })
	return closed
}

// Unwrap lets http.ResponseController reach the connection.
func (w *epochWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *epochWriter) hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffered, err := http.NewResponseController(w.ResponseWriter).Hijack()
	if err == nil {
		w.final = true
		w.request.hasResponded.Store(true)
		w.admission.End(keytable.Served, false)
		w.stream.Begin(w.request.Route.Key, w.ResponseWriter, conn)
	}
	return conn, buffered, err
}

// finish sets the epoch if the handler has not written a header: net/http will send status 200.
func (w *epochWriter) finish() {
	if !w.final {
		w.setEpoch(http.StatusOK)
	}
}

// close is called when the handler has returned, or has panicked.
func (w *epochWriter) close() {
	w.admission.End(keytable.Served, false)
	w.stream.End()
}

// setEpoch is called before the final header is written. It ends the admission, so a client that has its response can send the next request.
func (w *epochWriter) setEpoch(status int) {
	w.final = true
	w.request.hasResponded.Store(true)
	header, epoch := w.Header(), w.request.Route.Epoch
	if status == http.StatusMisdirectedRequest {
		misdirected := w.request.misdirected.Load()
		if misdirected == nil {
			w.admission.End(keytable.Served, true)
			delete(header, api.HeaderEpoch)
			return
		}
		w.admission.End(keytable.Repeated, false)
		epoch = misdirected.Epoch
	}
	w.request.epoch[0] = FormatEpoch(epoch)
	header[api.HeaderEpoch] = w.request.epoch[:]
	if w.direct != nil {
		if w.direct.IsDownload(status, header) {
			w.admission.End(keytable.Direct, true)
			w.moved = w.direct.Redirect(w.ResponseWriter)
		}
		delete(header, api.HeaderDirect)
	}
	w.admission.End(keytable.Served, !w.request.refused.Load())
}

package public

import (
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/linktoken"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
)

// clientWriter makes a node's response one for a client: without the fields for proxies, and readable for the page that has sent the
// request. If the link has expired, or the node no longer serves the slot, the client is sent back to the proxy.
type clientWriter struct {
	http.ResponseWriter
	handler *linkHandler
	link    linktoken.Request
	origin  string // of the request
	mode    string // its Sec-Fetch-Mode
	begun   bool
	back    bool // the client is sent back; nothing else is written
}

// isForPage reports whether the client is a script of one of the service's pages. Other origins have got their response through the
// proxy, or are not allowed to have it.
func (w *clientWriter) isForPage() bool {
	return w.origin != "" && strings.EqualFold(w.origin, w.link.Base)
}

// losesCredentials reports whether the client would return to the proxy without its credentials. Most programs remove them at the
// first redirect to another host, for good.
func (w *clientWriter) losesCredentials() bool {
	isProgram := !w.isForPage() && (w.mode == "" || w.mode == "cors") // the latter is fetch in Node.js
	return isProgram && (w.link.Header["Authorization"] != nil || w.link.Header["Cookie"] != nil)
}

// clearHeader removes what the handler has set, except whether the connection stays open.
func (w *clientWriter) clearHeader() http.Header {
	header := w.Header()
	connection := header["Connection"]
	clear(header)
	if connection != nil {
		header["Connection"] = connection
	}
	return header
}

func (w *clientWriter) allowOrigin() {
	if !w.isForPage() {
		return
	}
	header := w.Header()
	header.Set("Access-Control-Allow-Origin", w.origin)
	header.Set("Access-Control-Allow-Credentials", "true")
	header.Add("Vary", "Origin")
}

// preflightSeconds is how long browsers may keep the response to a preflight request: as long as a link is valid.
const preflightSeconds = "60"

// allowPreflight responds to a browser that asks whether it may send the request.
func (w *clientWriter) allowPreflight(r *http.Request) {
	w.allowOrigin()
	header := w.Header()
	header.Set("Access-Control-Allow-Methods", w.link.Method)
	header.Set("Access-Control-Max-Age", preflightSeconds)
	if names := r.Header.Get("Access-Control-Request-Headers"); names != "" {
		header.Set("Access-Control-Allow-Headers", names)
	}
	w.ResponseWriter.WriteHeader(http.StatusNoContent)
}

// WriteHeader replaces the header if the node does not serve the request.
func (w *clientWriter) WriteHeader(status int) {
	if w.begun {
		return
	}
	if status < http.StatusOK {
		w.ResponseWriter.WriteHeader(status)
		return
	}
	w.begun = true
	header := w.Header()
	misdirected := status == http.StatusMisdirectedRequest && header.Get(api.HeaderEpoch)+header.Get(api.HeaderNode) != ""
	// The guard sets no epoch when it refuses a request. The service's own 503 may mean that the request had an effect.
	isDraining := status == http.StatusServiceUnavailable && header.Get(api.HeaderEpoch) == "" && w.handler.isDraining()
	moved := misdirected || isDraining
	if moved && w.losesCredentials() {
		w.back = true
		w.clearHeader()
		api.NewProblem(api.CodeSlotMoving, "the node does not serve the slot any more").
			WithNext("send the original request to a proxy again").WriteTo(w.ResponseWriter)
		return
	}
	if w.back = w.back || moved; w.back {
		w.clearHeader()
		header.Set("Location", w.link.Base+w.link.Target)
		header.Set("Cache-Control", "no-store")
		header.Set("Content-Length", "0")
		status = http.StatusTemporaryRedirect
	}
	w.prepareHeader(status)
	w.ResponseWriter.WriteHeader(status)
}

// prepareHeader removes what is for proxies, and adds what pages need.
func (w *clientWriter) prepareHeader(status int) {
	header := w.Header()
	delete(header, "Set-Cookie") // it would be for the node's host
	w.returnLocation(header)
	if location := header.Get("Location"); location != "" && w.isForPage() {
		header.Set("Location", linktoken.AddReturn(w.handler.view().Settings.HashKey, w.link, status, location, time.Now()))
	}
	var names []string
	for name := range header {
		switch {
		case wire.KindOf(name) == wire.Stead, strings.HasPrefix(name, "Access-Control-"):
			delete(header, name)
		default:
			names = append(names, name)
		}
	}
	if header.Get("Referrer-Policy") == "" {
		header.Set("Referrer-Policy", "no-referrer") // the URL has a token
	}
	if w.allowOrigin(); header.Get("Access-Control-Allow-Origin") != "" {
		header.Set("Access-Control-Expose-Headers", strings.Join(names, ", "))
	}
}

// finish is called when the handler has returned, perhaps without having written anything. The header then holds the trailers.
func (w *clientWriter) finish() {
	w.WriteHeader(http.StatusOK)
	announced := strings.ToLower(strings.Join(w.Header()["Trailer"], ","))
	maps.DeleteFunc(w.Header(), func(name string, _ []string) bool {
		name, isTrailer := strings.CutPrefix(name, http.TrailerPrefix)
		return (isTrailer || strings.Contains(announced, strings.ToLower(name))) && !wire.IsTrailer(name)
	})
}

// returnLocation makes a relative Location lead to the proxy: the node serves nothing else.
func (w *clientWriter) returnLocation(header http.Header) {
	location, err := url.Parse(header.Get("Location"))
	if err != nil || location.Host != "" || header.Get("Location") == "" {
		return
	}
	if base, err := url.Parse(w.link.Base + w.link.Target); err == nil {
		header.Set("Location", base.ResolveReference(location).String())
	}
}

// IsRedirected reports whether a writer, or one that it wraps, has sent the client a redirect in place of the response that has begun.
func IsRedirected(w http.ResponseWriter) bool {
	writer, found := endpoint.UnwrapTo[interface{ IsRedirected() bool }](w)
	return found && writer.IsRedirected()
}

// IsRedirected reports whether the client is sent back to the proxy.
func (w *clientWriter) IsRedirected() bool { return w.back }

// Write implements http.ResponseWriter.
func (w *clientWriter) Write(body []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	if w.back {
		return len(body), nil
	}
	return w.ResponseWriter.Write(body)
}

// FlushError is called by http.ResponseController.
func (w *clientWriter) FlushError() error {
	w.WriteHeader(http.StatusOK)
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// ReadFrom implements io.ReaderFrom: net/http copies files to the connection in the kernel.
func (w *clientWriter) ReadFrom(source io.Reader) (int64, error) {
	w.WriteHeader(http.StatusOK)
	if w.back {
		return 0, ErrDirectTransfer
	}
	return io.Copy(w.ResponseWriter, source)
}

// Flush implements http.Flusher.
func (w *clientWriter) Flush() { _ = w.FlushError() }

// Unwrap lets http.ResponseController reach the connection.
func (w *clientWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

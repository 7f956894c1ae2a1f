package public

import (
	"errors"
	"maps"
	"net/http"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/linktoken"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
)

// ErrDirectTransfer is the error of a write to a response that the client will get directly.
var ErrDirectTransfer = errors.New("the client gets the response directly, with another request")

// Transfer is a request whose client can transfer the body directly.
type Transfer struct {
	server  *Server
	request *http.Request
	header  http.Header // for the link; the handler may change that of the request
	base    string      // scheme and host to which the client has sent the request
	from    int64       // the length from which on bodies are transferred directly
}

// TransferOf returns nil unless the proxy says that the client of the request can transfer its body directly, and the node and the
// cluster allow it. s may be nil.
func (s *Server) TransferOf(r *http.Request, view *ring.View) *Transfer {
	bases := r.Header[api.HeaderDirect]
	if len(bases) != 1 || s == nil || !s.serving.Load() || !strings.HasPrefix(r.RequestURI, "/") {
		return nil
	}
	from := view.Settings.Direct
	if from <= 0 || s.scheme == "http" && !strings.HasPrefix(bases[0], "http://") { // no way back to unencrypted connections
		return nil
	}
	return &Transfer{server: s, request: r, header: linkedHeader(r), base: bases[0], from: from}
}

// IsUpload reports whether the client should send the request's body directly.
func (t *Transfer) IsUpload() bool {
	return t.request.Method != http.MethodGet && t.request.ContentLength >= t.from
}

// IsDownload reports whether the client should get the response directly. The service can decide that itself, with the header
// Stead-Direct; otherwise the length does. Pages stay with the proxy, because their links are relative to it.
func (t *Transfer) IsDownload(status int, header http.Header) bool {
	if t.request.Method != http.MethodGet || status != http.StatusOK && status != http.StatusPartialContent {
		return false
	}
	switch header.Get(api.HeaderDirect) {
	case api.DirectYes:
		return true
	case api.DirectNo:
		return false
	}
	length, err := strconv.ParseInt(header.Get("Content-Length"), 10, 64)
	return err == nil && length >= t.from && !strings.HasPrefix(header.Get("Content-Type"), "text/html") && !t.isPlayed(header)
}

// isPlayed reports whether a browser plays the response in a page of its own. It then requests further parts at the same address, for as
// long as the page is open.
func (t *Transfer) isPlayed(header http.Header) bool {
	kind, disposition := header.Get("Content-Type"), header.Get("Content-Disposition")
	mode := t.request.Header.Get("Sec-Fetch-Mode") // sent only to HTTPS and to localhost
	return (strings.HasPrefix(kind, "video/") || strings.HasPrefix(kind, "audio/")) && !strings.HasPrefix(disposition, "attachment") &&
		(mode == "navigate" || mode == "" && strings.HasPrefix(t.request.UserAgent(), "Mozilla/"))
}

// Redirect sends the client to the node itself. It reports false if no link can be made; nothing is written then.
func (t *Transfer) Redirect(w http.ResponseWriter) bool {
	r := t.request
	link := linktoken.Request{Method: r.Method, Target: r.RequestURI, Base: t.base, Host: r.Host, Length: r.ContentLength, Header: t.header}
	target, err := t.server.links.seal(link)
	if err != nil {
		return false
	}
	header := w.Header()
	kept := make(http.Header)
	for _, name := range []string{"Set-Cookie", "Connection", api.HeaderEpoch} {
		if values := header[name]; values != nil {
			kept[name] = values
		}
	}
	clear(header)
	maps.Copy(header, kept)
	text := "The node transfers this body itself: follow the redirect. To get it through the proxy, send the header Stead-Direct: no.\n"
	header.Set("Location", t.server.url()+target)
	header.Set("Cache-Control", "no-store")
	header.Set("Content-Type", "text/plain; charset=utf-8")
	header.Set("Content-Length", strconv.Itoa(len(text)))
	w.WriteHeader(http.StatusTemporaryRedirect)
	_, _ = w.Write([]byte(text))
	_ = http.NewResponseController(w).Flush() // the handler may abort its response now
	t.server.Redirects.Add(1)
	return true
}

// RedirectUpload is Redirect before the client has sent the body.
func (t *Transfer) RedirectUpload(w http.ResponseWriter, epoch api.Epoch) bool {
	endpoint.RespondBeforeBody(w, t.request)
	w.Header().Set(api.HeaderEpoch, strconv.FormatUint(uint64(epoch), 10))
	return t.Redirect(w)
}

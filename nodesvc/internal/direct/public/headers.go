package public

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/linktoken"
)

// A request with a link has passed neither a gateway nor a proxy. So the service gets the header of the first request, which has passed
// both. The client chooses only how the body is transferred.
var (
	// connectionHeaders describe the connection with the node.
	connectionHeaders = []string{"Content-Length", "Expect", "Te"}
	// downloadHeaders choose the part and the coding of a response: clients use a link again to resume a download.
	downloadHeaders = []string{"Accept-Encoding", "If-Match", "If-Modified-Since", "If-None-Match", "If-Range", "If-Unmodified-Since", "Range"}
)

// linkedHeader returns the fields of a request from a proxy that its link holds.
func linkedHeader(r *http.Request) http.Header {
	header := r.Header.Clone()
	for name := range header {
		isChosen := r.Method == http.MethodGet && slices.Contains(downloadHeaders, name)
		if name != api.HeaderKey && (isChosen || !wire.KindOf(name).IsEndToEnd()) {
			delete(header, name)
		}
	}
	return header
}

// linkedRequest returns the request for the service: what the client has first sent to a proxy, with the body that it sends now.
func linkedRequest(r *http.Request, link linktoken.Request) (*http.Request, error) {
	target, err := url.ParseRequestURI(link.Target)
	if err != nil {
		return nil, fmt.Errorf("cannot parse the target of a link: %w", err)
	}
	if r.ContentLength >= 0 && r.ContentLength != link.Length {
		return nil, fmt.Errorf("the link is for a body of %d bytes, not %d", link.Length, r.ContentLength)
	}
	restored := r.WithContext(r.Context()) // a copy
	restored.URL, restored.RequestURI, restored.Host = target, link.Target, link.Host
	restored.TLS = nil // checkCaller is for the cluster's certificates
	restored.Header, restored.Trailer = link.Header.Clone(), nil
	for name, values := range r.Header {
		if slices.Contains(connectionHeaders, name) || r.Method == http.MethodGet && slices.Contains(downloadHeaders, name) {
			restored.Header[name] = values
		}
	}
	return restored, nil
}

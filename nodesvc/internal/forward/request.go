package forward

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/stead-io/stead/internal/http/upstream"
)

// appendHead composes the head of the request as the service receives it.
func (x *exchange) appendHead() {
	r := x.incoming
	head := append(append(append(x.request.Head[:0], r.Method...), ' '), RawTarget(r)...)
	head = append(head, " HTTP/1.1\r\n"...)
	host := r.Host
	if host == "" {
		host = hostFor(x.target.Address)
	}
	head = appendField(head, "Host", host)
	head = x.appendEndToEnd(head)
	switch {
	case r.ContentLength < 0:
		head = append(head, "Transfer-Encoding: chunked\r\n"...)
		head = appendTrailerNames(head, r.Trailer)
	case r.ContentLength > 0 || hasLength(r):
		head = append(strconv.AppendInt(append(head, "Content-Length: "...), r.ContentLength, 10), "\r\n"...)
	}
	if x.request.ExpectContinue {
		head = append(head, "Expect: 100-continue\r\n"...)
	}
	if len(x.protocols) > 0 {
		head = append(head, "Connection: Upgrade\r\n"...)
		head = appendField(head, "Upgrade", strings.Join(x.protocols, ", "))
	}
	x.request.Head = append(head, "\r\n"...)
}

// hasLength reports whether a request without a body has a Content-Length: as its client has sent it, and always with methods for
// which many servers need one.
func hasLength(r *http.Request) bool {
	return r.Header["Content-Length"] != nil || r.Method == http.MethodPost || r.Method == http.MethodPut || r.Method == http.MethodPatch
}

// RawTarget returns the target of a request as it was sent, without scheme and host.
func RawTarget(r *http.Request) string {
	if target := r.RequestURI; strings.HasPrefix(target, "/") || target == "*" {
		return target
	}
	return r.URL.RequestURI()
}

// appendEndToEnd appends the headers that are not only for the connection, in the order of their names.
func (x *exchange) appendEndToEnd(head []byte) []byte {
	header := x.incoming.Header
	x.names = x.names[:0]
	for name := range header {
		if !isHopByHop(name) {
			x.names = append(x.names, name)
		}
	}
	slices.Sort(x.names)
	options := header["Connection"]
	for _, name := range x.names {
		if len(options) > 0 && isListed(options, name) {
			continue
		}
		for _, value := range header[name] {
			head = appendField(head, name, value)
		}
	}
	if isListed(header["Te"], "trailers") {
		head = append(head, "Te: trailers\r\n"...)
	}
	return head
}

// isHopByHop reports whether a header is only for the connection (RFC 9110, section 7.6.1), or frames the message, which the
// sidecar does itself.
func isHopByHop(name string) bool {
	switch name {
	case "Connection", "Content-Length", "Expect", "Host", "Keep-Alive", "Proxy-Authenticate", "Proxy-Authorization", "Proxy-Connection",
		"Te", "Trailer", "Transfer-Encoding", "Upgrade":
		return true
	}
	return false
}

// isListed reports whether one of the lists has an element.
func isListed(lists []string, element string) bool {
	for _, list := range lists {
		for item := range strings.SplitSeq(list, ",") {
			if item, _, _ = strings.Cut(item, ";"); strings.EqualFold(strings.TrimSpace(item), element) {
				return true
			}
		}
	}
	return false
}

func appendField(head []byte, name, value string) []byte {
	return append(append(append(append(head, name...), ": "...), value...), "\r\n"...)
}

func appendTrailerNames(head []byte, trailer http.Header) []byte {
	if len(trailer) == 0 {
		return head
	}
	names := make([]string, 0, len(trailer))
	for name := range trailer {
		names = append(names, name)
	}
	slices.Sort(names)
	return appendField(head, "Trailer", strings.Join(names, ", "))
}

// bodySource is the body of a request, with its trailers.
type bodySource http.Request

func (s *bodySource) Read(p []byte) (int, error) { return s.Body.Read(p) }

// Trailers returns the trailer lines. It is called at the end of the body.
func (s *bodySource) Trailers() (lines []byte) {
	for name, values := range s.Trailer {
		for _, value := range values {
			lines = appendField(lines, name, value)
		}
	}
	return lines
}

var _ upstream.Client = (*exchange)(nil)

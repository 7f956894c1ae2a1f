package h2

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http2/hpack"

	"github.com/stead-io/stead/internal/http/wire"
)

// ErrHeadTooLarge means that the head of a request exceeds Config.HeadMax.
var ErrHeadTooLarge = errors.New("the head of the request is longer than the limit")

// Errors of requests in HTTP/2, besides those of package wire.
const (
	errMethod    = wire.SyntaxError("the method is not a token")
	errPath      = wire.SyntaxError(":path is neither a path without white space and control bytes nor '*'")
	errAuthority = wire.SyntaxError(":authority is not a host with an optional port")
	errHost      = wire.SyntaxError("Host differs from :authority")
	errTrailer   = wire.SyntaxError("Trailer is not a list of names")
	errForbidden = wire.SyntaxError("a request in HTTP/2 has a header for connections in HTTP/1.1")
	errLength    = wire.SyntaxError("Content-Length is not one decimal number that matches the body")
)

// errLengthFrames means that Content-Length contradicts itself or the HEADERS frame. The stream is reset.
var errLengthFrames = errors.New("the request has two lengths")

// methodsWithBody are the methods whose requests have a Content-Length even if the body is empty (RFC 9110, section 8.6).
var methodsWithBody = []string{http.MethodPost, http.MethodPut, http.MethodPatch}

// connectionFields are specific to connections, and forbidden in HTTP/2 (RFC 9113, section 8.2.2).
var connectionFields = []string{"connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade"}

// fieldOverhead is how many bytes HTTP/2 counts for a field besides its name and value.
const fieldOverhead = 32

// translateHead makes the head of a request pending, in HTTP/1.1, and sets the framing of its body. The fields are sorted by name.
// It returns a wire.SyntaxError if the head could be read as another request.
func (r *request) translateHead(b *block, headMax int) error {
	r.left, r.hasEnded = lengthUnknown, b.endsStream
	if b.isTooLarge() {
		return ErrHeadTooLarge
	}
	length, err := b.contentLength()
	if err != nil {
		return err
	}
	r.left = length
	size := b.size - len(b.fields)*(fieldOverhead-len(": \r\n")) // the overhead of the pseudo-headers leaves room for the framing
	head, err := appendStart(make([]byte, 0, size), b)
	for rest := b.fields; len(rest) > 0 && err == nil; {
		same := named(rest, rest[0].Name)
		rest = rest[len(same):]
		head, err = r.appendFields(head, same, b.sizeMax)
	}
	if err != nil {
		return err
	}
	head = append(r.appendFraming(head, b.method), "\r\n"...)
	if len(head) > headMax {
		return ErrHeadTooLarge
	}
	r.pending = head
	return nil
}

// named returns the first run of fields that have a name.
func named(fields []hpack.HeaderField, name string) []hpack.HeaderField {
	for len(fields) > 0 && fields[0].Name != name {
		fields = fields[1:]
	}
	n := 0
	for n < len(fields) && fields[n].Name == name {
		n++
	}
	return fields[:n]
}

// contentLength returns the length of the body that a head declares, or lengthUnknown.
func (b *block) contentLength() (int64, error) {
	fields := named(b.fields, "content-length")
	if len(fields) == 0 {
		return lengthUnknown, nil
	}
	if slices.ContainsFunc(fields, func(field hpack.HeaderField) bool { return field.Value != fields[0].Value }) {
		return 0, errLengthFrames
	}
	length, err := strconv.ParseUint(fields[0].Value, 10, 63)
	switch {
	case err != nil:
		return 0, errLength
	case length > 0 && b.endsStream:
		return 0, errLengthFrames
	}
	return int64(length), nil
}

// appendStart appends the request line and Host.
func appendStart(dst []byte, b *block) ([]byte, error) {
	host, target, hosts := b.authority, b.path, named(b.fields, "host")
	if host == "" && len(hosts) > 0 {
		host = hosts[0].Value
	}
	if b.method == http.MethodConnect {
		target = host
	}
	switch {
	case !wire.IsToken([]byte(b.method)):
		return nil, errMethod
	case !wire.IsTarget(target), b.path == "*" && b.method != http.MethodOptions:
		return nil, errPath
	case !wire.IsAuthority(host):
		return nil, errAuthority
	case len(hosts) > 1, len(hosts) == 1 && !strings.EqualFold(hosts[0].Value, host):
		return nil, errHost
	}
	dst = append(append(append(append(dst, b.method...), ' '), target...), " HTTP/1.1\r\n"...)
	return appendField(dst, "host", host), nil
}

// appendFields appends the fields of one name. Those that frame the body are left to appendFraming.
func (r *request) appendFields(dst []byte, fields []hpack.HeaderField, sizeMax int) ([]byte, error) {
	name := fields[0].Name
	switch name {
	case "host", "content-length":
		return dst, nil
	case "trailer":
		return dst, r.announce(fields, sizeMax/fieldOverhead)
	case "te":
		if len(fields) > 1 || fields[0].Value != "trailers" {
			return nil, errForbidden
		}
		r.takesTrailers = true
		return append(dst, "Connection: TE\r\nTE: trailers\r\n"...), nil
	case "cookie": // RFC 9113, section 8.2.3
		dst = append(append(dst, "Cookie: "...), fields[0].Value...)
		for _, field := range fields[1:] {
			dst = append(append(dst, "; "...), field.Value...)
		}
		return append(dst, "\r\n"...), nil
	}
	if slices.ContainsFunc(connectionFields, func(forbidden string) bool { return wire.SameName([]byte(name), forbidden) }) {
		return nil, errForbidden
	}
	for _, field := range fields {
		dst = appendField(dst, name, field.Value)
	}
	return dst, nil
}

// announce records the names that the fields Trailer list, except for those that frame a body.
func (r *request) announce(fields []hpack.HeaderField, namesMax int) error {
	var names []string
	for _, field := range fields {
		for name := range strings.SplitSeq(field.Value, ",") {
			name = strings.Trim(name, " \t")
			if !wire.IsToken([]byte(name)) {
				return errTrailer
			}
			if len(names) == namesMax {
				return ErrHeadTooLarge
			}
			names = append(names, strings.ToLower(name))
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		return name == "content-length" || name == "trailer" || name == "transfer-encoding"
	})
	slices.Sort(names)
	r.announced = slices.Compact(names)
	return nil
}

// appendFraming appends the fields that frame the body.
func (r *request) appendFraming(dst []byte, method string) []byte {
	r.isChunked = r.left == lengthUnknown && !r.hasEnded
	isEmptyBody := r.hasEnded && slices.Contains(methodsWithBody, method)
	if r.left != lengthUnknown || isEmptyBody {
		return append(strconv.AppendInt(append(dst, "Content-Length: "...), max(0, r.left), 10), "\r\n"...)
	}
	if !r.isChunked {
		return dst
	}
	dst = append(dst, "Transfer-Encoding: chunked\r\n"...)
	if len(r.announced) == 0 {
		return dst
	}
	dst = appendName(append(dst, "Trailer: "...), r.announced[0])
	for _, name := range r.announced[1:] {
		dst = appendName(append(dst, ", "...), name)
	}
	return append(dst, "\r\n"...)
}

func appendField(dst []byte, name, value string) []byte {
	dst = append(appendName(dst, name), ": "...)
	return append(append(dst, value...), "\r\n"...)
}

// appendName appends a name with a capital at the start of each word, as clients write it in HTTP/1.1.
func appendName(dst []byte, name string) []byte {
	startsWord := true
	for _, c := range []byte(name) {
		if startsWord && 'a' <= c && c <= 'z' {
			c -= 'a' - 'A'
		}
		dst, startsWord = append(dst, c), c == '-'
	}
	return dst
}

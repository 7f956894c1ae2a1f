package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/net/http/httpguts"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/http/mux"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
)

// streams send requests over connections that many share, to nodes that support stead-mux.
type streams struct {
	mux *mux.Transport

	mu     sync.Mutex
	active int
	closed bool
}

// newStreams returns streams over connections of the security, which are recorded in conns.
func newStreams(security transport.Security, conns *nodeConns) *streams {
	return &streams{mux: mux.New(mux.Config{
		Dial: func(ctx context.Context, to upstream.Target) (net.Conn, error) {
			address := api.HostPort(to.Address)
			return conns.dial(address, func() (net.Conn, error) {
				return security.ForNode(to.Address).Dial(ctx, address, transport.Identity{Role: transport.RoleNode, Name: string(to.Node)})
			})
		},
		Connections: runtime.GOMAXPROCS(0),
		Fallback:    noStream{},
	})}
}

// close lets the requests in progress finish. The last one closes the connections.
func (s *streams) close() {
	s.mu.Lock()
	s.closed = true
	isIdle := s.active == 0
	s.mu.Unlock()
	if isIdle {
		s.mux.Close()
	}
}

// begin counts a request until end, or returns false after close.
func (s *streams) begin() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	s.active++
	return true
}

func (s *streams) end() {
	s.mu.Lock()
	s.active--
	isLast := s.closed && s.active == 0
	s.mu.Unlock()
	if isLast {
		s.mux.Close()
	}
}

// noStream is what a request falls back to that no stream could take.
type noStream struct{}

var errNoStream = errors.New("no shared connection to the node takes the request")

// Send implements upstream.Transport.
func (noStream) Send(upstream.Target, *upstream.Request) (upstream.Response, error) {
	return nil, &upstream.Failure{Stage: upstream.NotConnected, Err: errNoStream}
}

// notOnStreams are the fields of requests that concern their connection.
var notOnStreams = []string{"Connection", "Expect", "Keep-Alive", "Proxy-Connection", "Te", "Trailer", "Transfer-Encoding", "Upgrade"}

// takes reports whether a request can be sent to a node on a stream. Longer bodies gain nothing from a shared connection.
func (s *streams) takes(r *http.Request, node ring.Node) bool {
	return s.mux.Connected(upstream.Target{Node: node.ID, Address: node.Address}) && fitsStream(r) && !upstream.HasLogin(r.Header)
}

// fitsStream returns false for requests that need a connection, and for invalid ones: http.Transport says what is wrong with them.
func fitsStream(r *http.Request) bool {
	if hasBody := r.Body != nil && r.Body != http.NoBody; !hasBody && r.ContentLength != 0 ||
		hasBody && (r.ContentLength <= 0 || r.ContentLength > upstream.ShortBodyMax) || len(r.Trailer) > 0 || len(r.TransferEncoding) > 0 {
		return false
	}
	isMethod := r.Method == "" || httpguts.ValidHeaderFieldName(r.Method) // both are tokens
	isTarget := !strings.ContainsFunc(r.URL.RequestURI(), func(c rune) bool { return c <= ' ' || c == 0x7f })
	return isMethod && isTarget && httpguts.ValidHostHeader(r.Host) && areValid(r.Header)
}

func areValid(header http.Header) bool {
	for name, values := range header {
		if !httpguts.ValidHeaderFieldName(name) || slices.Contains(notOnStreams, http.CanonicalHeaderKey(name)) {
			return false
		}
		for _, value := range values {
			if !httpguts.ValidHeaderFieldValue(value) {
				return false
			}
		}
	}
	return true
}

// streamed is a request on a stream. It implements upstream.Client, and the Body of the response.
type streamed struct {
	streams *streams
	request upstream.Request
	body    upstream.Body
	detach  func() bool // from the request's context

	reading  sync.Mutex        // held while the response's body is read, or closed
	response upstream.Response // nil: it has ended
	result   *http.Response
	piece    []byte // of the response's body that is not read yet
	ended    error  // what reads return when there is no response any more

	mu        sync.Mutex
	closer    io.Closer // what to close when the context ends; nil: nothing
	cancelled bool
}

// headSize is the length of most heads of requests, in bytes.
const headSize = 512

// send sends a request whose URL has the node's address. Its error is errNoStream if it must be sent in another way; its body is then
// what it was.
func (s *streams) send(r *http.Request, node ring.Node) (*http.Response, error) {
	if !s.begin() {
		return nil, errNoStream
	}
	x := &streamed{streams: s}
	x.request = upstream.Request{
		Head: appendRequestHead(make([]byte, 0, headSize), r), HeadOnly: r.Method == http.MethodHead, HeadMax: math.MaxInt, Repeatable: isRepeatable(r),
		Deadline: upstream.Never, Client: x,
	}
	if r.Body != nil && r.Body != http.NoBody {
		if err := readShort(&x.body, r); err != nil {
			s.end()
			return nil, fmt.Errorf("cannot read the request's body: %w", err)
		}
		x.request.Body = &x.body
	}
	x.detach = context.AfterFunc(r.Context(), x.cancel)
	response, err := s.mux.Send(upstream.Target{Node: node.ID, Address: node.Address}, &x.request)
	if err != nil {
		if x.request.Body != nil {
			r.Body = io.NopCloser(bytes.NewReader(x.body.Buffered()))
		}
		x.detach()
		s.end()
		return nil, streamError(r.Context(), err)
	}
	x.response = response
	x.result = x.newResponse(r)
	if x.request.HeadOnly || x.result.ContentLength == 0 {
		_ = x.Close()
		x.result.Body = http.NoBody
	}
	return x.result, nil
}

// readShort reads and closes the body of a request. It fails if the body does not have the length that the request says: a part of it must
// not be taken for all.
func readShort(body *upstream.Body, r *http.Request) error {
	defer func() { _ = r.Body.Close() }()
	body.Reset(r.Body, r.ContentLength, r.ContentLength)
	err := body.BufferShort()
	if err == nil {
		if more, _ := io.ReadFull(r.Body, make([]byte, 1)); more == 0 {
			return nil
		}
	} else if !errors.Is(err, io.ErrUnexpectedEOF) {
		return err
	}
	return fmt.Errorf("it does not have the ContentLength of %d bytes", r.ContentLength)
}

// streamError returns the error that an http.Transport would return in the same case.
func streamError(ctx context.Context, err error) error {
	var failure *upstream.Failure
	switch _ = errors.As(err, &failure); { // every error of a transport is one
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case failure.Stage == upstream.NoResponse:
		return fmt.Errorf("%w: %w", io.ErrUnexpectedEOF, err)
	default:
		return err
	}
}

// appendRequestHead appends the head of a request as an http.Transport sends it.
func appendRequestHead(dst []byte, r *http.Request) []byte {
	method := r.Method
	if method == "" {
		method = http.MethodGet
	}
	dst = append(append(append(append(dst, method...), ' '), r.URL.RequestURI()...), " HTTP/1.1\r\n"...)
	dst = appendLine(dst, "Host", r.Host)
	if r.Header["User-Agent"] == nil {
		dst = appendLine(dst, "User-Agent", "Go-http-client/1.1")
	}
	for name, values := range r.Header {
		if name == "Host" || name == "Content-Length" || name == "User-Agent" && len(values) > 0 && values[0] == "" {
			continue
		}
		for _, value := range values {
			dst = appendLine(dst, name, value)
		}
	}
	if r.Body != nil && r.Body != http.NoBody || method == http.MethodPost || method == http.MethodPut || method == http.MethodPatch {
		dst = appendLine(dst, "Content-Length", strconv.FormatInt(r.ContentLength, 10))
	}
	return append(dst, "\r\n"...)
}

func appendLine(dst []byte, name, value string) []byte {
	return append(append(append(append(dst, name...), ": "...), value...), "\r\n"...)
}

// newResponse converts the head of the response.
func (x *streamed) newResponse(r *http.Request) *http.Response {
	head := x.response.Head()
	result := &http.Response{
		Status: string(head.Reason), StatusCode: head.Status, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: make(http.Header, len(head.Fields)), Body: x, ContentLength: -1, Request: r,
	}
	values := make([]string, 0, len(head.Fields))
	for i := range head.Fields {
		field := &head.Fields[i]
		if field.Kind != wire.Stead && field.Kind != wire.ContentLength && head.HopByHop(field) {
			continue
		}
		name := http.CanonicalHeaderKey(string(field.Name))
		values = append(values, string(field.Value))
		if before := result.Header[name]; before != nil {
			result.Header[name] = append(before, values[len(values)-1])
		} else {
			result.Header[name] = values[len(values)-1 : len(values) : len(values)]
		}
	}
	if length, known := head.ContentLength(); known {
		result.ContentLength = length
	} else if head.Length >= 0 {
		result.ContentLength = head.Length
	}
	return result
}

// Read implements io.Reader for the response's body.
func (x *streamed) Read(p []byte) (int, error) {
	x.reading.Lock()
	defer x.reading.Unlock()
	for len(x.piece) == 0 {
		if x.response == nil {
			return 0, x.ended
		}
		piece, err := x.response.Next()
		if err == io.EOF {
			x.readTrailers()
			x.end(io.EOF)
			return 0, io.EOF
		}
		if err != nil {
			if x.result.Request.Context().Err() != nil {
				err = context.Cause(x.result.Request.Context())
			}
			return 0, err
		}
		x.piece = piece
	}
	n := copy(p, x.piece)
	x.piece = x.piece[n:]
	return n, nil
}

func (x *streamed) readTrailers() {
	_ = wire.EachTrailer(x.response.Trailers(), func(name, value []byte) { // checked already
		if x.result.Trailer == nil {
			x.result.Trailer = make(http.Header)
		}
		x.result.Trailer.Add(string(name), string(value))
	})
}

// Close implements io.Closer for the response's body. A Read in progress fails.
func (x *streamed) Close() error {
	if !x.reading.TryLock() {
		x.cancel()
		x.reading.Lock()
	}
	defer x.reading.Unlock()
	x.end(http.ErrBodyReadAfterClose)
	return nil
}

// end ends the stream; all later reads return cause. The caller holds reading.
func (x *streamed) end(cause error) {
	if x.response != nil {
		x.response.Close()
		x.response, x.piece, x.ended = nil, nil, cause
		x.detach()
		x.streams.end()
	}
}

// cancel ends the request. The stream may carry another one as soon as closer has changed, so the lock is held.
func (x *streamed) cancel() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.cancelled = true
	if x.closer != nil {
		_ = x.closer.Close()
	}
}

// CloseOnCancel implements upstream.Client.
func (x *streamed) CloseOnCancel(closer io.Closer) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.cancelled {
		return upstream.ErrClientGone
	}
	x.closer = closer
	return nil
}

// InterruptRead implements upstream.Client. Bodies are read before they are sent.
func (x *streamed) InterruptRead() {}

// Interim implements upstream.Client.
func (x *streamed) Interim(*wire.Response) {}

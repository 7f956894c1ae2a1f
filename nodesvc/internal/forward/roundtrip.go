package forward

import (
	"net/http"

	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
)

// RoundTrip implements http.RoundTripper, for the sidecar's own requests. They use the same connections as those of clients: a
// service that handles one connection at a time would otherwise wait for an idle one.
func (f *Forwarder) RoundTrip(r *http.Request) (*http.Response, error) {
	x := f.begin(nil, r, nil)
	response, err := x.send()
	if err != nil {
		closeBody(r)
		x.release()
		return nil, err
	}
	head := response.Head()
	result := &http.Response{
		StatusCode: head.Status, Status: string(head.Reason), Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: make(http.Header), ContentLength: max(head.Length, -1), Body: &responseBody{exchange: x, response: response}, Request: r,
	}
	if head.Length == wire.Chunked {
		result.TransferEncoding = []string{"chunked"}
	}
	x.response.copyTo(result.Header, &head.Head)
	return result, nil
}

// responseBody is the body of a response to the sidecar itself.
type responseBody struct {
	exchange *exchange
	response upstream.Response // nil: the body was closed
	piece    []byte            // has arrived and was not read
}

func (b *responseBody) Read(p []byte) (int, error) {
	if b.response == nil {
		return 0, http.ErrBodyReadAfterClose
	}
	for len(b.piece) == 0 {
		var err error
		if b.piece, err = b.response.Next(); err != nil {
			return 0, err
		}
	}
	n := copy(p, b.piece)
	b.piece = b.piece[n:]
	return n, nil
}

func (b *responseBody) Close() error {
	if b.response != nil {
		b.response.Close()
		closeBody(b.exchange.incoming)
		b.exchange.release()
		b.response = nil
	}
	return nil
}

func closeBody(r *http.Request) {
	if r.Body != nil {
		_ = r.Body.Close()
	}
}

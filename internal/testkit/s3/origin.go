package s3

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"sync"
)

// origin forwards requests to rclone. Unlike S3, rclone shows an object while it is being written, and may remove a directory into which
// another request writes. Concurrent puts into a new directory each replace it in rclone's cache, which may then serve a file as missing
// or empty that is whole on the disk. So only reads run together.
type origin struct {
	address   string
	transport *http.Transport

	queue sync.Mutex // held by the request that waits for its turn
	turn  Kind
	busy  sync.WaitGroup // the requests of this turn
}

func newOrigin(address string) *origin {
	return &origin{address: address, transport: &http.Transport{MaxIdleConnsPerHost: 256, DisableCompression: true}}
}

// forward returns the response and its body. The request is completed even if its client has gone.
func (o *origin) forward(kind Kind, r *http.Request, body []byte) (*http.Response, []byte, error) {
	request, err := http.NewRequestWithContext(context.WithoutCancel(r.Context()), r.Method, "http://"+o.address+r.RequestURI,
		bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	request.Host, request.Header = r.Host, r.Header // which are signed
	o.await(kind)
	defer o.busy.Done()
	response, err := o.transport.RoundTrip(request)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(response.Body)
	return response, body, err
}

func (o *origin) await(kind Kind) {
	if kind == List {
		kind = Get
	}
	o.queue.Lock()
	defer o.queue.Unlock()
	if kind != o.turn || kind != Get {
		o.busy.Wait()
	}
	o.turn = kind
	o.busy.Add(1)
}

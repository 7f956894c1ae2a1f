package bucket

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// stallMax is how long a request may send and receive nothing.
	stallMax = 30 * time.Second
	// rateMin is how many bytes per second a request must transfer on average, after its first stallMax.
	rateMin = 16 << 10
	// responseSizeMax bounds the body of a response, in bytes. It is the most that one PUT can write.
	responseSizeMax = 5 << 30
	// reserveMax is how many bytes are allocated for a body on the word of its header.
	reserveMax = 128 << 20
)

// TimeFor returns how long the transfer of some bytes may take at the lowest rate that is allowed.
func TimeFor(size int) time.Duration { return time.Duration(size) * (time.Second / rateMin) }

var errStalled = errors.New("the server has stalled, or is too slow")

// transport counts and times the requests of minio-go. It reads each response to its end and checks it, because minio-go repeats only
// requests that fail before their body, and takes any XML for an empty listing.
type transport struct {
	next     http.RoundTripper
	counter  *Counter
	stallMax time.Duration

	// What responses have shown, see noteObject.
	isGoogle atomic.Bool
	expiry   expiry
}

// bodyKey is the key of a *[]byte in a context. It gets the body of the last response.
type bodyKey struct{}

// wholeBody is the body of a response that has arrived completely.
type wholeBody struct {
	io.Reader
	data []byte
}

func (wholeBody) Close() error { return nil }

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(request *http.Request) (*http.Response, error) {
	document := "" // the root element of a successful response; empty for an object
	switch query := request.URL.Query(); {
	case query.Has("list-type"):
		document = "ListBucketResult"
		t.counter.writes.Add(1)
	case query.Has("delete"):
		document = "DeleteResult"
		t.counter.deletes.Add(1)
	case request.Method == http.MethodDelete:
		t.counter.deletes.Add(1)
	case request.Method == http.MethodPut:
		t.counter.writes.Add(1)
	default:
		t.counter.reads.Add(1)
	}
	response, data, err := t.exchange(request)
	if err == nil && response.StatusCode/100 == 2 {
		err = checkSuccess(request.Method, document, response, data)
		t.noteObject(request, response.Header, data)
	}
	isMissing := err == nil && response.StatusCode == http.StatusNotFound && bytes.Contains(data, []byte("NoSuchKey"))
	if err != nil || response.StatusCode/100 != 2 && !isMissing {
		t.counter.failed.Add(1)
	} else if request.Method == http.MethodPut {
		t.counter.bytesWritten.Add(uint64(request.ContentLength))
	}
	t.counter.bytesRead.Add(uint64(len(data)))
	if err != nil {
		return nil, err
	}
	if kept, isWanted := request.Context().Value(bodyKey{}).(*[]byte); isWanted {
		*kept = data
	}
	response.Body = wholeBody{bytes.NewReader(data), data}
	return response, nil
}

// exchange sends a request and reads its response, as long as they make progress.
func (t *transport) exchange(request *http.Request) (_ *http.Response, _ []byte, err error) {
	ctx, cancel := context.WithCancelCause(request.Context())
	watch := &watch{began: time.Now(), stallMax: t.stallMax, timer: time.AfterFunc(t.stallMax, func() { cancel(errStalled) })}
	defer func() {
		if watch.stop(); err != nil && context.Cause(ctx) == errStalled {
			err = errStalled
		}
		cancel(nil)
	}()
	request = request.WithContext(ctx)
	if request.Body != nil {
		request.Body = &upload{watch, request.Body}
	}
	response, err := t.next.RoundTrip(request)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	body := bytes.NewBuffer(make([]byte, 0, min(max(response.ContentLength, 0), reserveMax)+bytes.MinRead))
	size, err := body.ReadFrom(io.TeeReader(io.LimitReader(response.Body, responseSizeMax+1), watch))
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return nil, nil, fmt.Errorf("the response was cut off after %d bytes", size)
	case size > responseSizeMax:
		return nil, nil, errors.New("the response has no end")
	}
	return response, body.Bytes(), err
}

// checkSuccess returns an error if a response with status 2xx is not what S3 sends. If it has an error of S3, it gets status 500 instead.
func checkSuccess(method, document string, response *http.Response, data []byte) error {
	isObject := method == http.MethodGet && document == ""
	if isObject && response.ContentLength < 0 && response.ProtoMajor == 1 && len(response.TransferEncoding) == 0 {
		return errors.New("the response has no length, so it may be incomplete")
	}
	if isObject && !strings.Contains(response.Header.Get("Content-Type"), "xml") {
		return nil
	}
	var root struct{ XMLName xml.Name }
	err := xml.Unmarshal(data, &root)
	switch {
	case root.XMLName.Local == "Error":
		response.StatusCode = http.StatusInternalServerError
	case document != "" && (err != nil || root.XMLName.Local != document && root.XMLName.Local != otherName[document]):
		return fmt.Errorf("the response is no whole %s; is the endpoint an S3 server?", document)
	case method == http.MethodPut && response.Header.Get("ETag") == "":
		return errors.New("the response has no ETag; is the endpoint an S3 server?")
	}
	return nil
}

// otherName has the names that some servers give to root elements.
var otherName = map[string]string{"ListBucketResult": "ListBucketV2Result", "DeleteResult": "DeleteObjectsOutput"}

// watch moves the time limit of a request as its bytes pass.
type watch struct {
	began    time.Time
	stallMax time.Duration

	mu    sync.Mutex
	timer *time.Timer // nil: the request is over
	bytes int64
}

// Write notes bytes of the response.
func (w *watch) Write(data []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.note(len(data))
	return len(data), nil
}

// note needs w.mu.
func (w *watch) note(size int) {
	w.bytes += int64(size)
	ahead := TimeFor(int(w.bytes)) - time.Since(w.began)
	w.timer.Reset(w.stallMax + min(ahead, 0))
}

func (w *watch) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer.Stop()
	w.timer = nil
}

// upload is the body of a request. net/http may read it after an early response, when minio-go already rewinds it for the next attempt.
type upload struct {
	*watch
	io.ReadCloser
}

func (u *upload) Read(buffer []byte) (int, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.timer == nil {
		return 0, context.Canceled
	}
	size, err := u.ReadCloser.Read(buffer)
	u.note(size)
	return size, err
}

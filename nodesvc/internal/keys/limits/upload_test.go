package limits

import (
	"bytes"
	"io"
	"log/slog"
	"net/http"
	"testing"

	"github.com/stead-io/stead/api"
)

// The uploads that a key has in progress share its limit, whether or not they say their length.
func TestUploadsShareLimit(t *testing.T) {
	const limit = 4 * uploadMin
	restrictions := NewRestrictions()
	restrictions.Replace(&api.Restrictions{Limits: &api.LimitList{Default: api.Limits{Bytes: limit}}}, slog.Default())
	l := NewLimiter(restrictions, func(api.Slot, []byte) (int64, error) { return 0, nil })
	f := func(key string, length int64, isRefused bool) *Upload {
		t.Helper()
		r := &http.Request{Method: http.MethodPut, ContentLength: length, Body: io.NopCloser(bytes.NewReader(make([]byte, limit+1)))}
		upload, problem := l.BeginUpload(r, []byte(key))
		if (problem != nil) != isRefused {
			t.Fatalf("%d bytes for %s: %v", length, key, problem)
		}
		return upload
	}
	f("acme", limit+1, true)
	first := f("acme", limit, false)
	f("acme", uploadMin+1, true)
	f("acme", uploadMin, false).End()
	f("bob", limit, false).End()
	first.End()

	for _, kind := range []string{"application/grpc+proto", "application/connect+json"} {
		r := &http.Request{Method: http.MethodPost, ContentLength: -1, Header: http.Header{"Content-Type": {kind}}}
		if upload, problem := l.BeginUpload(r, []byte("acme")); upload != nil || problem != nil {
			t.Error("a stream counts as an upload:", kind, problem)
		}
	}

	chunked := f("acme", -1, false)
	if n, err := io.Copy(io.Discard, chunked); n != limit || api.CodeOf(err) != api.CodeKeyFull {
		t.Errorf("a body without a length has ended after %d bytes: %v", n, err)
	}
	chunked.End()
	if len(l.uploads.bytes) != 0 {
		t.Error("bytes are left:", l.uploads.bytes)
	}
}

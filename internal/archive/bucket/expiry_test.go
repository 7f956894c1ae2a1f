package bucket

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestRuleIsForgottenOnlyForAnObjectThatItSelected(t *testing.T) {
	var via transport
	f := func(method, target string, size int64, announced, want string) {
		t.Helper()
		request, header := httptest.NewRequest(method, target, nil), http.Header{"X-Amz-Expiration": {announced}}
		if method == http.MethodPut {
			request.ContentLength = size
		} else {
			header.Set("Content-Range", fmt.Sprint("bytes 0-0/", size))
		}
		via.noteObject(request, header, []byte("x"))
		if got := via.expiry.String(); got != want {
			t.Errorf("after %s %s with %d bytes: got %q, want %q", method, target, size, got, want)
		}
	}
	const expires, named = `expiry-date="Fri, 1 Jan 2027 00:00:00 GMT", rule-id="some"`, `rule "some"`
	f("PUT", "/id/a/1", 1000, expires, named)
	f("PUT", "/id/b/2", 3000, expires, named)
	f("PUT", "/id/a/smaller", 999, "", named)
	f("PUT", "/id/a/larger", 3001, "", named)
	f("PUT", "/elsewhere", 2000, "", named)
	f("GET", "/id/a/1", 1000, "", named)
	f("PUT", "/id/c/3", 2000, "", "")

	f("GET", "/1", 1000, expires, named)
	f("GET", "/smaller", 1, "", named)
	f("GET", "/?versioning", 1000, "", named)
	f("GET", "/1", 1000, "", "")
}

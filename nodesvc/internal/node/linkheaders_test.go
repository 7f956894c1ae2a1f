package node

import (
	"io"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// TestLinkHeaders: the service gets the header that has passed gateway and proxy. The client only chooses the part that it downloads.
func TestLinkHeaders(t *testing.T) {
	n := startDirectNode(t)
	link := n.through("GET", "/65536", 0, "X-User: Jos\xe9", "X-Real-Ip: 192.0.2.1", "Range: bytes=0-", "Stead-Expires: 0").Header.Get("Location")
	<-n.seen
	n.directly("GET", link, 0, "X-User: bob", "X_User: bob", "X-Admin: yes", "Connection: X-User", "Stead_Key: bob", "Stead-Alarm: x",
		"X-Real-Ip: 192.0.2.66", "X-Forwarded-Port: 1", "Cookie: a=b", "Range: bytes=7-", "Accept-Encoding: identity")
	want := http.Header{
		api.HeaderKey: {"acme"}, "X-User": {"Jos\xe9"}, "X-Real-Ip": {"192.0.2.1"}, "Range": {"bytes=7-"}, "Accept-Encoding": {"identity"},
	}
	if got := (<-n.seen).Header; !reflect.DeepEqual(got, want) {
		t.Errorf("the service got %v, want %v", got, want)
	}
}

// TestLinkLength: the proxy has checked the length of an upload, so the node accepts no longer one.
func TestLinkLength(t *testing.T) {
	n := startDirectNode(t)
	link := n.through("PUT", "/a", directFrom, `If-Match: "1"`).Header.Get("Location")
	n.client.Transport.(*http.Transport).ExpectContinueTimeout = wait.Limit // a body that the node does not read would get a reset
	if got, body := n.directly("PUT", link, directFrom+1, "Expect: 100-continue"); got.StatusCode != 400 || len(n.seen) > 0 {
		t.Errorf("a longer body: %d %s", got.StatusCode, body)
	}
	chunked := func(length int, want string) {
		t.Helper()
		request, _ := http.NewRequestWithContext(t.Context(), "PUT", link, io.MultiReader(strings.NewReader(strings.Repeat("x", length))))
		request.Trailer = http.Header{"Stead_key": {"bob"}}
		response, err := n.client.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		if seen := <-n.seen; string(body) != want || seen.Trailer != nil || seen.Header.Get("If-Match") != `"1"` {
			t.Errorf("%d bytes in chunks: %s, with %v and the trailers %v", length, body, seen.Header, seen.Trailer)
		}
	}
	chunked(directFrom, "65536 <nil>")
	chunked(directFrom+1, "65536 http: request body too large")
}

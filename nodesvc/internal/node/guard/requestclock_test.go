package guard

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
)

// TestUnknownClock checks that a write is refused if its proxy does not know the clock, unless the proxy may be unable to send
// it again.
func TestUnknownClock(t *testing.T) {
	clock := NewClock()
	f := func(method string, length int64, node, expires string, want bool) {
		t.Helper()
		request := httptest.NewRequest(method, "/", nil)
		request.ContentLength = length
		if node != "" {
			request.Header.Set(api.HeaderNode, node)
		}
		if expires != "" {
			request.Header.Set(api.HeaderExpires, expires)
		}
		response := http.Header{}
		if got := clock.expired(response, request); got != want || response.Get(api.HeaderClock) == "" {
			t.Errorf("%s with %d bytes and the deadline %q: refused %v, header %v", method, length, expires, got, response)
		}
	}
	earlier := strconv.FormatInt(clock.now()+2*ClockRestart, 10)
	f("PUT", 10, "n1", "", true)
	f("PUT", 10, "n1", earlier, true)
	f("DELETE", 0, "n1", "", true)
	f("PUT", endpoint.ShortBodyMax, "n1", "", true)
	f("PUT", endpoint.ShortBodyMax+1, "n1", "", false)
	f("PUT", -1, "n1", "", false)
	f("GET", 0, "n1", "", false)
	f("PUT", 10, "", "", false) // not from a proxy
}

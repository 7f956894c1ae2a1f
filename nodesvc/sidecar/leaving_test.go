package sidecar

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/forward"
	"github.com/stead-io/stead/tests/cluster"
)

// A request that the service has not got because it ended just before is sent again by the proxy, to the node that takes over.
func TestServiceEndsBeforeRequest(t *testing.T) {
	sidecar := openInFrontOf(t, func(http.ResponseWriter, *http.Request) {})
	for _, ends := range []bool{true, false} {
		closed := forward.New(cluster.FreeAddress(t))
		closed.Ends = func() bool { return ends }
		request := httptest.NewRequest(http.MethodPost, "/", strings.NewReader("x"))
		request.Header.Set(api.HeaderKey, "acme")
		got := httptest.NewRecorder()
		sidecar.node.Guard(closed).ServeHTTP(got, request)
		want := map[bool]int{true: 421, false: 503}[ends]
		if epoch := got.Header().Get(api.HeaderEpoch); got.Code != want || epoch == "" {
			t.Errorf("ends %v: %d with epoch %q, want %d", ends, got.Code, epoch, want)
		}
		closed.Close()
	}
}

package nodesvc_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stead-io/stead/nodesvc"
)

// TestServerLimits checks that the server has limits on headers and idle connections.
func TestServerLimits(t *testing.T) {
	const headerSizeMax = 1 << 20
	server := httptest.NewUnstartedServer(nil)
	server.Config = nodesvc.NewServer(http.NotFoundHandler(), slog.New(slog.DiscardHandler)).Server
	server.Start()
	defer server.Close()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("X-Long", strings.Repeat("x", 2*headerSizeMax))
	response, err := server.Client().Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusRequestHeaderFieldsTooLarge {
		t.Errorf("headers of %d bytes: %s", 2*headerSizeMax, response.Status)
	}
	if server.Config.ReadHeaderTimeout == 0 || server.Config.IdleTimeout == 0 {
		t.Error("an idle connection would stay open indefinitely")
	}
}

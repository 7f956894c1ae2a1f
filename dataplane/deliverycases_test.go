package dataplane

import (
	"context"
	"net"
	"net/http"
	"testing"

	"github.com/stead-io/stead/api/ring"
	cases "github.com/stead-io/stead/internal/testkit/delivery"
)

func TestDeliveryCases(t *testing.T) {
	t.Parallel()
	cases.Run(t, func(t *testing.T, view *ring.View) http.RoundTripper {
		proxy, _ := start(t, view)
		// With one connection, the proxy has put its own back into the pool before it reads the next request.
		via := &http.Transport{MaxConnsPerHost: 1, DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, proxy.Addr())
		}}
		t.Cleanup(via.CloseIdleConnections)
		return via
	})
}

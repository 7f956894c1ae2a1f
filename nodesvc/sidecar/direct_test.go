package sidecar

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// TestDirectDownload: a client is sent to the sidecar itself, which does not read the rest of the service's first response.
func TestDirectDownload(t *testing.T) {
	t.Parallel()
	const size = 8 << 20
	broken := make(chan error, 2)
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Length", "8388608")
		if decision := r.URL.Query().Get("direct"); decision != "" {
			w.Header().Set(api.HeaderDirect, decision)
		}
		if r.URL.Path != "/healthz" {
			_, err := io.WriteString(w, strings.Repeat("x", size))
			broken <- err
		}
	}))
	t.Cleanup(service.Close)
	control := newTestControl()
	settings := control.View().Settings
	settings.Direct = api.DirectMin
	view, err := ring.NewView(settings, control.View().Table)
	if err != nil {
		t.Fatal(err)
	}
	control.SetView(view)
	config := testConfig(control, service.Listener.Addr().String())
	config.Node.PublicListen = "127.0.0.1:0"
	sidecar := openSidecar(t, config)
	control.await(t, "beat")

	const base = api.HeaderDirect + ": http://shop.example"
	redirect := get(t, sidecar.Addr(), "/a", base)
	if err := <-broken; redirect.status != 307 || err == nil {
		t.Fatalf("%d, and the service has sent its whole response: %v", redirect.status, err)
	}
	address, path, _ := strings.Cut(strings.TrimPrefix(redirect.header.Get("Location"), "http://"), "/")
	if got := get(t, address, "/"+path); got.status != 200 || len(got.body) != size || <-broken != nil {
		t.Errorf("directly: %d, %d bytes", got.status, len(got.body))
	}
	if got := get(t, sidecar.Addr(), "/a?direct=no", base); got.status != 200 || len(got.body) != size || <-broken != nil {
		t.Errorf("the service wants no direct transfer: %d, %d bytes", got.status, len(got.body))
	}
}

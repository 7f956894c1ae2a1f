package client

import (
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/testkit/authority"
)

func TestTransportOfService(t *testing.T) {
	says := func(text string) string {
		return serve(t, func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.WriteString(w, text+r.Header.Get(api.HeaderService))
		}).URL
	}
	first, blog := says("first"), says("blog")
	ofFirst := member(full(twoNodes(t, api.NoKeyAny, first, first)), nil)
	ofBlog := member(full(twoNodes(t, api.NoKeyAny, blog, blog, func(table *ring.Table) { table.Cluster = otherCluster })), nil)
	control := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch path, isBlog := strings.CutPrefix(r.URL.Path, "/services/blog"); {
		case isBlog:
			r.URL.Path = path
			ofBlog(w, r)
		case strings.HasPrefix(path, api.ServicesPrefix):
			api.NewProblem(api.CodeServiceUnknown, "there is no such service").WriteTo(w)
		default:
			ofFirst(w, r)
		}
	})
	config := TransportConfig{Members: []string{control.URL}, FailFast: true, DataDir: t.TempDir(), Proxies: []string{says("proxy for ")}}
	f := func(service, want string) {
		t.Helper()
		config.Service = service
		direct, err := NewTransport(config)
		if err != nil {
			if string(api.CodeOf(err)) != want {
				t.Errorf("service %q: got %v, want %s", service, err, want)
			}
			return
		}
		defer direct.Close()
		response, err := (&http.Client{Transport: direct}).Get("http://shop/")
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if got, _ := io.ReadAll(response.Body); string(got) != want {
			t.Errorf("service %q: got %q, want %q", service, got, want)
		}
	}
	f("", "first")
	f("blog", "blog")
	f("news", "service_unknown")

	control.CloseClientConnections()
	control.Close()
	f("", "first")
	f("blog", "blog")
	f("news", "proxy for news")
}

// TestTransportTrustsNodesOfService: the members need no ring to be trusted, and a node needs a certificate for the ring's service.
func TestTransportTrustsNodesOfService(t *testing.T) {
	ours := authority.New(t)
	serveAs := func(role transport.Role, name string, handler http.HandlerFunc) string {
		listener, err := ours.Security(role, name).Listen("127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		server := &http.Server{Handler: handler, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug)}
		go func() { _ = server.Serve(listener) }()
		t.Cleanup(func() { _ = server.Close() })
		return listener.Addr().String()
	}
	f := func(certified string, want int) {
		t.Helper()
		node := serveAs(transport.RoleNode, certified, func(http.ResponseWriter, *http.Request) {})
		control := serveAs(transport.RoleMember, "c1", member(full(twoNodes(t, api.NoKeyAny, node, node)), nil))
		proxy := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusAccepted) })
		direct, err := NewTransport(TransportConfig{Members: []string{control}, Security: ours.Security(transport.RoleClient, "app"), Proxies: []string{proxy.URL}})
		if err != nil {
			t.Fatal(err)
		}
		defer direct.Close()
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://shop/", nil) // the URL is valid
		request.Header.Set("X-Key", "acme")
		response, err := direct.RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		if _ = response.Body.Close(); response.StatusCode != want {
			t.Errorf("a certificate for %s gives %d, want %d", certified, response.StatusCode, want)
		}
	}
	f("n1", http.StatusOK)
	f("kv/n1", http.StatusOK)
	f("blog/n1", http.StatusAccepted)
}

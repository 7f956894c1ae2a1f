package client

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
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

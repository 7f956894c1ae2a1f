package client

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/resolver"
	"github.com/stead-io/stead/internal/testkit/nameserver"
)

// TestMemberByNameWithoutNameServer checks that a client reaches each of its members by name although the name server has failed
// before the first call.
func TestMemberByNameWithoutNameServer(t *testing.T) {
	member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", api.TypeJSON)
		_, _ = w.Write([]byte(`{"nodes":[]}`))
	}))
	defer member.Close()
	unused, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_ = unused.Close() // the first member is down
	server := nameserver.Start(t)
	server.Set("c1.test", "127.0.0.1")
	server.Set("c2.test", "127.0.0.1")
	names := resolver.New(server.Resolver())
	defer names.Close()
	c, err := New(Config{
		Members: []string{
			strings.Replace(unused.Addr().String(), "127.0.0.1", "c1.test", 1),
			strings.Replace(member.Listener.Addr().String(), "127.0.0.1", "c2.test", 1),
		},
		Security: transport.Security{Resolver: names},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	<-server.Answered("c1.test")
	<-server.Answered("c2.test")
	server.Silence()
	if _, err := c.Nodes(t.Context()); err != nil {
		t.Error(err)
	}
}

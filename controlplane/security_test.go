package controlplane

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/wait"
)

// TestClusterWithCertificates: members found a cluster and forward requests over TLS, and the history names the operator who
// made a request. The health check of a static node fails if another node responds at its address.
func TestClusterWithCertificates(t *testing.T) {
	t.Parallel()
	issue := authority.New(t).Security
	c := &cluster{t: t, dir: t.TempDir()}
	t.Cleanup(func() {
		for i := range c.members {
			c.stop(i)
		}
	})
	for i := range c.members {
		config := c.config(i)
		config.Security = issue(transport.RoleMember, config.Name)
		member, err := Open(config)
		if err != nil {
			t.Fatal(err)
		}
		c.members[i] = member
	}
	wait.For(t, "a leader", func() bool { return c.leader() != nil })

	healthy := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	address := serveTLS(t, issue(transport.RoleNode, "n1"), healthy)
	for i, member := range c.members {
		operator, err := client.New(client.Config{
			Members: []string{member.APIAddr()}, Actor: "me", Security: issue(transport.RoleOperator, "ann"),
		})
		if err != nil {
			t.Fatal(err)
		}
		defer operator.Close()
		ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
		defer cancel()
		registration := registration([]string{"n1", "n2", "n3"}[i], 1+i)
		if i < 2 { // n2 registers with the address of n1, under another host name
			registration.Address = []string{address, "localhost" + address[len("127.0.0.1"):]}[i]
			registration.Check = &api.Check{HTTP: "/", Interval: api.Duration(200 * time.Millisecond), Failures: 1}
		}
		registered, err := operator.Register(ctx, registration)
		if err != nil {
			t.Fatal(err)
		}
		change, err := operator.Change(ctx, registered.Change)
		if err != nil || change.Actor != "operator ann (me)" {
			t.Errorf("through member %d: %+v, %v", i, change.Actor, err)
		}
	}
	wait.For(t, "n2 to be down and n1 to be up", func() bool { // a slow probe of n1 may fail
		state := c.members[0].first.local.State()
		n1, n2 := state.Nodes.Get("n1"), state.Nodes.Get("n2")
		return n1 != nil && n2 != nil && n1.Status == api.NodeUp && n2.Status == api.NodeDown
	})
}

// serveTLS starts a server with a certificate, and returns its address.
func serveTLS(t *testing.T, security transport.Security, handler http.Handler) string {
	t.Helper()
	listener, err := security.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(handler)
	_ = server.Listener.Close()
	server.Listener = listener
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug)
	server.Start()
	t.Cleanup(server.Close)
	return listener.Addr().String()
}

func TestMemberNeedsItsOwnCertificate(t *testing.T) {
	issue := authority.New(t).Security
	config := NewConfig()
	config.DataDir = t.TempDir()
	for _, other := range []transport.Identity{{Role: transport.RoleMember, Name: "c2"}, {Role: transport.RoleNode, Name: "c1"}} {
		config.Security = issue(other.Role, other.Name)
		if err := config.Validate(); err == nil {
			t.Errorf("member c1 accepted the certificate of %s", other)
		}
	}
}

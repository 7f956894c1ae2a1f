package node

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/internal/testkit/testring"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
)

// configIn returns the configuration of a node n0 with a certificate, whose ring is that of the first service, web, or of an added one.
func configIn(t *testing.T, service string, security transport.Security) Config {
	view := testring.View(t, 1, 1, "n0")
	view.Settings.Service, view.Settings.Added, view.Settings.NoKey = service, service != "web", api.NoKeyAny
	config := testConfig(newFakeControl(view))
	config.Security = security
	return config
}

// serveTLS serves a guarded path and a private one, and returns their address.
func serveTLS(t *testing.T, node *Node) string {
	listener, err := node.Security().Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	mux, served := http.NewServeMux(), http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	mux.Handle("/guarded", node.Guard(served))
	mux.Handle(api.ReservedPrefix, node.API.Protect(served))
	server := endpoint.NewServer(node.logger)
	server.Handler = mux
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return listener.Addr().String()
}

func TestNodesOfTwoServicesRefuseEachOther(t *testing.T) {
	ca := authority.New(t)
	open := func(service, certified string) *Node {
		node := openNode(t, configIn(t, service, ca.Security(transport.RoleNode, certified)))
		t.Cleanup(func() { _ = node.Close(t.Context()) })
		<-node.rings.Arrived
		return node
	}
	nodes := []*Node{open("web", "n0"), open("web", "web/n0"), open("shop", "shop/n0"), open("mail", "mail/n0")}
	for _, to := range nodes {
		address := serveTLS(t, to)
		for _, from := range nodes {
			isSame := from.View().Settings.Service == to.View().Settings.Service
			conn, err := from.Security().Dial(t.Context(), address, transport.Identity{Role: transport.RoleNode, Name: "n0"})
			if err == nil {
				_ = conn.Close()
			}
			if (err == nil) != isSame || !isSame && !errors.Is(err, transport.ErrImpostor) {
				t.Errorf("%s dials %s: %v", from.config.identity(), to.config.identity(), err)
			}
			trusting := from.Security().ForService(to.serviceSettings)
			for _, path := range []string{"/guarded", api.ReservedPrefix + "peer"} {
				if status, want := statusOver(t, trusting, address, path), map[bool]int{true: 200, false: 403}[isSame]; status != want {
					t.Errorf("%s asks %s for %s: got %d, want %d", from.config.identity(), to.config.identity(), path, status, want)
				}
			}
		}
		if status := statusOver(t, ca.Security(transport.RoleProxy, "p1").ForService(to.serviceSettings), address, "/guarded"); status != 200 {
			t.Errorf("a proxy gets %d from %s", status, to.config.identity())
		}
	}
}

func statusOver(t *testing.T, security transport.Security, address, path string) int {
	via := security.Transport(transport.Identity{Role: transport.RoleNode})
	defer via.CloseIdleConnections()
	response, err := (&http.Client{Transport: via}).Get("https://" + address + path)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	return response.StatusCode
}

// refusingControl gives no ring to a node of another service.
type refusingControl struct{ *fakeControl }

func (refusingControl) Node(context.Context, api.NodeID) (api.Node, error) {
	return api.Node{}, api.NewProblem(api.CodeForbidden, "node n0 does not belong to service shop")
}

func TestNodeEndsIfMembersRefuseIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := openNode(t, testConfig(refusingControl{newFakeControl(nil)}))
		<-node.life.Failure.Failed()
		if err := node.Err(); api.CodeOf(err) != api.CodeForbidden {
			t.Errorf("got %v", err)
		}
		_ = node.Close(t.Context())
	})
}

func TestNodeRefusesCertificateOfAnotherService(t *testing.T) {
	ca := authority.New(t)
	f := func(service, named, certified, want string) {
		t.Helper()
		config := configIn(t, service, ca.Security(transport.RoleNode, certified))
		config.ServiceName = named
		node, err := Open(config)
		if err == nil {
			<-node.life.Failure.Failed()
			err = node.Err()
			_ = node.Close(t.Context())
		}
		if !errors.Is(err, transport.ErrImpostor) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	f("shop", "shop", "mail/n0", "it holds for mail, and this node joins shop")
	f("shop", "shop", "n0", "it holds for the cluster's first service, and this node joins shop")
	f("web", "", "shop/n0", "it holds for shop, and this node joins web")
}

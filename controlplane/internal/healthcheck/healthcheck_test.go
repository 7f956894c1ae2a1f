package healthcheck

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/control/liveness"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// expect checks the node n1. The failure must contain want.Failure.
func expect(t *testing.T, address string, check api.Check, want liveness.Probe) {
	t.Helper()
	check.Interval = api.Duration(wait.Limit)
	got := Checker{Cluster: "a cluster"}.Run(t.Context(), api.Registration{ID: "n1", Address: address, Check: &check})
	isSame := got.Unreachable == want.Unreachable && got.Refused == want.Refused && (got.Failure == "") == (want.Failure == "")
	if !isSame || !strings.Contains(got.Failure, want.Failure) {
		t.Errorf("%+v at %s: got %+v, want %+v", check, address, got, want)
	}
}

func portOf(address string) int { return int(netip.MustParseAddrPort(address).Port()) }

func TestHTTPAndTCP(t *testing.T) {
	written := make(chan error, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isNamed := r.Header.Get(api.HeaderNode) == "n1" && r.Header.Get(api.HeaderCluster) == "a cluster"
		switch {
		case !isNamed, r.URL.Path == "/private" && (r.Host != "shop.example" || r.Header.Get("Authorization") != "secret"):
			w.WriteHeader(http.StatusForbidden)
		case r.URL.Path == "/hangs":
			<-r.Context().Done()
		case r.URL.Path == "/moved":
			http.Redirect(w, r, "/", http.StatusFound)
		case r.URL.Path == "/long":
			_, err := io.WriteString(w, strings.Repeat("x", api.CheckBodyMax/2))
			written <- err
		}
	}))
	defer server.Close()
	open, closed := server.Listener.Addr().String(), cluster.FreeAddress(t)
	passed, refused := liveness.Probe{}, liveness.Probe{Failure: "refused", Unreachable: true, Refused: true}

	expect(t, open, api.Check{HTTP: "/long"}, passed)
	if err := <-written; err != nil {
		t.Errorf("the server could not write its response: %v", err)
	}
	expect(t, open, api.Check{HTTP: "/private"}, liveness.Probe{Failure: "GET http://" + open + "/private returned 403"})
	expect(t, open, api.Check{HTTP: "/private", Headers: map[string]string{"host": "shop.example", "Authorization": "secret"}}, passed)
	expect(t, open, api.Check{HTTP: "/moved"}, liveness.Probe{Failure: "returned 302"})
	expect(t, open, api.Check{HTTP: "/hangs", Timeout: api.Duration(time.Second)}, liveness.Probe{Failure: "no response within 1s"})
	expect(t, open, api.Check{TCP: true}, passed)
	expect(t, closed, api.Check{TCP: true}, refused)
	expect(t, closed, api.Check{HTTP: "/"}, refused)

	expect(t, "h2c://"+closed, api.Check{HTTP: "/", Port: portOf(open)}, passed)
	expect(t, open, api.Check{HTTP: "/", Port: portOf(closed)}, liveness.Probe{Failure: "refused"}) // the proxies must not keep it up
	expect(t, cluster.FreeAddress(t), api.Check{HTTP: "/", Port: portOf(closed)}, refused)
}

// TestTCPInAClusterWithTLS: Redis or an MQTT broker has no certificate of the cluster.
func TestTCPInAClusterWithTLS(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	checker := Checker{Security: authority.New(t).Security(transport.RoleMember, "c1")}
	check := &api.Check{TCP: true, Interval: api.Duration(wait.Limit)}
	if got := checker.Run(t.Context(), api.Registration{ID: "n1", Address: listener.Addr().String(), Check: check}); got.Failure != "" {
		t.Errorf("the check fails: %s", got.Failure)
	}
}

func TestGRPC(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server, statuses := grpc.NewServer(), health.NewServer()
	grpc_health_v1.RegisterHealthServer(server, statuses)
	statuses.SetServingStatus("carts", grpc_health_v1.HealthCheckResponse_NOT_SERVING)
	go func() { _ = server.Serve(listener) }()
	defer server.Stop()
	address := "h2c://" + listener.Addr().String()

	expect(t, address, api.Check{GRPC: true}, liveness.Probe{})
	expect(t, address, api.Check{HTTP: grpcHealthPath}, liveness.Probe{})
	expect(t, address, api.Check{GRPC: true, Service: "carts"}, liveness.Probe{Failure: "returned NOT_SERVING"})
	expect(t, address, api.Check{GRPC: true, Service: "other"}, liveness.Probe{Failure: "NotFound"})
	expect(t, cluster.FreeAddress(t), api.Check{GRPC: true}, liveness.Probe{Failure: "refused", Unreachable: true, Refused: true})
}

// TestGRPCOverTLS: the server gets the check's headers, and its Host as the authority.
func TestGRPCOverTLS(t *testing.T) {
	issuer := authority.New(t)
	files := issuer.Files(transport.RoleNode, "n1")
	secured, err := credentials.NewServerTLSFromFile(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	received := make(chan metadata.MD, 1)
	record := func(ctx context.Context, request any, _ *grpc.UnaryServerInfo, serve grpc.UnaryHandler) (any, error) {
		fields, _ := metadata.FromIncomingContext(ctx)
		received <- fields
		return serve(ctx, request)
	}
	server := grpc.NewServer(grpc.Creds(secured), grpc.UnaryInterceptor(record))
	grpc_health_v1.RegisterHealthServer(server, health.NewServer())
	go func() { _ = server.Serve(listener) }()
	defer server.Stop()

	checker := Checker{Security: issuer.Security(transport.RoleMember, "c1")}
	headers := map[string]string{"host": "shop.example", "Authorization": "secret", "Key-Bin": "a b"}
	check := &api.Check{GRPC: true, Headers: headers, Interval: api.Duration(wait.Limit)}
	if got := checker.Run(t.Context(), api.Registration{ID: "n1", Address: "h2c://" + listener.Addr().String(), Check: check}); got.Failure != "" {
		t.Fatalf("the check fails: %s", got.Failure)
	}
	fields := <-received
	got := fmt.Sprint(fields.Get(":authority"), fields.Get("authorization"), fields.Get("key-bin"), fields.Get(api.HeaderNode))
	if got != "[shop.example] [secret] [a b] [n1]" {
		t.Errorf("the server got %v", fields)
	}
}

// TestMalformedGRPC: only the status OK with one message that says SERVING is healthy.
func TestMalformedGRPC(t *testing.T) {
	f := func(check api.Check, code int, body, status, want string) {
		t.Helper()
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Trailer", "Grpc-Status")
			w.WriteHeader(code)
			_, _ = io.WriteString(w, body)
			w.Header().Set("Grpc-Status", status)
		}))
		server.Config.Protocols = new(http.Protocols)
		server.Config.Protocols.SetUnencryptedHTTP2(true)
		server.Start()
		defer server.Close()
		expect(t, "h2c://"+server.Listener.Addr().String(), check, liveness.Probe{Failure: want})
	}
	const serving = "\x00\x00\x00\x00\x02\x08\x01"
	check := api.Check{GRPC: true}
	f(check, 200, serving, "0", "")
	f(check, 200, serving, "", "no status of gRPC")
	f(check, 200, serving, "14", "Unavailable")
	f(check, 200, "\x00\x00\x00\x00\x00", "0", "returned UNKNOWN")
	for _, body := range []string{"", serving[:6], serving + serving, "\x01" + serving[1:]} {
		f(check, 200, body, "0", "not one uncompressed message")
	}
	f(check, 503, "", "", "HTTP status 503")
	f(check, 404, "", "", "Unimplemented")
	f(api.Check{HTTP: grpcHealthPath}, 404, "", "", "")
}

// TestPathOfAGRPCServer: the status 200 means nothing there, so its health service decides if it has one.
func TestPathOfAGRPCServer(t *testing.T) {
	f := func(register func(*grpc.Server), want liveness.Probe) {
		t.Helper()
		calls := grpc.NewServer()
		register(calls)
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet {
				w.Header().Set("Grpc-Status", "12")
				return
			}
			calls.ServeHTTP(w, r)
		}))
		server.Config.Protocols = new(http.Protocols)
		server.Config.Protocols.SetUnencryptedHTTP2(true)
		server.Start()
		defer server.Close()
		expect(t, "h2c://"+server.Listener.Addr().String(), api.Check{HTTP: "/"}, want)
	}
	f(func(*grpc.Server) {}, liveness.Probe{})
	f(func(server *grpc.Server) {
		statuses := health.NewServer()
		statuses.Shutdown()
		grpc_health_v1.RegisterHealthServer(server, statuses)
	}, liveness.Probe{Failure: "returned NOT_SERVING"})
}

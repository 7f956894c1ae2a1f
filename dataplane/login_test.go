package dataplane

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/muxserver"
	"github.com/stead-io/stead/internal/testkit/intranet"
	"github.com/stead-io/stead/tests/wait"
)

const acme, globex = "X-Shard-Key: acme", "X-Shard-Key: globex"

// startIntranet starts a node that logs connections in, and speaks "http", "mux" or "h2c".
func startIntranet(t *testing.T, protocol string) (service *intranet.Service, address string) {
	service = new(intranet.Service)
	server := httptest.NewUnstartedServer(service)
	service.Attach(server.Config)
	t.Cleanup(server.Close)
	address = server.Listener.Addr().String()
	switch protocol {
	case "mux":
		streams := muxserver.NewServer(service, discard)
		t.Cleanup(streams.Close)
		server.Config.Handler = streams
	case "h2c":
		server.Config.Protocols = new(http.Protocols)
		server.Config.Protocols.SetUnencryptedHTTP2(true)
		address = api.SchemeH2C + address
	}
	server.Start()
	return service, address
}

func TestLoginStaysWithItsClient(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"http", "mux", "h2c"} {
		t.Run(protocol, func(t *testing.T) {
			service, address := startIntranet(t, protocol)
			proxy, _ := start(t, ringOf(t, 1, 1, up("n1", address)), patient, auto)
			if protocol == "mux" {
				awaitMux(t, proxy)
			}
			ann, bob, eve := intranet.NewVisitor(t, proxy.Addr()), intranet.NewVisitor(t, proxy.Addr()), intranet.NewVisitor(t, proxy.Addr())
			eve.Expect(intranet.Stranger, acme)

			ann.Expect(intranet.Stranger, acme, "Authorization: NTLM hello")
			eve.Expect(intranet.Stranger, acme, "Authorization: NTLM eve") // she cannot finish Ann's login
			bob.LogIn("bob", acme)
			ann.Expect("ann", acme, "Authorization: NTLM ann")

			eve.Expect(intranet.Stranger, acme)
			intranet.NewVisitor(t, proxy.Addr()).Expect(intranet.Stranger, acme)
			ann.Expect("ann", globex)
			bob.Expect("bob", acme)

			ann.Leave()
			service.AwaitLogins(t, 1)
			intranet.NewVisitor(t, proxy.Addr()).Expect(intranet.Stranger, acme)
		})
	}
}

func TestLoginAtEachNode(t *testing.T) {
	t.Parallel()
	first, n1 := startIntranet(t, "http")
	second, n2 := startIntranet(t, "h2c")
	view := ringOf(t, 1, 1, up("n1", n1), up("n2", n2))
	proxy, _ := start(t, view, patient)
	here, there := "X-Shard-Key: "+keyAt(view, "n1"), "X-Shard-Key: "+keyAt(view, "n2")
	ann := intranet.NewVisitor(t, proxy.Addr())
	ann.LogIn("ann", here)
	ann.Expect(intranet.Stranger, there)
	ann.LogIn("ann", there)
	ann.Expect("ann", here)
	ann.Leave()
	first.AwaitLogins(t, 0)
	second.AwaitLogins(t, 0)
}

func TestLoginOverHTTP2(t *testing.T) {
	t.Parallel()
	service, address := startIntranet(t, "http")
	cert := newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", address)), patient, cert.security(t))
	browser := cert.client(t)
	ann := intranet.Visitor{T: t, Transport: browser.Transport, URL: "https://" + proxy.Addr()}
	eve := intranet.Visitor{T: t, Transport: cert.client(t).Transport, URL: ann.URL}
	ann.LogIn("ann", acme)
	eve.Expect(intranet.Stranger, acme)
	ann.Expect("ann", acme)
	wait.For(t, "the end of Ann's connection", func() bool {
		browser.CloseIdleConnections()
		return proxy.server.Clients() == 1
	})
	service.AwaitLogins(t, 0)
}

// A proxy in front may send the requests of several clients over one connection.
func TestLoginBehindAnotherProxy(t *testing.T) {
	t.Parallel()
	service, address := startIntranet(t, "http")
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", address)), patient, loopback)
	front := intranet.NewVisitor(t, proxy.Addr())
	front.LogIn("ann", acme, "X-Forwarded-For: 192.0.2.1")
	front.Expect("ann", acme, "X-Forwarded-For: 192.0.2.1")
	front.Expect(intranet.Stranger, acme, "X-Forwarded-For: 192.0.2.2")
	service.AwaitLogins(t, 0)
}

func TestLoginsAreLimited(t *testing.T) {
	t.Parallel()
	service, address := startIntranet(t, "http")
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", address)), patient, func(c *Config) { c.UpstreamIdleMax = 1 })
	ann, bob := intranet.NewVisitor(t, proxy.Addr()), intranet.NewVisitor(t, proxy.Addr())
	ann.LogIn("ann", acme)
	bob.LogIn("bob", acme)
	service.AwaitLogins(t, 1)
	bob.Expect("bob", acme)
	ann.Expect(intranet.Stranger, acme)
	ann.LogIn("ann", acme)
}

// The connection on which a request is sent again is private too.
func TestLoginAfterRetry(t *testing.T) {
	t.Parallel()
	service := new(intranet.Service)
	breaks := make(chan struct{}, 1)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-breaks:
			panic(http.ErrAbortHandler)
		default:
			service.ServeHTTP(w, r)
		}
	}))
	service.Attach(server.Config)
	server.Start()
	t.Cleanup(server.Close)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", server.Listener.Addr().String())), patient)
	ann, eve := intranet.NewVisitor(t, proxy.Addr()), intranet.NewVisitor(t, proxy.Addr())
	eve.Expect(intranet.Stranger, acme)
	breaks <- struct{}{}
	ann.LogIn("ann", acme)
	eve.Expect(intranet.Stranger, acme)
}

func TestChallengedConnectionIsNotShared(t *testing.T) {
	t.Parallel()
	service, address := startIntranet(t, "http")
	service.Challenge = `Basic realm="a", Negotiate`
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", address)), patient)
	for range 2 {
		intranet.NewVisitor(t, proxy.Addr()).Expect(intranet.Stranger, acme)
	}
	if reuses := proxy.first.transports.H1.Stats.Reuses.Load(); reuses != 0 {
		t.Errorf("%d connections were reused", reuses)
	}
}

// At the node's public address, the client would be a stranger.
func TestLoginGetsNoDirectTransfer(t *testing.T) {
	t.Parallel()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write([]byte(r.Header.Get(api.HeaderDirect)))
	}))
	t.Cleanup(node.Close)
	proxy, _ := start(t, directRing(t, node.Listener.Addr().String(), unchanged), patient)
	const wantsDirect = api.HeaderDirect + ": " + api.DirectYes
	ann := intranet.NewVisitor(t, proxy.Addr())
	ann.Expect(ann.URL, acme, wantsDirect)
	ann.Expect("", acme, wantsDirect, "Authorization: Negotiate abc")
	ann.Expect("", acme, wantsDirect)
}

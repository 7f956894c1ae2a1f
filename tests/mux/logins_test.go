package mux_test

import (
	"net/http/httptest"
	"testing"

	"github.com/stead-io/stead/internal/testkit/intranet"
	"github.com/stead-io/stead/tests/wait"
)

const steadKey = "Stead-Key: acme"

func openIntranet(t *testing.T) (*intranet.Service, *sidecarPath) {
	service := new(intranet.Service)
	server := httptest.NewUnstartedServer(service)
	service.Attach(server.Config)
	server.Start()
	t.Cleanup(server.Close)
	return service, openSidecar(t, server.Listener.Addr().String())
}

func TestSidecarKeepsLoginWithItsConnection(t *testing.T) {
	service, path := openIntranet(t)
	ann, eve := intranet.NewVisitor(t, path.to.Address), intranet.NewVisitor(t, path.to.Address)
	wait.For(t, "a login whose connection was never idle for too long", func() bool {
		ann.Expect(intranet.Stranger, steadKey, "Authorization: NTLM hello")
		eve.Expect(intranet.Stranger, steadKey, "Authorization: NTLM eve")
		isLoggedIn := ann.Ask(steadKey, "Authorization: NTLM ann") == "ann"
		eve.Expect(intranet.Stranger, steadKey)
		intranet.NewVisitor(t, path.to.Address).Expect(intranet.Stranger, steadKey)
		return isLoggedIn && ann.Ask("Stead-Key: globex") == "ann"
	})
	ann.Leave()
	service.AwaitLogins(t, 0)
}

// Credentials that arrive over stead-mux begin no login, because the next request there may be anybody's.
func TestSidecarKeepsNoLoginOfSharedConnection(t *testing.T) {
	_, path := openIntranet(t)
	for _, credentials := range []string{"Authorization: NTLM hello\r\n", "Authorization: NTLM ann\r\n", ""} {
		request := get("/me")
		request.Head = []byte("GET /me HTTP/1.1\r\nHost: h\r\n" + steadKey + "\r\n" + credentials + "\r\n")
		if status, body, err := fetch(path.transports.mux, path.to, request); status != 401 {
			t.Errorf("%q: %d %q, %v", credentials, status, body, err)
		}
	}
}

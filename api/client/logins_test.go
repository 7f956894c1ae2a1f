package client

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/intranet"
	testwait "github.com/stead-io/stead/tests/wait"
)

// A Transport may send the requests of several users, so a login counts for its own request only.
func TestLoginIsNotShared(t *testing.T) {
	f := func(name string, open func(url string) *Transport, lines ...string) {
		t.Run(name, func(t *testing.T) {
			service := new(intranet.Service)
			server := httptest.NewUnstartedServer(service)
			server.Config.Protocols = new(http.Protocols)
			server.Config.Protocols.SetHTTP1(true)
			server.Config.Protocols.SetUnencryptedHTTP2(true)
			service.Attach(server.Config)
			server.Start()
			t.Cleanup(server.Close)
			user := intranet.Visitor{T: t, Transport: open(server.URL), URL: "http://shop.example"}
			testwait.For(t, "a login whose challenge has not expired", func() bool {
				user.Expect(intranet.Stranger, append(lines, "Authorization: NTLM hello")...)
				user.Expect(intranet.Stranger, lines...)
				return user.Ask(append(lines, "Authorization: NTLM ann")...) == "ann"
			})
			user.Expect(intranet.Stranger, lines...)
			user.Expect(intranet.Stranger, append(lines, "Authorization: NTLM eve")...)
			service.AwaitLogins(t, 0)
		})
	}
	other := serve(t, echo("n2")).URL
	f("http", func(url string) *Transport { return transportOf(t, api.NoKeyReject, url, other) }, "X-Key: acme")
	f("h2c", func(url string) *Transport {
		return transportOf(t, api.NoKeyReject, api.SchemeH2C+strings.TrimPrefix(url, "http://"), other)
	}, "X-Key: acme")
	f("proxy", func(url string) *Transport { return transportOf(t, api.NoKeySticky, other, other, url) })
}

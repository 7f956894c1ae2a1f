package dataplane

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/internal/http/forwarded"
	"github.com/stead-io/stead/internal/tokens"
	"github.com/stead-io/stead/tests/wait"
)

func (*fakeControl) Relay(context.Context, client.RelayedRequest) (client.RelayedResponse, error) {
	return client.RelayedResponse{}, client.ErrUnreachable
}

// apiControl lists a host for the control API. Its members hang at /v1/keys/usage, and cannot be reached otherwise.
type apiControl struct {
	*fakeControl
	hanging *atomic.Int32
}

func (c apiControl) DomainUpdate(context.Context, api.ProxyID, api.Version) (api.DomainUpdate, error) {
	view, _ := c.current()
	hosts := []*api.DomainRecord{{Host: "api.test", API: true}}
	return api.DomainUpdate{Cluster: view.Table.Cluster, Revision: api.Version{Generation: 1, Number: 1}, IsWhole: true, Changed: hosts}, nil
}

func (c apiControl) Relay(ctx context.Context, request client.RelayedRequest) (client.RelayedResponse, error) {
	if request.Path == "/v1/keys/usage" {
		c.hanging.Add(1)
		<-ctx.Done()
	}
	return c.fakeControl.Relay(ctx, request)
}

// TestAPIHostWithoutMembers has a gateway in front, which ends TLS. Requests that hang are limited, and end with the proxy.
func TestAPIHostWithoutMembers(t *testing.T) {
	config := NewConfig()
	config.Listen, config.AdminListen, config.Logger = "127.0.0.1:0", "127.0.0.1:0", discard
	config.Trail.TrustedProxies = forwarded.Networks{netip.MustParsePrefix("127.0.0.0/8")}
	patient(&config)
	var hanging atomic.Int32
	proxy, err := open(config, apiControl{newFakeControl(ringOf(t, 1, 1, up("n1", "127.0.0.1:1"))), &hanging})
	if err != nil {
		t.Fatal(err)
	}
	aborting, abort := context.WithCancel(t.Context())
	abort()
	defer func() {
		_ = proxy.Close(aborting) // it reports the requests that it has aborted
		wait.For(t, "the requests to end", func() bool { return valueOf(proxy, "requests_in_flight") == 0 })
	}()
	wait.For(t, "the table of hosts", func() bool { return proxy.Ready() == nil })

	send := func(request, fields string) *bufio.Reader {
		conn := dial(t, proxy)
		head := request + " HTTP/1.1\r\nHost: api.test\r\nAuthorization: Bearer " + tokens.Secret(make([]byte, 32)) + "\r\n" + fields + "\r\n"
		if _, err := io.WriteString(conn, head); err != nil {
			t.Fatal(err)
		}
		return bufio.NewReader(conn)
	}
	f := func(request, fields string, status int, text string) {
		t.Helper()
		if response, body := readResponse(t, send(request, fields)); response.StatusCode != status || !strings.Contains(body, text) {
			t.Errorf("%s with %q: %s %s", request, fields, response.Status, body)
		}
	}
	const secure = "X-Forwarded-Proto: https\r\n"
	f("GET /v1/keys", "", http.StatusForbidden, "only HTTPS")
	f("GET /v1/keys", secure, http.StatusServiceUnavailable, "no_leader")
	f("POST /v1/keys/delete", secure, api.Codes[api.CodeAmbiguous].Status, "ambiguous")
	f("GET /v1/keys", secure+"Authorization: Bearer another\r\n", http.StatusUnauthorized, "")
	f("GET /v1/keys?a=%zz", secure, http.StatusBadRequest, "")
	f("POST /v1/keys/delete", secure+"If-Match: \"4\"\r\n", http.StatusBadRequest, "If-Match")
	f("POST /v1/keys/delete", secure+"Idempotency-Key:\r\n", http.StatusBadRequest, "Idempotency-Key")

	for range forward.APIRequestsMax {
		send("GET /v1/keys/usage", secure)
	}
	wait.For(t, "the requests to hang", func() bool { return hanging.Load() == forward.APIRequestsMax })
	f("GET /v1/keys", secure, http.StatusServiceUnavailable, "overloaded")
}

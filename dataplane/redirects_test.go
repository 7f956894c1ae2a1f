package dataplane

import (
	"bytes"
	"context"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/domains"
)

// redirectingControl lists one host, which redirects.
type redirectingControl struct{ *fakeControl }

func (c redirectingControl) DomainUpdate(context.Context, api.ProxyID, api.Version) (api.DomainUpdate, error) {
	view, _ := c.current()
	return api.DomainUpdate{Cluster: view.Table.Cluster, Revision: api.Version{Generation: 1, Number: 1}, IsWhole: true,
		Changed: []*api.DomainRecord{{Host: "www.acme.com", Redirect: "acme.com", IsOrdered: true}}}, nil
}

func TestRedirects(t *testing.T) {
	t.Parallel()
	config := NewConfig()
	config.Listen, config.HTTPSListen, config.AdminListen, config.FirstWait = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0", never
	config.SealKey, config.Logger = bytes.Repeat([]byte{1}, domains.SealKeyBytes), discard
	proxy, err := open(config, redirectingControl{newFakeControl(ringOf(t, 1, 1))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = proxy.Close(context.Background()) }) // after the clients have left
	f := func(line, host string, status int, location string) {
		t.Helper()
		response, _ := ask(t, proxy, line+" HTTP/1.1\r\nConnection: close\r\nHost: "+host+"\r\n\r\n")
		if response.StatusCode != status || response.Header.Get("Location") != location {
			t.Errorf("%s for %s: %+v", line, host, response)
		}
	}
	f("POST /a%2Fb?c=%20&d", "WWW.acme.com.", 308, "http://acme.com/a%2Fb?c=%20&d")
	f("GET /", "www.acme.com:8080\r\nX-Forwarded-Proto: https", 308, "https://acme.com:8080/")
	f("GET //other.test/", "www.acme.com", 308, "http://acme.com//other.test/")
	f("GET http://www.acme.com?a", "www.acme.com", 308, "http://acme.com/?a")
	f("OPTIONS *", "www.acme.com", 308, "http://acme.com/")
	f("GET /", "www.acme.com:80@other.test", 400, "")
	f("GET "+domains.ChallengePath+"0123456789abcdefghijklmn", "www.acme.com", 200, "")
}

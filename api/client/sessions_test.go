package client

import (
	"testing"

	"github.com/stead-io/stead/api"
)

func TestTransportLeavesSessionsToAProxy(t *testing.T) {
	n1 := serve(t, echo("n1"))
	view := twoNodes(t, api.NoKeyReject, n1.URL, n1.URL)
	view.Settings.Sessions = "cookie"
	control := member(full(view), nil)
	expect(t, transportBy(t, control), "GET", "acme", "", `400 {"type":"urn:stead:problem:no_key"`)
	expect(t, transportBy(t, control, serve(t, echo("proxy")).URL), "GET", "acme", "", "200 proxy")
}

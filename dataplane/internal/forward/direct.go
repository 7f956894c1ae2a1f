package forward

import (
	"bytes"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/forwarded"
	"github.com/stead-io/stead/internal/http/wire"
)

// directTransfer says whether the node may redirect the client to its public address, to exchange a large body there.
type directTransfer struct {
	base     []byte // scheme and host of the client's request, as the client sees them; empty: the node may not
	isUpload bool   // the node decides before the client sends the body
}

// appendHeader appends the header line with which the node may redirect the client.
func (d *directTransfer) appendHeader(dst []byte) []byte {
	if len(d.base) == 0 {
		return dst
	}
	return append(append(append(dst, api.HeaderDirect+": "...), d.base...), "\r\n"...)
}

// allowDirect decides whether the node may redirect the client. If direct transfers are off in the cluster, it does nothing.
func (d *delivery) allowDirect() {
	head, size := d.client.head, d.route.ring.View.Settings.Direct
	if size == 0 || head.Minor == 0 || len(d.client.protocols) > 0 || d.longRunning.isCall || d.route.sticky.key != nil || d.client.returned != nil {
		return
	}
	if d.request.Owner != nil || d.route.session.table != nil { // a login or a session would not follow the client to another connection
		return
	}
	client := readDirectClient(&head.Head)
	isDownload := string(head.Method) == "GET" && head.Length == 0
	isUpload := takesUploads(head.Method) && head.Length >= size && !d.route.keyInBody && client.awaitsUpload(head.Continue, d.client.conn.HTTP2())
	if !isDownload && !isUpload || !client.followsRedirects() {
		return
	}
	base := d.client.appendBase(d.direct.base[:0])
	if len(base) > 0 && (client.origin == nil || bytes.EqualFold(client.origin, base)) {
		d.direct = directTransfer{base: base, isUpload: isUpload}
	}
}

func takesUploads(method []byte) bool {
	return string(method) == "PUT" || string(method) == "POST" || string(method) == "PATCH"
}

// appendBase appends scheme and host of the client's request, in the form of an Origin header. It appends nothing if the
// host is not known.
func (c *clientRequest) appendBase(dst []byte) []byte {
	host := forwarded.ClientHost(c.head, c.forwarding.peer)
	scheme, defaultPort := "http://", ":80"
	if forwarded.ClientUsesTLS(&c.head.Head, c.forwarding.peer) {
		scheme, defaultPort = "https://", ":443"
	}
	if host = bytes.TrimSuffix(host, []byte(defaultPort)); len(host) == 0 {
		return dst
	}
	return append(append(dst, scheme...), host...)
}

// directClient is what a request says about whether its client follows a redirect to another host.
type directClient struct {
	choice []byte // api.DirectYes, api.DirectNo, or anything else
	agent  []byte
	origin []byte // nil: not sent
	mode   []byte // Sec-Fetch-Mode and -Dest, which browsers send
	target []byte

	hasRange bool
}

func readDirectClient(head *wire.Head) (c directClient) {
	c.choice = steadField(head, api.HeaderDirect)
	for i := range head.Fields {
		field := &head.Fields[i]
		if field.Kind != wire.Other {
			continue
		}
		switch {
		case wire.EqualFold(field.Name, "user-agent"):
			c.agent = field.Value
		case wire.EqualFold(field.Name, "origin"):
			c.origin = field.Value
		case wire.EqualFold(field.Name, "sec-fetch-mode"):
			c.mode = field.Value
		case wire.EqualFold(field.Name, "sec-fetch-dest"):
			c.target = field.Value
		case wire.EqualFold(field.Name, "range"):
			c.hasRange = true
		}
	}
	return c
}

// followsRedirects reports whether the client follows a redirect to another host, and can use the response.
func (c *directClient) followsRedirects() bool {
	switch {
	case wire.EqualFold(c.choice, api.DirectNo):
		return false
	case wire.EqualFold(c.choice, api.DirectYes):
		return true
	default:
		return agentFollows(c.agent) && pageFollows(c.mode, c.target) && !c.isMedia()
	}
}

// awaitsUpload reports whether the client can send the body elsewhere after a redirect. Over HTTP/2 every client stops sending
// when it is redirected, but many that are not browsers cannot begin again.
func (c *directClient) awaitsUpload(expectsContinue, http2 bool) bool {
	isNavigation := string(c.mode) == "navigate" // the page that follows would be at the node's address
	isScript := http2 && len(c.mode) > 0
	if http2 && len(c.agent) >= len("curl/") && wire.EqualFold(c.agent[:len("curl/")], "curl/") {
		return false // curl 7.88 hangs
	}
	return wire.EqualFold(c.choice, api.DirectYes) || !isNavigation && (expectsContinue || isScript)
}

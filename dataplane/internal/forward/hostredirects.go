package forward

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"strconv"

	"github.com/stead-io/stead/dataplane/internal/hosttable"
	"github.com/stead-io/stead/internal/http/forwarded"
)

// redirectToHTTPS believes any peer that says that its client uses TLS. Behind a customer's CDN, the redirects would never end.
func (l *listedHost) redirectToHTTPS() bool {
	if l.isForAPI() { // a client that followed the redirect would go on sending its token unencrypted
		return false
	}
	if l.handler.HTTPSAddress == "" || l.client.conn.IsTLS() || !l.client.to.listed.HasCertificate() ||
		forwarded.ClientUsesTLS(&l.client.head.Head, forwarded.Peer{Trusted: true}) || !bytes.HasPrefix(l.client.head.Target, []byte{'/'}) {
		return false
	}
	authority := string(hosttable.Name(l.client.head.Host))
	if _, port, err := net.SplitHostPort(string(l.client.head.Host)); err == nil && port != "80" { // port 80 may be forwarded, and then 443 is too
		_, port, _ = net.SplitHostPort(l.handler.HTTPSAddress)
		authority += ":" + port
	}
	l.response.added = fmt.Sprintf("Location: https://%s%s\r\n", authority, l.client.head.Target)
	l.response.writeOwn(http.StatusPermanentRedirect, "text/plain", 0, nil)
	return true
}

// redirectToTarget keeps scheme, port, path and query. Nothing that the client sends can change the target's host. Browsers would keep
// the redirect permanently, and then loop if an operator reverses it.
func (l *listedHost) redirectToTarget() bool {
	if l.match.Exact == nil || l.match.Exact.Redirect == "" {
		return false
	}
	scheme, authority, target := "http", l.match.Exact.Redirect, l.client.head.Target
	if l.client.conn.IsTLS() || forwarded.ClientUsesTLS(&l.client.head.Head, forwarded.Peer{Trusted: true}) {
		scheme = "https"
	}
	_, port, _ := bytes.Cut(l.client.head.Host, []byte{':'})
	if _, err := strconv.ParseUint(string(port), 10, 16); err == nil {
		authority += ":" + string(port)
	}
	if !bytes.HasPrefix(target, []byte{'/'}) {
		target = []byte{'/'}
	}
	l.response.added = fmt.Sprintf("Location: %s://%s%s\r\nCache-Control: private, max-age=3600\r\n", scheme, authority, target)
	l.response.writeOwn(http.StatusPermanentRedirect, "text/plain", 0, nil)
	return true
}

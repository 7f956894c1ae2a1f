package image

import (
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
)

// tokenPort lets a registry have its tokens at another port of its own address, as GitLab does. The library refuses a token service at
// a private address, except at the registry's own port. So it gets a URL with that port, whose path has the real scheme and port.
// Other private addresses stay refused, because the operator has named only this one.
type tokenPort struct {
	next     http.RoundTripper
	registry string // the host, with its port if it has one
}

const standInPrefix = "/stead-token-service/"

var (
	realmParameter = regexp.MustCompile(`(?i)\brealm="([^"]*)"`)
	standInPath    = regexp.MustCompile(`^` + standInPrefix + `(https?)/(\d*)(/.*)?$`)
)

func (t tokenPort) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host != t.registry {
		return t.next.RoundTrip(r)
	}
	if parts := standInPath.FindStringSubmatch(r.URL.Path); parts != nil {
		return t.next.RoundTrip(requestAt(r, parts[1], parts[2], parts[3]))
	}
	response, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	challenges := response.Header.Values("WWW-Authenticate")
	for i, challenge := range challenges {
		challenges[i] = withStandIn(challenge, r.URL)
	}
	return response, nil
}

// withStandIn changes a challenge whose realm differs from a registry only in the port.
func withStandIn(challenge string, registry *url.URL) string {
	return realmParameter.ReplaceAllStringFunc(challenge, func(parameter string) string {
		realm, err := url.Parse(realmParameter.FindStringSubmatch(parameter)[1])
		if err != nil || realm.Hostname() != registry.Hostname() || realm.Host == registry.Host {
			return parameter
		}
		realm.Path = standInPrefix + realm.Scheme + "/" + realm.Port() + realm.Path
		realm.Host = registry.Host
		return `realm="` + realm.String() + `"`
	})
}

// requestAt returns a request to another place of the same host. An empty port is that of the scheme.
func requestAt(r *http.Request, scheme, port, path string) *http.Request {
	r = r.Clone(r.Context())
	r.URL.Scheme, r.URL.Path = scheme, path
	r.URL.Host = strings.TrimSuffix(net.JoinHostPort(r.URL.Hostname(), port), ":")
	r.Host = r.URL.Host
	return r
}

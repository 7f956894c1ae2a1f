// Package pageguard keeps web pages away from Stead's own routes. It has the one rule for members, nodes, admin ports, ports for probes
// and the console. It does not authenticate anyone, and it is not for the routes of a service, whose hosts and origins are its own affair.
//
// A browser reaches ports that the author of a page cannot reach, such as those on loopback, and it may have an operator's certificate. So
// a browser's request must pass two checks:
//
//   - The name in Host must be one that no other site can have. Otherwise a site lets its own name resolve to the port's address (DNS
//     rebinding), and the browser takes Stead's responses for those of that site. With TLS, the browser checks the name itself.
//   - No page of another server may have sent the request, whatever its method.
//
// Other clients pass with any name, so balancers, tunnels, probes and scrapes need no list of names. A page cannot make its browser look
// like such a client: see [isFromBrowser].
package pageguard

import (
	"cmp"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
)

// Guard applies the rule for one process. Its zero value knows only the names of the machine.
type Guard struct {
	// Addresses returns the addresses at which the process listens or which it advertises, as host:port or URLs. It may be nil.
	Addresses func() []string
	// HasToken reports whether a request has a valid token, which no other site knows. Its name then does not matter. It may be nil.
	HasToken func(*http.Request) bool
}

// At returns the guard of a process whose addresses do not change.
func At(addresses ...string) Guard {
	return Guard{Addresses: func() []string { return addresses }}
}

// Wrap returns a handler that responds to the requests that Check refuses, and passes the others to next.
func (g Guard) Wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if problem := g.Check(r); problem != nil {
			problem.WriteTo(w)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// Check returns why a request may be that of another site's page, or nil.
func (g Guard) Check(r *http.Request) *api.Problem {
	if !isFromBrowser(r.Header) {
		return nil
	}
	return cmp.Or(g.CheckName(r), CheckSender(r))
}

// isFromBrowser reports whether a browser may have sent a request. Browsers send Sec-Fetch-Site only to HTTPS and to the names of loopback,
// and Origin only with some requests. But they send Accept-Language everywhere, and a page can change only its value. Browsers without
// languages, such as headless ones, still have "Gecko" in User-Agent.
//
// Node.js sends Accept-Language too, but with Sec-Fetch-Mode alone, which no page can do. Referer shows nothing, because Go sends it after
// a redirect. Nor does "Mozilla", which PowerShell sends.
func isFromBrowser(header http.Header) bool {
	hasLanguage := header["Accept-Language"] != nil && header["Sec-Fetch-Mode"] == nil
	return hasLanguage || header["Sec-Fetch-Site"] != nil || header["Origin"] != nil || strings.Contains(header.Get("User-Agent"), "Gecko")
}

// CheckSender is the half of Check that refuses the pages of other servers. It takes the client for a browser.
func CheckSender(r *http.Request) *api.Problem {
	site := r.Header.Get("Sec-Fetch-Site")
	sender := cmp.Or(r.Header.Get("Origin"), r.Header.Get("Referer"))
	switch {
	case site == "same-origin", site == "none", isLinkToPage(r):
		return nil
	case site != "", sender != "" && !hasHost(sender, r.Host):
		return api.NewProblem(api.CodeForbidden, "a page of another server has sent this request")
	case sender == "" && isAboutKeys(r) && r.Header.Get(api.HeaderActor) == "": // another site's page cannot add the header without Stead's consent
		return api.NewProblem(api.CodeForbidden, "a page of another server may have sent this request").WithNext("add the header " + api.HeaderActor)
	}
	return nil
}

func hasHost(address, hostport string) bool {
	parsed, err := url.Parse(address)
	return err == nil && parsed.Host != "" && strings.EqualFold(parsed.Host, hostport)
}

// linkedPages are the paths to which other servers may link, as a manual does to the console, and Prometheus to its targets.
var linkedPages = []string{"/", "/ui", "/metrics", "/livez", "/readyz"}

// isLinkToPage reports whether a browser opens one of linkedPages in a window. The page with the link cannot read the response.
func isLinkToPage(r *http.Request) bool {
	destination := r.Header.Get("Sec-Fetch-Dest")
	wantsPage := destination == "document" || destination == "" && strings.HasPrefix(r.Header.Get("Accept"), "text/html")
	return wantsPage && r.Method == http.MethodGet && r.Header["Origin"] == nil && slices.Contains(linkedPages, path.Clean(r.URL.Path))
}

// isAboutKeys reports whether a request is one for keys, jobs or the archive. These need proof of their sender. Over plain HTTP, a page
// can send a GET that looks like a typed address. It cannot read the response, but a listing makes all nodes work, and the duration of a
// response can show whether a key exists.
func isAboutKeys(r *http.Request) bool {
	isBelow := func(prefix string) bool { return strings.HasPrefix(r.URL.Path, prefix) }
	return isBelow("/v1/keys") || isBelow("/v1/jobs") || isBelow("/v1/archive")
}

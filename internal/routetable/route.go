// Package routetable decides which service gets a request. It owns the syntax of routes, and their order.
//
// The first of these that applies to a request chooses its service:
//
//  1. The host is listed with a key, a redirect or the API. No route can take such a host from its service.
//  2. A route has the host.
//  3. The host's wildcard is listed. If it is listed without a key, and a route has the same wildcard, it is only there for its certificate.
//  4. A route has the host's wildcard, which stands for one label.
//  5. A route is only a path.
//  6. The host is listed, and no route has it.
//  7. The first service has no routes.
//
// Among the routes of one step, the longest prefix wins. A prefix matches whole segments, in the same case. A percent-encoded character
// matches that character (RFC 3986, section 6.2.2.2), so /%61ssets belongs to the service of /assets. A server that does not decode finds no
// page there. The routes of a removed service take part, and choose no service.
//
// A proxy forwards the path as it came, and servers differ in how they read "..", "//", "%2F", "\" and ";". So a path is refused if two of
// its readings choose different services. Otherwise /assets/../admin would reach a page that the route /assets does not publish.
//
// The package is pure. Members and proxies both use it, so that `stead explain` names the service that a proxy chooses.
package routetable

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/domains"
)

// Parse returns a route in the one spelling that the cluster stores: HOST, HOST/PATH or /PATH. The host is as in package domains, or a
// name without a dot, or an IP address. The path has no final slash, unless it is "/". Parse also accepts a URL.
func Parse(typed string) (string, *api.Problem) {
	refuse := func(why string) (string, *api.Problem) {
		return "", api.NewProblem(api.CodeInvalid, "%q is not a route: %s", api.Truncate(typed), why).InField("routes")
	}
	text := strings.TrimSpace(typed)
	for _, scheme := range []string{"http://", "https://"} {
		text = strings.TrimPrefix(text, scheme)
	}
	host, path := Split(text)
	if host != "" {
		parsed, problem := parseHost(host)
		if problem != nil {
			return "", problem.InField("routes")
		}
		if isIPv6 := parsed[0] == '[' && strings.IndexByte(host, ']') == len(host)-1; !isIPv6 && strings.ContainsAny(host, ":]") {
			return refuse("it has only a host and a path, and holds for all ports")
		}
		host = parsed
	}
	if text == "" || len(host)+len(path) > api.RouteLengthMax {
		return refuse("write it like example.com, example.com/assets or /assets, in at most 1024 bytes")
	}
	path = strings.TrimSuffix(path, "/")
	for _, segment := range strings.Split(path, "/")[1:] {
		if strings.Trim(segment, ".") == "" || strings.ContainsFunc(segment, isReserved) {
			return refuse("each segment of its path has letters, digits and - . _ ~ @, and a prefix needs no *")
		}
	}
	if host == "" && path == "" {
		return "/", nil
	}
	return host + path, nil
}

// parseHost also accepts the hosts that cannot be listed, because no public CA certifies them. It ignores a port.
func parseHost(typed string) (string, *api.Problem) {
	name := string(appendName(nil, []byte(typed)))
	if address, err := netip.ParseAddr(strings.Trim(name, "[]")); err == nil && address.Zone() == "" {
		if address.Is6() {
			return "[" + address.String() + "]", nil
		}
		return address.String(), nil
	}
	if hasUser := strings.Contains(typed, "@"); !hasUser && dotless.MatchString(name) {
		return name, nil
	}
	if strings.ContainsAny(name, "[]?#") {
		return "", api.NewProblem(api.CodeInvalid, "the host of a route is a name or an IP address, without a query")
	}
	return domains.ParseHost(typed)
}

var dotless = regexp.MustCompile(`^[a-z]([a-z0-9-]{0,61}[a-z0-9])?$`)

// isReserved reports whether a character is kept out of the paths of routes, because servers read it in several ways.
func isReserved(c rune) bool {
	isAlphanumeric := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9'
	return !isAlphanumeric && !strings.ContainsRune("-._~@", c)
}

// ParseAll parses the routes of a service. It returns them sorted, and each once.
func ParseAll(typed []string) (routes []string, problem *api.Problem) {
	if len(typed) > api.RoutesMax {
		return nil, api.NewProblem(api.CodeInvalid, "a service has at most %d routes, not %d", api.RoutesMax, len(typed)).InField("routes")
	}
	for _, text := range typed {
		route, problem := Parse(text)
		if problem != nil {
			return nil, problem
		}
		routes = append(routes, route)
	}
	slices.Sort(routes)
	return slices.Compact(routes), nil
}

// Split returns the host and the path of a route. One of them may be empty.
func Split(route string) (host, path string) {
	if i := strings.IndexByte(route, '/'); i >= 0 {
		return route[:i], route[i:]
	}
	return route, ""
}

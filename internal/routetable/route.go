// Package routetable decides which service gets a request. It owns the syntax of routes, and their order.
//
// The package is pure. Members and proxies both use it, so that `stead explain` names the service that a proxy chooses.
package routetable

import (
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/domains"
)

// Parse returns a route in the one spelling that the cluster stores: HOST, HOST/PATH or /PATH. The host is as in package domains, and the
// path has no final slash, unless it is "/". Parse also accepts a URL.
func Parse(typed string) (string, *api.Problem) {
	refuse := func(why string) (string, *api.Problem) {
		return "", api.NewProblem(api.CodeInvalid, "%q is not a route: %s", api.Truncate(typed), why).InField("routes")
	}
	text := strings.TrimSpace(typed)
	for _, scheme := range []string{"http://", "https://"} {
		text = strings.TrimPrefix(text, scheme)
	}
	if text == "" || len(text) > api.RouteLengthMax {
		return refuse("write it like example.com, example.com/assets or /assets, in at most 1024 bytes")
	}
	host, path := Split(text)
	if host != "" {
		parsed, problem := domains.ParseHost(host)
		if problem != nil {
			return "", problem.InField("routes")
		}
		if strings.ContainsAny(host, ":?#") {
			return refuse("it has only a host and a path, and holds for all ports")
		}
		host = parsed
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

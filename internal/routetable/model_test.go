package routetable

import (
	"math/rand/v2"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

// model chooses a service in the plainest way: it tries every route on every reading. It shares no code with Table.
type model struct {
	list   api.ServiceList
	listed Listed
}

var (
	hostParts  = regexp.MustCompile(`(?s)^(\[[^\]]*\]|[^:]*)`)
	firstLabel = regexp.MustCompile(`^[^.]+\.`)
	parameters = regexp.MustCompile(`;[^/]*`)
	slashes    = regexp.MustCompile(`/+`)
	dots       = regexp.MustCompile(`%2[eE]`)
	separators = regexp.MustCompile(`%(2[fF]|5[cC]|3[bB])`)
)

func (m model) choose(host, target string) string {
	name := strings.TrimSuffix(strings.ToLower(hostParts.FindString(host)), ".")
	path, _, _ := strings.Cut(target, "?")
	if !strings.HasPrefix(path, "/") {
		path = "/"
	}
	chosen := m.serviceOf(name, path)
	for reading := range modelReadings(path) {
		if m.serviceOf(name, reading) != chosen {
			return "ambiguous_path"
		}
	}
	return chosen
}

func modelReadings(path string) map[string]bool {
	unescape := func(escape string) string { decoded, _ := url.PathUnescape(escape); return decoded }
	cleanUp := []func(string) string{
		func(p string) string { return strings.Join(strings.Split(p, `\`), "/") },
		func(p string) string { return parameters.ReplaceAllString(p, "") },
		func(p string) string { return dots.ReplaceAllString(p, ".") },
		func(p string) string { return slashes.ReplaceAllString(p, "/") },
		withoutDotSegments,
	}
	decode := []func(string) string{func(p string) string { return separators.ReplaceAllStringFunc(p, unescape) }}
	readings := map[string]bool{path: true}
	for _, step := range slices.Concat(cleanUp, decode, cleanUp) {
		next := map[string]bool{}
		for reading := range readings {
			next[reading], next[step(reading)] = true, true
		}
		readings = next
	}
	return readings
}

// withoutDotSegments follows the words of RFC 3986, section 5.2.4.
func withoutDotSegments(input string) (output string) {
	for input != "" {
		end := 1 + strings.Index(input[1:]+"/", "/")
		segment, rest := input[:end], input[end:]
		if segment == "/.." {
			output = output[:max(0, strings.LastIndex(output, "/"))]
		}
		if segment != "/." && segment != "/.." {
			output += segment
		} else if rest == "" {
			rest = "/"
		}
		input = rest
	}
	return output
}

func (m model) serviceOf(name, path string) string {
	exact, wildcard := m.listed.Exact, m.listed.Wildcard
	var byHost, byWildcard string
	var hostHasRoutes, wildcardHasRoutes bool
	if name != "" && len(name) <= 253 && !strings.HasPrefix(name, "*.") {
		byHost, hostHasRoutes = m.byRoutes(name, path)
	}
	if len(name) <= 253 && firstLabel.MatchString(name) {
		byWildcard, wildcardHasRoutes = m.byRoutes(firstLabel.ReplaceAllString(name, "*."), path)
	}
	byPath, _ := m.byRoutes("", path)
	switch {
	case exact.IsListed && exact.IsBound:
		return m.list.Services[exact.Service].Name
	case byHost != "":
		return byHost
	case wildcard.IsListed && (wildcard.IsBound || !wildcardHasRoutes):
		return m.list.Services[wildcard.Service].Name
	case byWildcard != "":
		return byWildcard
	case byPath != "":
		return byPath
	case exact.IsListed && !hostHasRoutes:
		return m.list.Services[exact.Service].Name
	case len(m.list.Services[0].Routes) == 0:
		return m.list.Services[0].Name
	}
	return "no_route"
}

// byRoutes returns the service of the longest route of a host that matches the path, or "".
func (m model) byRoutes(host, path string) (chosen string, hasRoutes bool) {
	segments := strings.Split(path, "/")[1:]
	for i, segment := range segments {
		segments[i], _ = url.PathUnescape(segment) // a malformed segment matches no route
	}
	services := slices.Clone(m.list.Services)
	for _, removed := range m.list.Removed {
		services = append(services, api.Service{Name: "no_route", Routes: removed.Routes})
	}
	longest := -1
	for _, service := range services {
		for _, route := range service.Routes {
			parts := strings.Split(strings.TrimSuffix(route, "/"), "/")
			if parts[0] != host {
				continue
			}
			hasRoutes = true
			if wanted := parts[1:]; len(wanted) > longest && len(wanted) <= len(segments) && slices.Equal(wanted, segments[:len(wanted)]) {
				chosen, longest = service.Name, len(wanted)
			}
		}
	}
	return chosen, hasRoutes
}

// generator draws from few words, so that routes and requests often meet.
type generator struct{ *rand.Rand }

func (g generator) oneOf(words ...string) string { return words[g.IntN(len(words))] }

func (g generator) list() api.ServiceList {
	list := api.ServiceList{Removed: []api.RemovedService{{Name: "old"}}}
	for i := range 1 + g.IntN(4) {
		list.Services = append(list.Services, api.Service{Name: "s" + strconv.Itoa(i)})
	}
	taken := map[string]bool{}
	for range g.IntN(10) {
		route, problem := Parse(g.oneOf("", "", "a.com", "x.a.com", "*.a.com", "*.x.a.com", "localhost", "[::1]") + g.oneOf("/", "/a", "/b", "/a/b", "/a/b/a", "/.a", "/A"))
		if problem != nil {
			panic(problem)
		}
		routes := &list.Removed[0].Routes
		if i := g.IntN(len(list.Services) + 1); i < len(list.Services) {
			routes = &list.Services[i].Routes
		}
		if !taken[route] {
			*routes, taken[route] = append(*routes, route), true
		}
	}
	return list
}

func (g generator) listing(services int) Listing {
	if g.IntN(5) > 0 {
		return Listing{}
	}
	return Listing{IsListed: true, Service: g.IntN(services), IsBound: g.IntN(2) == 0}
}

func (g generator) host() string {
	name := g.oneOf("", "a.com", "A.Com", "x.a.com", "X.a.COM", "y.a.com", "y.x.a.com", ".a.com", "*.a.com", "xa.com", "LOCALHOST", "[::1]", "b.org")
	return name + g.oneOf("", "", ".", "..") + g.oneOf("", "", ":", ":443")
}

func (g generator) target() string {
	if g.IntN(50) == 0 {
		return g.oneOf("*", "", "a.com:443")
	}
	target := ""
	for separator := "/"; target == "" || g.IntN(4) > 0; separator = g.oneOf("/", "/", "/", "/", "/", "/", "%2F", "%2f", `\`, "%5C") {
		target += separator + g.oneOf("a", "a", "a", "b", "b", "A", "ab", "%61", "%2Ea", "", ".", "..", "..", "%2e", ".%2E", "...", "%", "%252e", "%2%65")
		if g.IntN(10) == 0 {
			target += g.oneOf(";", ";a", "%3Ba")
		}
	}
	return target + g.oneOf("", "", "?", "?/../b")
}

func TestAgainstModel(t *testing.T) {
	seen := map[string]int{}
	for seed := range uint64(300) {
		g := generator{rand.New(rand.NewPCG(seed, 0))}
		list := g.list()
		table := New(list)
		for range 100 {
			host, target, listed := g.host(), g.target(), Listed{g.listing(len(list.Services)), g.listing(len(list.Services))}
			got, want := chosenName(table, list, host, target, listed), model{list, listed}.choose(host, target)
			if got != want {
				t.Fatalf("seed %d: %q %q with %+v in %+v: got %s, want %s", seed, host, target, listed, list, got, want)
			}
			seen[got]++
		}
	}
	for _, outcome := range []string{"s0", "s1", "s3", "no_route", "ambiguous_path"} {
		if seen[outcome] < 300 {
			t.Errorf("the requests seldom lead to %s: %v", outcome, seen)
		}
	}
}

func FuzzChoose(f *testing.F) {
	f.Add("Example.com.:80", "/static/a/../b?c")
	f.Add("a.example.com", `/img;a/%2e%2E\assets%2Fapi`)
	f.Add("[::1]", "//six")
	table := New(site)
	f.Fuzz(func(t *testing.T, host, target string) {
		got := chosenName(table, site, host, target, Listed{})
		isASCII := !strings.ContainsFunc(host, func(c rune) bool { return c > 127 })
		if isWithinLimit := len(target)<<len(steps) <= readingBytesMax; !isWithinLimit || !isASCII {
			return
		}
		if want := (model{list: site}).choose(host, target); got != want {
			t.Fatalf("%q %q: got %s, want %s", host, target, got, want)
		}
	})
}

package routetable

import (
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

func TestParse(t *testing.T) {
	f := func(typed, want string) {
		t.Helper()
		got, problem := Parse(typed)
		if got != want || (problem != nil) != (want == "") {
			t.Errorf("%q: got %q and %v, want %q", typed, got, problem, want)
		}
	}
	f("example.com", "example.com")
	f(" https://Example.COM./Assets/ ", "example.com/Assets")
	f("example.com/", "example.com")
	f("*.example.com/a/b", "*.example.com/a/b")
	f("bücher.example", "xn--bcher-kva.example")
	f("/", "/")
	f("/.well-known/~a@b_c", "/.well-known/~a@b_c")
	f("LocalHost./assets", "localhost/assets")
	f("assets.localhost", "assets.localhost")
	f("*.localhost", "*.localhost")
	f("127.0.0.1/assets", "127.0.0.1/assets")
	f("http://[0:0::1]/assets", "[::1]/assets")

	for _, typed := range []string{
		"", "https://", "*", "*/a", "a.*.com", "8080", "1.2.3", "-a", "example.com:80", "localhost:80/a", "127.0.0.1:80", "[::1]:80", "[::1]x", "::1",
		"[fe80::1%eth0]", "example.com?a", "example.com#a", "//", "/a//b", "/a/../b", "/a/.", "/a/*", "/a%20b", "/a;b", `/a\b`, "/a?b", "/ä",
		"/" + strings.Repeat("a", api.RouteLengthMax),
	} {
		f(typed, "")
	}
}

func TestParseKeepsPasswordsOutOfMessages(t *testing.T) {
	if _, problem := Parse("https://me:secret@example.com/a"); problem == nil || strings.Contains(problem.Error(), "secret") {
		t.Errorf("got %v", problem)
	}
}

func TestParseAll(t *testing.T) {
	if got, problem := ParseAll([]string{"b.com", "/a/", "B.com/", "/a"}); problem != nil || !slices.Equal(got, []string{"/a", "b.com"}) {
		t.Errorf("got %q and %v", got, problem)
	}
	for _, typed := range [][]string{{"/a", "/*"}, slices.Repeat([]string{"/a"}, api.RoutesMax+1)} {
		if _, problem := ParseAll(typed); problem == nil {
			t.Errorf("%q is accepted", typed)
		}
	}
}

// FuzzParse checks that a route has one spelling, and that it chooses its service for a request that is spelled like it.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{"https://Example.com./a/", "*.a.com", "/", "localhost/a", "[::1]/a", "10.0.0.1", "bücher.example"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, typed string) {
		route, problem := Parse(typed)
		if problem != nil {
			return
		}
		if again, problem := Parse(route); again != route {
			t.Fatalf("%q becomes %q, and then %q: %v", typed, route, again, problem)
		}
		host, path := Split(route)
		table := New(api.ServiceList{Services: []api.Service{{}, {Routes: []string{route}}}})
		if got, problem := table.Choose([]byte(host), []byte(path), Listed{}); got != (Choice{1, route}) {
			t.Fatalf("%q chooses %v: %v", route, got, problem)
		}
	})
}

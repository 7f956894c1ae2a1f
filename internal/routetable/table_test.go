package routetable

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

var site = api.ServiceList{
	Services: []api.Service{
		{Name: "web"},
		{Name: "assets", Routes: []string{"/assets", "example.com/static", "*.example.com/img", "[::1]/six"}},
		{Name: "api", Routes: []string{"api.example.com", "/assets/api", "*.api.example.com"}},
		{Name: "shops"},
	},
	Removed: []api.RemovedService{{Name: "old", Routes: []string{"/old", "old.example.com"}}},
}

// checker returns a function that compares the name of the chosen service, or the code of the problem.
func checker(t *testing.T, list api.ServiceList, listed Listed) func(host, target, want string) {
	table := New(list)
	return func(host, target, want string) {
		t.Helper()
		if got := chosenName(table, list, host, target, listed); got != want {
			t.Errorf("%s %s: got %s, want %s", host, api.Truncate(target), got, want)
		}
	}
}

func chosenName(table *Table, list api.ServiceList, host, target string, listed Listed) string {
	choice, problem := table.Choose([]byte(host), []byte(target), listed)
	if problem != nil {
		return string(problem.Code)
	}
	return list.Services[choice.Service].Name
}

func TestRoutes(t *testing.T) {
	f := checker(t, site, Listed{})
	f("", "/", "web")
	f("", "/assets", "assets")
	f("", "/assets?a=/../..", "assets")
	f("", "/assets/api/x", "api")
	f("", "/assetsx", "web")
	f("", "/Assets", "web")
	f("", "*", "web")
	f("EXAMPLE.com.:8080", "/static/", "assets")
	f("example.com", "/assets", "assets")
	f("example.com", "/img", "web")
	f("a.example.com", "/img", "assets")
	f("a.b.example.com", "/img", "web")
	f(".example.com", "/img", "web")
	f("api.example.com", "/img", "api")
	f("api.example.com", "*", "api")
	f("v1.api.example.com", "/assets", "api")
	f("[::1]:80", "/six", "assets")
	f(strings.Repeat("a", 300)+".example.com", "/assets", "assets")
	f("", "/old/x", "no_route")
	f("old.example.com", "/assets", "no_route")

	f = checker(t, api.ServiceList{Services: []api.Service{{Name: "web", Routes: []string{"/web"}}}}, Listed{})
	f("", "/web", "web")
	f("", "/other", "no_route")
	f("", "/web/../admin", "ambiguous_path")
}

func TestListedHosts(t *testing.T) {
	bound, keyless := Listing{IsListed: true, Service: 3, IsBound: true}, Listing{IsListed: true, Service: 3}
	checker(t, site, Listed{Exact: bound})("api.example.com", "/assets/../x", "shops")

	f := checker(t, site, Listed{Wildcard: bound})
	f("api.example.com", "/", "api")
	f("a.example.com", "/img", "shops")

	f = checker(t, site, Listed{Wildcard: keyless})
	f("a.example.com", "/img", "assets")
	f("a.example.com", "/", "web")
	f("a.example.org", "/assets", "shops")

	f = checker(t, site, Listed{Exact: keyless})
	f("example.org", "/assets", "assets")
	f("example.org", "/", "shops")
	f("example.com", "/", "web")
}

func TestReadings(t *testing.T) {
	f := checker(t, site, Listed{})
	for _, path := range []string{
		"/assets/a/../b", "/assets/a%2Fb", "/assets//a", "/assets/./a;v=1", `/assets/a\b`, "/%61ssets/x", "/assets/%252e%252e/x", "/assets/...", "/assets/%",
		"/assets/https://example.com/a%2Fb;c/" + strings.Repeat("a", readingBytesMax),
	} {
		f("", path, "assets")
	}
	for _, path := range []string{"/kv/a%2F..%2Fb", "/../x", "//x", "/x/assets/..", "/assets%20"} {
		f("", path, "web")
	}
	for _, path := range []string{
		"/assets/..", "/assets/../x", "/x/../assets", "/assets/%2e%2E/x", "/assets/.%2e", "/assets/..%2Fx", "/assets%2Fx", "//assets", "/./assets", "/%2e/assets",
		`/assets\x`, `/assets/..\x`, "/assets/..%5cx", "/assets;v=1/x", "/;/assets", "/assets/..;/x", "/assets//../x", "/assets//api", "/assets/a%2Fb/../../x",
		"/assets/x/../api", "/x/../old", "/%61ssets/../x",
	} {
		f("", path, "ambiguous_path")
	}
	f("api.example.com", "/x/../assets", "api")
	f("example.com", "/static/../assets/x", "assets")
	f("", "/assets/a/b/c/../"+strings.Repeat("a", readingBytesMax), "ambiguous_path")
}

func TestOneServiceGetsEverything(t *testing.T) {
	list := api.ServiceList{Services: []api.Service{{Name: "web"}}}
	checker(t, list, Listed{})("example.com", "/a/../%2F", "web")
	if !New(list).IsSingle() || New(site).IsSingle() {
		t.Error("IsSingle is wrong")
	}
}

func TestOrdinaryRequestsAllocateNothing(t *testing.T) {
	table, host := New(site), []byte("Shop.Example.com:443")
	for _, text := range []string{"/", "/assets/app.min.js?v=..", "/kv/a%2Fb", "/caf%C3%A9", "/img/https://example.org/a;b", "/.well-known/x"} {
		target := []byte(text)
		if count := testing.AllocsPerRun(10, func() { _, _ = table.Choose(host, target, Listed{}) }); count > 0 {
			t.Errorf("%s: %v allocations", text, count)
		}
	}
}

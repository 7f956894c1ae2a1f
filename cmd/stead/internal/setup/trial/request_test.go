package trial

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

func TestRequestFollowsARoute(t *testing.T) {
	f := func(ruleText, routes, want string) {
		t.Helper()
		rule, _ := api.ParseKeyRule(ruleText)
		services := api.ServiceList{Services: []api.Service{
			{Name: "default", Cluster: "first"},
			{Name: "ours", Cluster: "ours", Routes: strings.Fields(routes)},
			{Name: "other", Cluster: "other", Routes: []string{"taken.test/kv"}},
		}}
		key := "k"
		if rule.Source == api.KeyFromURL {
			key = "k/"
		}
		got := "no route"
		if request, isPossible := NewRequest(rule, key).Aim(services, "ours"); isPossible {
			got = request.build("http").URL.Host + request.target
		}
		if got != want {
			t.Errorf("%s with %s: got %s, want %s", ruleText, routes, got, want)
		}
	}
	f("header:Tenant", "a.test/shop", "a.test/shop/")
	f("query:t", "/shop", "localhost/shop/?t=k")
	f("path:/kv/{key}", "a.test/shop b.test", "b.test/kv/k")
	f("path:/kv/{key}", "a.test/shop taken.test", "no route")
	f("host:{key}.a.test", "*.a.test/api", "k.a.test/api/")
	f("host:{key}.a.test", "b.test", "no route")
	f("url", "a.test", "a.test/")
	f("", "*.a.test/assets", "scratch.a.test/assets/")
	f("header:Tenant", "", "no route")
}

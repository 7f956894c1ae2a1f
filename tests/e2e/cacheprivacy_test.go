//go:build e2e && linux

package e2e

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/url"

	"github.com/stead-io/stead/tests/wait"
)

// servePersonalPage responds with all that the request says about its user. The query names further headers of the response.
func servePersonalPage(w http.ResponseWriter, r *http.Request) {
	w.Header().Del("Cache-Control")
	maps.Copy(w.Header(), r.URL.Query())
	fmt.Fprint(w, r.Host, r.Header["Authorization"], r.Header["Cookie"], r.Header["X-User"])
}

// expectPagesKeptPrivate has two users request one URL in turn. Each must get the page that the origin makes for that user.
func (c *cacheTier) expectPagesKeptPrivate() {
	get := func(target string, user http.Header) (page, cacheStatus string) {
		headers := []string{"Host", "example.com"}
		for name, values := range user {
			headers = append(headers, name, values[0])
		}
		got := must(c.t, "GET", "http://"+c.ProxyAddrs[0]+target, nil, headers...)
		return string(got.body), got.header.Get("X-Cache")
	}
	f := func(name string, response url.Values, ann, bob http.Header) {
		for order, users := range [][]http.Header{{ann, bob, ann}, {bob, ann, bob}} {
			target := fmt.Sprintf("/personal/%s/%d?%s", name, order, response.Encode())
			for _, user := range users {
				want := fmt.Sprint(cmp.Or(user.Get("Host"), "example.com"), user["Authorization"], user["Cookie"], user["X-User"])
				if page, _ := get(target, user); page != want {
					c.t.Errorf("GET %s with %v gets the page %q, want %q", target, user, page, want)
				}
			}
		}
	}
	for _, header := range []string{"Authorization", "Cookie"} {
		f(header, nil, http.Header{header: {"ann"}}, nil)
		f(header+"-of-both", nil, http.Header{header: {"ann"}}, http.Header{header: {"bob"}})
		f(header+"-with-age", url.Values{"Cache-Control": {"max-age=3600"}}, http.Header{header: {"ann"}}, nil)
		f(header+"-zero", nil, http.Header{header: {"0"}}, nil) // nginx takes this value for false
	}
	ann, bob := http.Header{"X-User": {"ann"}}, http.Header{"X-User": {"bob"}}
	f("new-session", url.Values{"Set-Cookie": {"session=1"}, "Cache-Control": {"max-age=3600"}}, ann, bob)
	f("private", url.Values{"Cache-Control": {"max-age=3600, private"}}, ann, bob)
	f("no-store", url.Values{"Cache-Control": {"no-store"}}, ann, bob)
	f("varies", url.Values{"Vary": {"X-User"}}, ann, bob)
	// Many hosts, so that two of them share a cache.
	for i := range 8 {
		f("hosts", nil, http.Header{"Host": {fmt.Sprintf("%d.example.com", i)}}, nil)
	}

	wait.For(c.t, "a page without credentials to come from a cache", func() bool {
		_, cacheStatus := get("/personal/public", nil)
		return cacheStatus == "HIT"
	})
}

package site

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stead-io/stead/api"
)

func TestComplete(t *testing.T) {
	var s Site
	f := func(rule string, key []byte, h http.Header, want string) {
		t.Helper()
		r := &http.Request{Header: h}
		s.Complete(r, api.Settings{Keys: []string{rule}}, key)
		if got := fmt.Sprint(r.Host, h["X-Forwarded-Proto"], h["X-Forwarded-Host"], h["X-Forwarded-For"]); got != want {
			t.Errorf("%q by %s: got %s, want %s", key, rule, got, want)
		}
	}
	f("host:{key}.test", []byte("acme"), http.Header{}, "acme.test[https] [acme.test] [127.0.0.1]")
	f("host:{key}.test", []byte("a\r\nb"), http.Header{}, "localhost[https] [localhost] [127.0.0.1]")
	f("host:{key}.test", nil, http.Header{"Forwarded": {"for=10.0.0.1"}}, "test[] [test] []")
	s.Learn(api.BeatResponse{Scheme: "http", Hosts: &api.KeyHosts{ByKey: map[string]string{"acme": "shop", "": "all"}}})
	f("query:k", []byte("acme"), http.Header{}, "shop[http] [shop] [127.0.0.1]")
	f("query:k", []byte("acme"), http.Header{"X-Forwarded-Host": {"own"}, "X-Forwarded-Proto": {"https"}, "X-Forwarded-For": {"::1"}}, "own[https] [own] [::1]")
	s.Hear("https")
	s.Hear("http")
	f("query:k", []byte("bob"), http.Header{}, "all[https] [all] [127.0.0.1]")
}

func TestCanReach(t *testing.T) {
	for rule, keys := range map[string][2]string{ // one that it can produce, and one that it cannot
		"host:{key}.test": {"a-1", "a.b"}, "host:{key...}": {"a.b", "Acme"}, "path:/{key}/{rest...}": {"a %?", "a/b"},
		"header:X-Key": {"A b", "a "}, "cookie:k": {"A", "a;b"}, "json:/k": {"é", "\xff"},
	} {
		if settings := (api.Settings{Keys: []string{rule}}); !CanReach(settings, []byte(keys[0])) || CanReach(settings, []byte(keys[1])) {
			t.Errorf("%s is wrong about one of %q", rule, keys)
		}
	}
}

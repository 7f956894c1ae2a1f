package explain

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// TestExplain: rules for cookies, hosts and bodies, and requests without a key.
func TestExplain(t *testing.T) {
	settings := api.Settings{
		Service: "kv", State: api.StateNone, Keys: []string{"cookie:sid", "host:{key}.example.com", "json:/user/id"},
		SlotBits: api.SlotBitsMin, Replicas: 1, Hash: api.HashSipHash24, HashKey: strings.Repeat("5a", 16),
	}
	table := ring.NewTable("5c1a7f0e5c1a7f0e5c1a7f0e5c1a7f0e", api.SlotBitsMin, 1)
	method, target := "POST", "/x"
	f := func(noKey api.NoKey, data, rule, key string, code api.Code, headers ...string) {
		t.Helper()
		settings.NoKey = noKey
		view, err := ring.NewView(settings, table)
		if err != nil {
			t.Fatal(err)
		}
		request, err := Parse(method, target, headers, len(data))
		if err != nil {
			t.Fatal(err)
		}
		found, err := Explain(view, request, []byte(data), api.KeyCookie)
		if api.CodeOf(err) != code || found.Rule != rule || found.Key != key || err == nil && found.Why == "" {
			t.Errorf("%q %s: got %+v, %v", headers, data, found, err)
		}
	}
	f(api.NoKeyReject, "", "cookie:sid", "a", "", "Cookie: b=c; sid=a", "Host: acme.example.com")
	f(api.NoKeyReject, "", "host:{key}.example.com", "acme", "", "Host: ACME.example.com:80")
	f(api.NoKeyReject, `{"user":{"id":7}}`, "json:/user/id", "7", "", "Content-Type: application/json")
	f(api.NoKeyReject, `{"user":{"id":7}}`, "", "", api.CodeNoKey)
	f(api.NoKeyReject, `{"user":{"id":7}`, "", "", api.CodeBadKey, "Content-Type: application/json")
	f(api.NoKeyReject, "", "", "", api.CodeNoKey, "Content-Type: application/json", "Transfer-Encoding: chunked")
	f(api.NoKeyReject, "", "", "", api.CodeNoKey)
	f(api.NoKeyAny, "", "", "", "")
	f(api.NoKeySticky, "", "", "", "")
	f(api.NoKeySticky, "", "cookie:stead-key", "a", "", "Cookie: stead-key=a")
	f(api.NoKeySticky, "", "cookie:stead-key", "a", "", "Cookie: stead-key=a; stead-key=b")
	f(api.NoKeySticky, "", "", "", "", "Cookie: stead-key=")
	f(api.NoKeySticky, "", "", "", api.CodeBadKey, "Cookie: sid=; stead-key=a")

	method = "OPTIONS"
	f(api.NoKeyReject, "", "", "", api.CodeNoKey, "Origin: http://a")
	f(api.NoKeyReject, "", "", "", "", "Origin: http://a", "Access-Control-Request-Method: PUT")
	method = "PURGE"
	f(api.NoKeyReject, "", "cookie:sid", "a", "", "Cookie: sid=a")
	settings.Cache = true
	f(api.NoKeyReject, "", "", "", "", "Cookie: sid=a")

	method, target = "POST", "/.stead/alarms/expire" // it needs a key, and only a client that has none yet can get one
	f(api.NoKeyAny, "", "", "", api.CodeNoKey)
	f(api.NoKeyAny, `{"user":{"id":7}}`, "", "", api.CodeNoKey, "Content-Type: application/json")
	f(api.NoKeySticky, "", "cookie:stead-key", "a", "", "Cookie: stead-key=a")
	f(api.NoKeySticky, "", "", "", "")
	target += "?key=a%20b"
	f(api.NoKeyAny, "", "query:key", "a b", "")
	f(api.NoKeySticky, "", "query:key", "a b", "", "Cookie: stead-key=a")
	f(api.NoKeySticky, "", "cookie:sid", "c", "", "Cookie: sid=c")
	settings.Keys = nil // a stateless service
	f(api.NoKeyAny, "", "", "", "")
}

// TestParse: a request that a proxy would refuse is refused.
func TestParse(t *testing.T) {
	f := func(method, target string, code api.Code, headers ...string) {
		t.Helper()
		if _, err := Parse(method, target, headers, 0); api.CodeOf(err) != code {
			t.Errorf("%s %s %q: %v, want the code %q", method, target, headers, err, code)
		}
	}
	f("GET", "/x", "")
	f("GET", "http://example.com/x", "")
	f("GET", "/x", api.CodeInvalid, "X-Shard-Key")
	f("GET", "/x", api.CodeBadRequest, "X-Shard-Key : acme")
	f("GET", "x y", api.CodeBadRequest)
}

package trial

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/shardkey"
)

// TestEachRuleFindsTheKey asks a server that redirects, and then one with TLS that names the key as its node.
func TestEachRuleFindsTheKey(t *testing.T) {
	redirecting := httptest.NewServer(http.RedirectHandler("https://localhost/", http.StatusPermanentRedirect))
	defer redirecting.Close()
	for _, text := range []string{
		"header:Tenant", "path:/kv/{key}", "path:/t/{key}/items", "path:/t/{key}/{rest...}", "path:/f/{key...}", "query:t", "cookie:t",
		"host:{key}.example.com", "host:{key...}", "json:/a~1b/0/id",
	} {
		rule, err := api.ParseKeyRule(text)
		if err != nil {
			t.Fatal(err)
		}
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			headers := shardkey.HeaderList{{"Host", r.Host}}
			for name := range r.Header {
				headers = append(headers, [2]string{name, r.Header.Get(name)})
			}
			body, _ := io.ReadAll(r.Body)
			key, _, _ := shardkey.Extract([]api.KeyRule{rule}, &shardkey.Request{Target: []byte(r.RequestURI), Headers: headers, Length: r.ContentLength, Body: body})
			w.Header().Set(api.HeaderNode, string(key))
		}))
		proxy := Proxy{Addresses: []string{redirecting.Listener.Addr().String(), server.Listener.Addr().String()}}
		if got, err := proxy.Ask(t.Context(), NewRequest(rule, "trial-1")); err != nil || got.Node != "trial-1" {
			t.Errorf("%s: got %+v, %v", text, got, err)
		}
		server.Close()
	}
}

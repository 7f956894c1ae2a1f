//go:build e2e

package e2e

import (
	"encoding/hex"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/conformance"
)

// TestConformanceOfURLs: with the rule url, a proxy, the client libraries and the commands find the same key for a URL.
func TestConformanceOfURLs(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, ControlArgs: []string{"--keys", "url"}})
	c.Static("s1", echoService(t, "s1"))
	stead(t, c, "nodes", "wait", "s1")
	c.Settle()
	clients := conformance.StartAll(t, func(conformance.Program) conformance.Config {
		return conformance.Config{Members: c.APIs, Proxies: c.ProxyAddrs}
	})
	locate := func(args ...string) string {
		t.Helper()
		var location api.Location
		if err := json.Unmarshal([]byte(stead(t, c, append([]string{"ring", "locate", "-o", "json"}, args...)...)), &location); err != nil {
			t.Fatal(err)
		}
		key, _ := hex.DecodeString(location.KeyHex)
		return string(key)
	}
	f := func(url, prefix string) {
		t.Helper()
		key := locate(url)
		if !strings.HasPrefix(key, prefix) || locate(key) != key {
			t.Errorf("%s has the key %q, want %q", url, key, prefix)
		}
		for _, client := range clients {
			for _, method := range []string{http.MethodGet, "PURGE"} {
				got, err := client.Send(conformance.Request{Method: method, URL: url})
				if err != nil || echoed(t, got).Key != api.EncodeKey([]byte(key)) {
					t.Errorf("%s by %s: %v %s, want the key %q", method, client.Name, err, describe(got), key)
				}
			}
		}
	}
	long := "example.com/" + strings.Repeat("p", 2*api.KeyLengthMax)
	f("http://example.com/a%20b?c=1+2", "example.com/a%20b?c=1+2")
	f("http://Example.com.:80/A", "example.com/A")
	f("http://example.com:8080", "example.com:8080/")
	f("http://"+long, long[:256]+"#")

	file := filepath.Join(t.TempDir(), "urls")
	if err := os.WriteFile(file, []byte("https://Example.com/a\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if key := locate("--file", file); key != "example.com/a" {
		t.Errorf("the URL in the file has the key %q", key)
	}
	if key := locate("--hex", hex.EncodeToString([]byte("A/b"))); key != "A/b" {
		t.Errorf("a key in hex became %q", key)
	}
	stead(t, c, "ring", "blame", long)
}

// TestPinByURL: a URL stands for its key only in a cluster with the rule url.
func TestPinByURL(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Nodes: 1, State: api.StateManaged, ControlArgs: []string{"--slots", "256"}})
	f := func(want string) {
		t.Helper()
		stead(t, c, "keys", "pin", "http://Example.com/a", "--node", "n1")
		if pins, err := c.Client.Pins(t.Context()); err != nil || len(pins.Pins) != 1 || pins.Pins[0].Key != api.EncodeKey([]byte(want)) {
			t.Errorf("the pins are %+v, %v, want %s", pins, err, want)
		}
		stead(t, c, "keys", "unpin", "http://Example.com/a")
	}
	f("http://Example.com/a")
	stead(t, c, "cluster", "set", "--force", "keys=url")
	f("example.com/a")
}

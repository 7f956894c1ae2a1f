//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"github.com/stead-io/stead/tests/cluster"
)

// TestOrdinaryInput gives a cluster what people type, what their editors save, and what their balancers send.
func TestOrdinaryInput(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Nodes: 1})
	member := "http://" + c.APIs[0]

	config := filepath.Join(t.TempDir(), "proxy.conf")
	if err := os.WriteFile(config, []byte("trusted-proxies = 10.0.0.0/8, 192.168.0.0/16\nlong-running-paths = /poll , /events\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.AddProxy("--config", config)
	c.Settle()
	if got := must(t, "GET", "http://"+c.AdminAddrs[0]+"/v1/config", nil); !strings.Contains(string(got.body), `"/poll,/events"`) {
		t.Errorf("the proxy's settings are %s", got.body)
	}
	if got := must(t, "GET", member+"/v1/ring/changes?kind=drain,%20register", nil); !strings.Contains(string(got.body), "register n1") {
		t.Errorf("a list in a query: %s", got.body)
	}

	for _, address := range []string{c.APIs[0], c.AdminAddrs[0], c.NodeAddrs[0]} {
		if got := must(t, "OPTIONS", "http://"+address+"/readyz", nil); got.status != http.StatusOK {
			t.Errorf("HAProxy's check of %s: %d %s", address, got.status, got.body)
		}
	}

	f := func(saved encoding.Encoding, method, path, body string, status int, want string) {
		t.Helper()
		encoded, _ := saved.NewEncoder().Bytes([]byte(body + "\r\n")) // these encodings have every character
		if got := must(t, method, member+path, encoded); got.status != status || !strings.Contains(string(got.body), want) {
			t.Errorf("%s %s in %v: %d %s", method, path, saved, got.status, got.body)
		}
	}
	for i, saved := range []encoding.Encoding{unicode.UTF8BOM, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.UseBOM)} {
		registration := fmt.Sprintf(`{"id": "web%d", "address": %q, "lease": "none", "meta": {"owner": "Zoë"}}`, i, cluster.FreeAddress(t))
		f(saved, "POST", "/v1/nodes", registration, http.StatusCreated, "Zoë")
		f(saved, "PATCH", "/v1/nodes/n1", fmt.Sprintf(`{"weight": %d}`, i+2), http.StatusOK, "change")
	}
	f(unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM), "PATCH", "/v1/nodes/n1", `{"weight": 1}`, http.StatusBadRequest, "save it as UTF-8")

	_, row, _ := strings.Cut(stead(t, c, "ring", "history", "--kind", "weight, zone", "--limit", "1"), "\n")
	shown := strings.Fields(row)[1]
	steadPrints(t, c, true, "weight n1", "ring", "history", "--since", shown, "--until", shown)
}

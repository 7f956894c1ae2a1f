//go:build e2e

package e2e

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/cluster"
)

// directUploadPage uploads with fetch, over HTTP/2, and stores which server has responded, and by which protocol the first one did.
const directUploadPage = `<!doctype html><script type="module">
let result
try {
  const up = await fetch('/kv/upload', { method: 'PUT', body: new Uint8Array(4 << 20) })
  result = [up.url, up.status, performance.getEntriesByType('navigation')[0].nextHopProtocol]
} catch (error) {
  result = [String(error)]
}
await fetch('/kv/result', { method: 'PUT', body: JSON.stringify(result) })
</script>`

// TestDirectPageInHTTP2: a page that was loaded over HTTP/2 uploads a large body directly to a node.
func TestDirectPageInHTTP2(t *testing.T) {
	t.Parallel()
	chromium, err := exec.LookPath("chromium")
	if err != nil {
		t.Skip("Chromium is not installed")
	}
	ca := authority.New(t)
	node, proxy := ca.Files(transport.RoleNode, "n1"), ca.Files(transport.RoleProxy, "p1")
	c := cluster.Start(t, cluster.Options{
		Members: 1, Proxies: 1, Nodes: 1, State: api.StateManaged,
		NodeArgs: []string{"--public-listen", "127.0.0.1:0", "--public-tls-cert", node.Cert, "--public-tls-key", node.Key},
	})
	c.AddProxy("--client-tls-cert", proxy.Cert, "--client-tls-key", proxy.Key)
	c.AwaitProxy(1)
	stead(t, c, "cluster", "set", "direct=1MB")
	plain, secured := "http://"+c.ProxyAddrs[0], "https://"+c.ProxyAddrs[1]
	must(t, http.MethodPut, plain+"/kv/page", []byte(directUploadPage), "Content-Type", "text/html")
	must(t, http.MethodPut, plain+"/kv/large", make([]byte, 2<<20))
	insecure := &http.Client{
		Transport:     &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	c.Await("the setting in proxy and node", func(context.Context) bool {
		response, err := insecure.Get(secured + "/kv/large")
		if err != nil {
			return false
		}
		response.Body.Close()
		return response.StatusCode == http.StatusTemporaryRedirect
	})
	args := []string{
		"--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update",
		"--disable-sync", "--ignore-certificate-errors", "--user-data-dir=" + t.TempDir(), secured + "/kv/page",
	}
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox") // it does not start as root without it
	}
	browser := cluster.Run(t, "chromium", chromium, args...)
	var got []any
	c.Await("the result of the page", func(context.Context) bool {
		return json.Unmarshal(must(t, http.MethodGet, plain+"/kv/result", nil).body, &got) == nil && len(got) > 0
	})
	browser.StopOrKill()
	if len(got) != 3 || strings.HasPrefix(got[0].(string), secured) || got[1].(float64) >= 300 || got[2] != "h2" {
		t.Errorf("the page has uploaded to %v", got)
	}
	if stored := must(t, http.MethodGet, plain+"/kv/upload", nil, api.HeaderDirect, api.DirectNo); len(stored.body) != 4<<20 {
		t.Errorf("%d bytes are stored", len(stored.body))
	}
}

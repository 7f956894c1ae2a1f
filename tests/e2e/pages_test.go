//go:build e2e && linux

package e2e

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/browser"
	"github.com/stead-io/stead/tests/wait"
)

// TestPagesForVisitors visits a tenant that is unknown, suspended and redirected. -console-screenshots keeps pictures of the pages.
func TestPagesForVisitors(t *testing.T) {
	t.Parallel()
	const key, message = "<img src=x>", `Back at 10:00. <b>Sorry</b> & <script>document.title = "run"</script>`
	c := cluster.Start(t, cluster.Options{Members: 1, State: api.StateManaged, ControlArgs: []string{"--slots", "256", "--plan-delay", "100ms", "--keys", "query:tenant"}})
	c.AddProxy("--error-pages", "builtin")
	node := c.RunNode(t, "n1", cluster.Binary(t), "sidecar", "--id", "n1", "--listen", cluster.FreeAddress(t), "--control", c.APIs[0], "--data-dir", t.TempDir(),
		"--per-key", "--", "python3", "testdata/imitator.py", "{port}")
	c.Settle()
	site, query := "http://"+c.ProxyAddrs[0], "?tenant="+url.PathEscape(key)
	v, page := hostClient{t: t, http: c.ProxyAddrs[0]}, browser.Open(t, site)
	picture := pictures(t, page)
	see := func(name, text string) {
		t.Helper()
		wait.For(t, text, func() bool { page.Go(site + query); return strings.Contains(page.Text(), text) })
		page.Await("Request ID")
		picture("page-" + name)
		page.Size(320, 600)
		if shown := page.Text(); page.IsTooWide() || strings.Contains(shown, "stead") || strings.Contains(shown, "n1") || strings.Contains(shown, "unpaid") {
			t.Errorf("the page is too wide, or says too much: %s", shown)
		}
		page.Size(1280, 900)
	}
	see("unknown", "There is nothing here")

	stead(t, c, "keys", "create", key)
	v.await(site+query, "200 welcome")
	page.Go(site + "/own" + query)
	page.Await(`"key_suspended"`)

	stead(t, c, "keys", "suspend", key, "--reason", "unpaid", "--message", message)
	see("suspended", message)
	v.await(site+query, `"message":"Back at 10:00.`)
	steadPrints(t, c, true, `unpaid; visitors see "Back at`, "keys", "suspended")
	stead(t, c, "keys", "resume", key)

	steadPrints(t, c, false, "write only the host", "domains", "add", "www.acme.com", "--redirect", "https://acme.com/shop")
	stead(t, c, "domains", "add", "acme.com", key)
	steadPrints(t, c, true, "www.acme.com -> acme.com", "domains", "add", "www.acme.com", "--redirect", "ACME.com")
	v.await("http://www.acme.com/a?b=c", "308 http://acme.com/a?b=c")
	steadPrints(t, c, true, "still redirect to it: www.acme.com", "domains", "remove", "acme.com", "-o", "json")

	if *consoleScreenshots != "" { // a page that reloads itself may do so while the test reads it
		node.Kill()
		see("down", "This page reloads itself")
		node.Start()
		page.Await("welcome")
	}
}

//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/browser"
)

// returningPage sends each upload through the proxy and directly, and shows what it gets.
const returningPage = `<!doctype html><pre></pre><script type="module">
const lines = []
for (const [query, credentials] of [['303&to=stored', 'same-origin'], ['303&to=again', 'include'], ['307&to=stored', 'same-origin']]) {
  for (const direct of ['no', 'yes']) {
    const headers = { 'Stead-Direct': direct, Authorization: 'Bearer ann' }
    lines.push(await fetch('/kv/upload?status=' + query, { method: 'POST', body: new Uint8Array(128 << 10), headers, credentials })
      .then(async (response) => [response.url.includes('stead-return'), response.headers.get('X-Own'), await response.text()].join(' '), String))
  }
}
await fetch('/kv/result', { method: 'POST', body: lines.join('\n') })
</script>`

// TestDirectReturn: a page whose direct upload is redirected gets what it gets through the proxy, and the service sees the same user.
func TestDirectReturn(t *testing.T) {
	t.Parallel()
	result := make(chan string, 1)
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch r.URL.Path {
		case "/kv/page":
			w.Header().Set("Set-Cookie", "user=ann; Path=/; HttpOnly")
			_, _ = io.WriteString(w, returningPage)
		case "/kv/large":
			w.Header().Set(api.HeaderDirect, api.DirectYes)
		case "/kv/upload":
			status, _ := strconv.Atoi(r.URL.Query().Get("status"))
			http.Redirect(w, r, r.URL.Query().Get("to"), status)
		case "/kv/again":
			http.Redirect(w, r, "stored", http.StatusFound)
		case "/kv/result":
			result <- string(body)
		default:
			w.Header().Set("X-Own", "1")
			fmt.Fprintln(w, r.Method, r.RequestURI, len(body), r.Header["Cookie"], r.Header["Authorization"], r.Header["Sec-Fetch-Site"])
		}
	}))
	defer service.Close()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1})
	c.Run(t, "sidecar", cluster.Binary(t), "sidecar", "--id", "web", "--listen", cluster.FreeAddress(t), "--control", c.APIs[0],
		"--upstream", service.Listener.Addr().String(), "--health", "", "--public-listen", "127.0.0.1:0", "--data-dir", t.TempDir())
	stead(t, c, "cluster", "set", "direct=64KiB")
	proxy := "http://" + c.ProxyAddrs[0]
	c.Await("a direct download", func(context.Context) bool {
		response, err := http.Get(proxy + "/kv/large")
		return err == nil && response.Body.Close() == nil && response.Request.URL.Host != c.ProxyAddrs[0]
	})
	browser.Open(t, proxy+"/kv/page")
	c.Await("the result of the page", func(context.Context) bool { return len(result) > 0 })
	var want []string
	for _, request := range []string{"GET /kv/stored 0", "GET /kv/stored 0", "POST /kv/stored 131072"} {
		for _, hasReturned := range []bool{false, true} {
			want = append(want, fmt.Sprintln(hasReturned, 1, request, "[user=ann] [Bearer ann] [same-origin]"))
		}
	}
	if got := <-result; got != strings.Join(want, "\n") {
		t.Errorf("the page got\n%s\nwant\n%s", got, strings.Join(want, "\n"))
	}
}

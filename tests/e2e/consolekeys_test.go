//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/browser"
	"github.com/stead-io/stead/tests/tier"
)

const markupKey = `<img src=x onerror="alert(1)">`

// TestConsoleOfKeys uses the pages of keys as an operator does.
func TestConsoleOfKeys(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Nodes: 3, State: api.StateManaged, Replicas: 2})
	member := recordKeyRequests(t, c.APIs[0])
	page := browser.Open(t, member.URL+"/ui/#/keys")
	page.Await("No key has state.")
	for i := range 55 {
		putKey(t, c, fmt.Sprintf("tenant-%02d", i), 100+i)
	}
	listKeysInConsole(t, c, page, member)
	showOddKeysInConsole(t, c, page)
	limitKeyInConsole(t, c, page)
	copyAndDeleteInConsole(t, c, page)

	page.Click("Nodes")
	page.Await("Size", "Free space")
	pictures(t, page)("nodes-space")
	c.Await("the bytes of the nodes", func(context.Context) bool {
		return regexp.MustCompile(`(?m)^n1 .* [1-9][0-9.]* [kM]?B +[0-9.]+ [MGT]B$`).MatchString(stead(t, c, "nodes"))
	})
	checkFaults(t, page)
	askFromOtherSite(t, c, page, member)
}

func putKey(t *testing.T, c *cluster.Cluster, key string, size int) {
	t.Helper()
	if got := must(t, http.MethodPut, kvURL(c.ProxyAddrs[0], []byte(key)), make([]byte, size)); got.status >= 300 {
		t.Fatalf("PUT %q: %d %s", key, got.status, got.body)
	}
}

func expectKeyStatus(t *testing.T, c *cluster.Cluster, key string, want int) {
	t.Helper()
	if got := must(t, http.MethodGet, kvURL(c.ProxyAddrs[0], []byte(key)), nil); got.status != want {
		t.Fatalf("GET %q: %d %s, want %d", key, got.status, got.body, want)
	}
}

func checkFaults(t *testing.T, page *browser.Page) {
	t.Helper()
	if faults := page.Faults(); len(faults) > 0 {
		t.Errorf("the pages have faults: %q", faults)
	}
}

func listKeysInConsole(t *testing.T, c *cluster.Cluster, page *browser.Page, member *keyRequests) {
	page.Click("Read again")
	page.Await("55 keys with", "tenant-54", "tenant-05")
	page.Click("Next ones")
	page.Await("tenant-04", "tenant-00", "First ones")
	page.Click("Key")
	page.Await("tenant-00", "tenant-49", "Next ones")

	page.Type("Only those that begin with", "stalled")
	c.Await("the search", func(context.Context) bool { return member.count("prefix=stalled") > 0 })
	page.Type("Only those that begin with", "tenant-5")
	page.Await("5 keys with", "tenant-54")
	c.Await("the end of the earlier search", func(context.Context) bool { return member.count("abandoned") > 0 })

	listings, refreshes := member.count("/v1/keys?"), member.count("/v1/keys/erasures")
	c.Await("the page to refresh twice", func(context.Context) bool { return member.count("/v1/keys/erasures") >= refreshes+2 })
	if now := member.count("/v1/keys?"); now != listings {
		t.Errorf("the page has listed the keys %d times of its own accord", now-listings)
	}
}

// showOddKeysInConsole follows the link of each key. The size shows that the page is about the right one.
func showOddKeysInConsole(t *testing.T, c *cluster.Cluster, page *browser.Page) {
	keys := [][2]string{
		{markupKey, markupKey},
		{`../a/b?c=%41#'+`, `../a/b?c=%41#'+`},
		{"a\u202eb\xff\n", `a\u{202E}b\xFF\x0A`},
		{strings.Repeat("W", api.KeyLengthMax), strings.Repeat("W", 40) + "…" + strings.Repeat("W", 40)},
	}
	for i, key := range keys {
		putKey(t, c, key[0], (i+1)*100_000)
	}
	fits := func() {
		t.Helper()
		page.Size(390, 844)
		if page.IsTooWide() {
			t.Errorf("the page is wider than a phone:\n%s", page.Text())
		}
		page.Size(1280, 900)
	}
	for i, key := range keys {
		page.Click("Keys")
		page.Await("59 keys with")
		fits()
		if i == 0 {
			pictures(t, page)("keys")
		}
		page.Click(key[1])
		page.Await("Key "+key[1], fmt.Sprintf("%d00 kB", i+1), "primary", "follower, in sync")
		fits()
	}
}

func limitKeyInConsole(t *testing.T, c *cluster.Cluster, page *browser.Page) {
	page.Type("Where is a key?", markupKey)
	page.Click("Its size, traffic and limits")
	page.Click("Suspend …")
	page.Type("Reason, for operators", "<b>unpaid</b>")
	page.Await("The key is suspended.")
	expectKeyStatus(t, c, markupKey, http.StatusServiceUnavailable)
	page.Press("Enter", "\r") // the button Close has the focus
	page.Await("An operator has suspended this key", "<b>unpaid</b>")
	page.Click("Resume …")
	page.Click("Resume the key")
	page.Await("The key runs again.")
	page.Click("Close")
	expectKeyStatus(t, c, markupKey, http.StatusOK)
	schedule(t, c, markupKey, "report", `{"path": "/none", "every": 3600}`) // while its rate allows that

	page.Click("Limit …")
	page.Type("Rate", "fast")
	page.Await(`"fast" is not`)
	pictures(t, page)("key-limit")
	page.Type("Rate", "1/h")
	page.Await("The limits are set.")
	page.Click("Close")
	page.Await("1/h")
	expectKeyStatus(t, c, markupKey, http.StatusOK)
	expectKeyStatus(t, c, markupKey, http.StatusTooManyRequests)
}

func copyAndDeleteInConsole(t *testing.T, c *cluster.Cluster, page *browser.Page) {
	page.Await("report", "every 3,600 s")
	pictures(t, page)("key-detail")
	if text := page.Text(); strings.Contains(text, "Usage") || strings.Contains(text, "Log\n") {
		t.Errorf("without --per-key, the page speaks of usage or a log:\n%s", text)
	}
	const target = "tenant-00"
	page.Click("Copy …")
	page.Type("To the key", target)
	page.Await("Replace "+target+"?", "bytes of state", "Only a backup or the archive can undo this.")
	if got := must(t, http.MethodGet, kvURL(c.ProxyAddrs[0], []byte(target)), nil); len(got.body) != 100 {
		t.Fatalf("the target has %d bytes before anyone has agreed", len(got.body))
	}
	page.Click("Replace its state")
	page.Await("Copied 100 kB to " + target)
	page.Click(target)
	page.Await("Key "+target, "100 kB")

	schedule(t, c, target, "report", `{"path": "/none", "in": 3600}`)
	page.Click("Delete …")
	page.Await("loses 100 kB of state", "and 1 alarm, on all replicas")
	pictures(t, page)("key-delete")
	page.Press("Enter", "\r") // changes nothing
	expectKeyStatus(t, c, target, http.StatusOK)
	page.Click("Delete …")
	page.Click("Delete the key")
	page.Await("The key is deleted.")
	page.Click("Close")
	page.Await("The key has no state and no alarms.")
	expectKeyStatus(t, c, target, http.StatusNotFound)
}

// askFromOtherSite opens a page of another server, which asks the member about keys in each way that browsers allow.
func askFromOtherSite(t *testing.T, c *cluster.Cluster, page *browser.Page, member *keyRequests) {
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `<!doctype html><img src="%[1]s?other=image"><script src="%[1]s/show?key=tenant-01&other=script"></script><script>
			fetch('%[1]s?other=read')
			fetch('%[1]s/delete?other=write', { method: 'POST', mode: 'no-cors', body: '{"key": "tenant-01"}' })
			fetch('%[1]s/delete?other=preflight', { method: 'POST', headers: { 'Stead-Actor': 'console' }, body: '{"key": "tenant-01"}' })
			</script>`, member.URL+"/v1/keys")
	}))
	defer other.Close()
	page.Go(other.URL)
	c.Await("the requests of the other page", func(context.Context) bool { return member.count("other=") >= 5 })
	if all, refused := member.count("other="), member.count("other=", " 403"); refused != all {
		t.Errorf("%d of %d requests of another page are refused", refused, all)
	}
	expectKeyStatus(t, c, "tenant-01", http.StatusOK)
}

// keyRequests stands before a member, and records the requests about keys with their statuses. A search for "stalled" gets no response.
type keyRequests struct {
	*httptest.Server

	mu   sync.Mutex
	seen []string
}

func recordKeyRequests(t *testing.T, address string) *keyRequests {
	k := &keyRequests{}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	proxy.ModifyResponse = func(response *http.Response) error {
		k.add(fmt.Sprint(response.Request.URL.RequestURI(), " ", response.StatusCode))
		return nil
	}
	k.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("prefix") != "stalled" {
			proxy.ServeHTTP(w, r)
			return
		}
		k.add(r.RequestURI)
		<-r.Context().Done()
		k.add("abandoned")
	}))
	t.Cleanup(k.Close)
	return k
}

func (k *keyRequests) add(request string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.seen = append(k.seen, request)
}

// count returns how many requests have all these parts.
func (k *keyRequests) count(parts ...string) (count int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, request := range k.seen {
		if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(request, part) }) {
			count++
		}
	}
	return count
}

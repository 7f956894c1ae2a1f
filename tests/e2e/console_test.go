//go:build e2e

package e2e

import (
	"context"
	"flag"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/browser"
	"github.com/stead-io/stead/tests/tier"
)

var consoleScreenshots = flag.String("console-screenshots", "", "directory for pictures of the console's pages")

// TestConsole looks at each page of the console as an operator does, while a node is killed, another one is drained, and slots move.
func TestConsole(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{
		Members: 3, Proxies: 2, Nodes: 4, State: api.StateManaged, Replicas: 2,
	})
	const markup = "<img src=x>"
	must(t, http.MethodPatch, "http://"+c.APIs[0]+"/v1/nodes/n2", []byte(`{"weight":2}`), api.HeaderActor, markup)
	address := "http://" + c.APIs[0] + "/"
	page := browser.Open(t, address)
	picture := pictures(t, page)

	page.Await("All is well", "4 of 4 up", "2 of 2 up", "c1", "leader")
	picture("overview")
	c.Nodes[3].Kill()
	page.Await("Works, with", "n4 is down", "What to do:", "3 of 4 up", "expire n4")
	picture("overview-node-down")

	page.Click("c1")
	page.Await("Member c1", "voter", "up to date", "Raft address")
	page.Click("Overview")
	page.Click("n4") // in the sentence that says what is wrong
	page.Await("Node n4", "n4 is down", "What to do:")

	page.Click("Nodes")
	page.Await("n4", "✕", "down")
	picture("nodes")
	page.Click("n1")
	page.Await("Node n1", "up since", "register n1")
	picture("node")

	page.Click("Drain …")
	page.Await("slots (", "would move to other nodes", "down now")
	picture("plan")
	page.Click("Change nothing")
	page.Click("Drain …")
	page.Click("Drain n1")
	page.Await("It has begun")
	page.Click("Watch the slots move")
	page.Await("Moves", "Stop or repair a node", "n2")
	picture("moves")

	page.Click("Ring")
	page.Await("4,096 slots", "n2", "settled")
	picture("ring")
	page.Type("Slot", "17")
	page.Await("Slot 17 is", "has served it since epoch")

	for _, key := range []string{"acme", "<b>&amp;</b>"} {
		page.Type("Where is a key?", key)
		c.Await("the page to show the node of "+key, func(ctx context.Context) bool { // slots still move
			location, err := c.Client.Locate(ctx, []byte(key))
			return err == nil && strings.Contains(page.Text(), key+" is on "+string(location.Replicas[0].ID))
		})
	}
	page.Click("Or find the node of a request")
	page.Type("Path or URL", "/kv/acme")
	page.Await("path:/kv/{key}", "acme is on ")
	picture("key")

	for range 20 {
		must(t, http.MethodPut, kvURL(c.ProxyAddrs[0], []byte("acme")), nil)
	}
	page.Click("Traffic")
	page.Await("Requests per second", "Busiest keys", "acme")
	picture("traffic")

	page.Click("Alarms")
	page.Await("No key has an alarm.")
	schedule(t, c, "acme corp", "expire", `{"path": "/kv/acme%20corp", "method": "PUT", "headers": {"If-Match": "*"}, "attempts": 1}`)
	schedule(t, c, "acme", "report", `{"path": "/none"}`)
	schedule(t, c, "acme", "later", `{"path": "/kv/acme", "method": "DELETE", "in": 3600}`)
	page.Await("Dead", "expire", "acme corp", "status 412", "stead alarms replay 'acme corp' expire", "Failing", "report", "status 405", "Next attempt")
	picture("alarms")
	long := strings.Repeat("n", api.AlarmNameMax)
	schedule(t, c, "acme", long, `{"path": "/none", "attempts": 1}`)
	page.Await(long)
	if page.IsTooWide() {
		t.Error("the page is wider than the window")
	}

	page.Click("Proxies")
	page.Await("p1", "p2", "✓")
	picture("proxies")
	page.Click("p1")
	page.Await("Proxy p1", c.ProxyAddrs[0])

	page.Click("History")
	page.Await("Today", "drain n1", "expire n4", "register n2", "its process has ended", markup)
	picture("history")
	page.Click("drain n1")
	page.Await("What differs", "Roll back to here …")
	picture("change")

	c.Members[0].Kill()
	page.Await("No news from the cluster", "You see what it was like", "open the page of another member", "drain n1")
	picture("no-news")
	if faults := page.Faults(); len(faults) > 0 {
		t.Errorf("the pages have faults: %q", faults)
	}
}

// TestConsoleOfReader: people who may only read see the same, without buttons that they could not use.
func TestConsoleOfReader(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Nodes: 2, TLS: true})
	open := func(role transport.Role) *browser.Page {
		files := c.Files(role, "bob")
		page := browser.Open(t, consoleOf(t, c, "--tls-cert", files.Cert, "--tls-key", files.Key, "--tls-ca", files.CA))
		page.Await("2 of 2 up", "bob ("+string(role)+")")
		page.Click("n1")
		page.Await("Node n1", "up since", "register n1")
		return page
	}
	open(transport.RoleOperator).Await("Drain …", "Maintenance …")
	reader := open(transport.RoleReader)
	reader.Click("Moves")
	reader.Await("No change is moving slots.")
	reader.Click("History")
	reader.Click("register n1")
	reader.Await("What differs")
	if text := reader.Text(); strings.Contains(text, "…") {
		t.Errorf("a reader is offered changes:\n%s", text)
	}
}

// consoleOf runs `stead console` and returns the address that it prints.
func consoleOf(t *testing.T, c *cluster.Cluster, flags ...string) string {
	t.Helper()
	return consoleAt(t, c, strings.Join(c.APIs, ","), flags...)
}

// consoleAt is consoleOf with only some members.
func consoleAt(t *testing.T, c *cluster.Cluster, members string, flags ...string) string {
	t.Helper()
	console := cluster.Run(t, "console", cluster.Binary(t), append([]string{"console", "--control", members}, flags...)...)
	address := regexp.MustCompile(`http://127\.0\.0\.1:\S+`)
	c.Await("the address of the console", func(context.Context) bool { return address.MatchString(console.Output()) })
	return address.FindString(console.Output())
}

// TestConsoleOfEmptyCluster: each page says why it has nothing to show. When a member fails, `stead console` uses the others, and the
// overview names it. When most members have failed, it does not say that the rest is well.
func TestConsoleOfEmptyCluster(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 3})
	page := browser.Open(t, consoleOf(t, c))
	page.Await("There are no nodes", "No proxy is up", "c3")
	for name, text := range map[string]string{
		"Nodes": "No node is registered yet.", "Proxies": "No proxy has reported", "Traffic": "No requests.", "Ring": "requests fail",
		"Moves": "No change is moving slots.", "Alarms": "No key has an alarm.", "History": "bootstrap",
	} {
		page.Click(name)
		page.Await(text)
		if text := page.Text(); strings.Contains(text, "undefined") || strings.Contains(text, "NaN") {
			t.Errorf("the page %s has a gap:\n%s", name, text)
		}
	}
	page.Type("Where is a key?", "acme")
	page.Await("acme has no node now")
	page.Click("Overview")
	c.Members[0].Kill()
	page.Await("c1 at http", "does not respond", "✕", "down")
	page.Click("c1")
	page.Await("Member c1", "down", "What to do: start member c1 again")
	if text := page.Text(); strings.Contains(text, "You see what it was like") {
		t.Errorf("the console does not use the other members:\n%s", text)
	}
	page.Click("Overview")
	c.Members[1].Kill()
	page.Await("nothing can change", "Nodes not known without a leader", "Proxies not known without a leader")
}

// findInConsole finds out what a new user wants to know: which node is slow, what has changed, and where the tenant acme lives.
func findInConsole(t *testing.T, c *cluster.Cluster, slow string) {
	t.Helper()
	page := browser.Open(t, "http://"+c.APIs[0]+"/")
	picture := pictures(t, page)
	page.Await("Node "+slow+" is slow", "!slow")
	picture("slow-node")
	page.Click(slow)
	page.Await("Node "+slow, "slow, up since", "Drain …")
	page.Click("History")
	page.Await("Today", "register "+slow)
	location, err := c.Client.Locate(t.Context(), []byte("acme"))
	if err != nil {
		t.Fatal(err)
	}
	page.Type("Where is a key?", "acme")
	page.Await("acme is on " + string(location.Replicas[0].ID))
}

// pictures returns a function that keeps pictures of a page, if a flag says where: light, dark, and on a phone.
func pictures(t *testing.T, page *browser.Page) func(name string) { return tallPictures(t, page, 900) }

// tallPictures is like pictures, in a window of this height.
func tallPictures(t *testing.T, page *browser.Page, height int) func(name string) {
	dir := *consoleScreenshots
	if dir == "" {
		return func(string) {}
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return func(name string) {
		t.Helper()
		for suffix, width := range map[string]int{"": 1280, "-phone": 390} {
			page.Size(width, height)
			page.Screenshot(filepath.Join(dir, name+suffix+".png"))
			page.Dark(true)
			page.Screenshot(filepath.Join(dir, name+suffix+"-dark.png"))
			page.Dark(false)
		}
		page.Size(1280, 900)
	}
}

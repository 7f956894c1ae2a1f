//go:build e2e && linux

package e2e

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/browser"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

const markupValue = "</textarea><script>alert(1)</script>\n<b>&amp; é"

// hostConsole is the console of a cluster with releases, in the browser of someone who hosts tenants.
type hostConsole struct {
	*releaseCluster
	page    *browser.Page
	picture func(name string)
}

// TestConsoleOfHost takes tenants through their first days with nothing but the console and deploys.
func TestConsoleOfHost(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := hostConsole{releaseCluster: startReleases(t, cluster.Options{TLS: true}, 2)}
	c.open(transport.RoleOperator)
	c.page.Click("Releases")
	c.page.Await("No program is deployed.")
	c.run(firstRelease)
	c.run("programs default notes")
	c.page.Await("the program of new keys", "No key has this program.", "✓current")

	c.createKey()
	c.changeVariables()
	c.restartKey()
	c.changeHosts()
	c.followRollouts()
	c.listStates()
	c.showLargeKey()
	checkFaults(t, c.page)

	c.open(transport.RoleReader)
	c.page.Click("Releases")
	c.page.Await("Only operators see releases and their keys")
	c.page.Click("Keys")
	c.page.Await("Only operators see keys")
	if text := c.page.Text(); strings.Contains(text, "Create a key") {
		t.Errorf("a reader is offered changes:\n%s", text)
	}
}

func (c *hostConsole) open(role transport.Role) {
	files := c.Files(role, "bob")
	c.page = browser.Open(c.t, consoleOf(c.t, c.Cluster, "--tls-cert", files.Cert, "--tls-key", files.Key, "--tls-ca", files.CA))
	c.picture = func(name string) {
		c.t.Helper()
		pictures(c.t, c.page)(name)
		c.page.Size(390, 844)
		if c.page.IsTooWide() {
			c.t.Errorf("%s is wider than a phone:\n%s", name, c.page.Text())
		}
		c.page.Size(1280, 900)
	}
}

// awaitRow waits for a line of the page that has these texts, in their order.
func (c *hostConsole) awaitRow(cells ...string) {
	c.t.Helper()
	for i, cell := range cells {
		cells[i] = regexp.QuoteMeta(cell)
	}
	row := regexp.MustCompile(strings.Join(cells, `\s+`))
	defer func() {
		if c.t.Failed() {
			c.t.Log(c.page.Text())
		}
	}()
	c.Await("the row "+row.String(), func(context.Context) bool { return row.MatchString(c.page.Text()) })
}

func (c *hostConsole) createKey() {
	c.page.Click("Keys")
	c.page.Click("Create a key …")
	c.page.Fill("Name", markupKey)
	c.page.Fill("Variables, if any", "PLAN=<i>free</i>\n\nOTHER=1\n")
	c.page.Type("Own host, if any", "<b>shop</b>.example.com")
	c.page.Await("<b>shop</b>")
	c.picture("host-create")
	if keys := c.run("keys -o keys"); strings.Contains(keys, "img") {
		c.t.Fatalf("a refused request has created a key: %s", keys)
	}
	c.page.Fill("Own host, if any", " ")
	c.page.Click("Create the key")
	site := c.ProxyAddrs[0] + "/" + url.PathEscape(markupKey)
	c.page.Await("The key "+markupKey+" is created. Its site is "+site, "1 key with")
	c.picture("host-created")
	c.wantAt(c.page.Link(site), "1|1||<i>free</i>|")
	c.page.Click("Close")

	c.page.Click("Create a key …")
	c.page.Type("Name", markupKey)
	c.page.Await("A key has this name.")
	c.page.Fill("Name", "acme")
	c.page.Type("Own host, if any", "acme.example.com")
	c.page.Await("The key acme is created. Its site is acme.example.com")
	c.page.Press("Escape", "")
	c.page.Click(markupKey)
	c.awaitRow("Key "+markupKey, "✓awake", site, "release 1 of notes")
}

// wantAt follows a link as far as the cluster's proxy, whatever its host, and expects a response that begins with a text.
func (c *hostConsole) wantAt(link, beginning string) {
	c.t.Helper()
	target, err := url.Parse(link)
	if _, port, _ := net.SplitHostPort(c.ProxyAddrs[0]); err != nil || target.Scheme != "http" || target.Port() != port {
		c.t.Fatalf("the link %q does not lead to the proxy", link)
	}
	toProxy := &http.Transport{DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, c.ProxyAddrs[0])
	}}
	got := send(c.t, toProxy, http.MethodGet, link, nil)
	if got.status != http.StatusOK || !strings.HasPrefix(string(got.body), beginning) {
		c.t.Fatalf("%s: %d %s, want %s", link, got.status, got.body, beginning)
	}
}

func (c *hostConsole) changeVariables() {
	path := url.PathEscape(markupKey) + "/"
	c.page.Click("Set a variable …")
	c.page.Type("Name", "<b>PLAN</b>")
	c.page.Await("a name has letters, digits")
	c.page.Type("Name", "PLAN=pro")
	c.page.Await("A name has no =.")
	c.page.Fill("Name", "PLAN")
	c.page.Fill("Value", markupValue)
	c.page.Await("Its present value would be lost.")
	c.picture("host-variable")
	c.want(path, "1|1||<i>free</i>|")
	for range 2 { // from the value, past "Close"
		c.page.Press("Tab", "")
	}
	c.page.Press("Enter", "\r")
	c.page.Await("The variable is set.")
	c.page.Press("Enter", "\r")
	c.want(path, "1|1||"+markupValue+"|")

	c.page.Click("Remove OTHER …")
	c.page.Click("Remove the variable")
	c.page.Await("The variable is removed.")
	c.page.Click("Close")
	c.awaitRow("Action", "PLAN", "Remove …")
	if text := c.page.Text() + c.run("ring history -o json"); strings.Contains(text, "textarea") {
		c.t.Errorf("the page or the history has the value:\n%s", text)
	}
}

func (c *hostConsole) restartKey() {
	c.want(url.PathEscape(markupKey)+"/add/a", "1|1|a|")
	c.page.Await("✓awake")
	c.page.Click("Restart …")
	c.page.Await("Its program stops")
	c.page.Press("Enter", "\r") // changes nothing
	if detail, err := c.Client.Key(c.t.Context(), []byte(markupKey)); err != nil || !detail.Process.Awake {
		c.t.Fatalf("the program has stopped before anyone has agreed: %v", err)
	}
	c.page.Click("Restart …")
	c.page.Click("Restart the key")
	c.page.Await("The program has stopped.")
	c.page.Click("Close")
	c.awaitRow("Key "+markupKey, "–asleep")
	c.want(url.PathEscape(markupKey)+"/", "1|1|a|")
}

func (c *hostConsole) changeHosts() {
	_, port, _ := net.SplitHostPort(c.ProxyAddrs[0])
	c.page.Click("Add a host …")
	c.page.Type("Host", `"><img src=x>.example.com`)
	c.page.Await("<img src=x>.example.com")
	c.picture("host-add")
	c.page.Type("Host", "acme.example.com")
	c.page.Await("What to do")
	c.page.Type("Host", "Bücher.example.com")
	c.page.Await("The host xn--bcher-kva.example.com is added.")
	c.page.Click("Close")
	site := "xn--bcher-kva.example.com:" + port
	c.awaitRow("✓awake", site, "release 1 of notes")
	c.wantAt(c.page.Link(site), "1|1|a|")
	tallPictures(c.t, c.page, 2000)("host-key-whole")
	c.picture("host-key")

	c.page.Click("Remove xn--bcher-kva.example.com …")
	c.page.Click("Remove the host")
	c.page.Await("The host is removed.")
	c.page.Click("Close")
	c.awaitRow("✓awake", c.ProxyAddrs[0]+"/"+url.PathEscape(markupKey))
}

func (c *hostConsole) followRollouts() {
	failing := []string{"<u>a", "<u>b", "<u>c"}
	c.run("keys create fixed unpaid " + strings.Join(failing, " "))
	for _, key := range append([]string{"acme", "fixed", "unpaid"}, failing...) {
		c.want(url.PathEscape(key)+"/", "1|")
	}
	c.run("keys set fixed --release 1")
	c.page.Click("Releases")
	c.page.Await("Release 1 runs for 7 of 7 keys.")

	stead(c.t, c.Cluster, "deploy", "notes", "--canary", "1%", "--message", "<img src=x> & more")
	c.page.Await("It is a canary for 1% of the keys.", "→canary 1%", "<img src=x> & more")
	c.run("programs promote notes")
	c.page.Await("Release 2 runs for 0 of 7 keys. Due at their next start: 6. Fixed to another release: 1.")
	c.want("acme/", "2|")
	c.want(url.PathEscape(markupKey)+"/", "2|")
	c.page.Await("Release 2 runs for 2 of 7 keys. Due at their next start: 4.")
	c.awaitRow("–superseded", "5", "1 fixed")
	c.picture("host-rollout")

	c.run("deploy notes --env FAULT=exit --env FAULTY=" + url.PathEscape("<u>"))
	for _, key := range failing {
		c.want(url.PathEscape(key)+"/", "") // an earlier release responds
	}
	c.page.Await("The rollout has stopped", "✕stopped", "Could not start it: 3.", "Release 3 has not started for <u>a", "the migration has failed")
	c.picture("host-rollout-stopped")
}

func (c *hostConsole) listStates() {
	c.run("keys create <u>broken --env FAULT=exit")
	must(c.t, http.MethodPost, c.url(url.PathEscape("<u>broken")+"/"), nil)
	c.page.Click("Keys")
	c.awaitRow("<u>broken", "✕failing")
	c.awaitRow("fixed", "–asleep", "notes 1", "fixed", c.ProxyAddrs[0]+"/fixed")
	c.want("acme/", "2|")
	c.awaitRow("acme", "✓awake", "notes 2", "acme.example.com")
	c.run("keys suspend unpaid")
	c.awaitRow("unpaid", "✕suspended", "notes 1") // without a click on "Read again"
	c.picture("host-keys")

	c.page.Click("<u>broken")
	c.page.Await("✕failing", "What has failed:", "the migration has failed")
	c.picture("host-key-failing")
	c.page.Click("Keys")
	c.page.Click("unpaid")
	c.awaitRow("Key unpaid", "✕suspended", c.ProxyAddrs[0]+"/unpaid")
}

func (c *hostConsole) showLargeKey() {
	c.run("keys limit acme --bytes 1")
	c.page.Click("Keys")
	c.page.Click("acme")
	wait.For(c.t, "a write to be refused", func() bool {
		return must(c.t, http.MethodPost, c.url("acme/"), nil).status == http.StatusInsufficientStorage
	})
	c.page.Await("The key is refused writes for its size", "its limit is 1", "Its largest file is", "stead keys limit acme --bytes SIZE")
	c.picture("host-key-too-large")
}

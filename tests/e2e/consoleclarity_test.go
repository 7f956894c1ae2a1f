//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/browser"
	"github.com/stead-io/stead/tests/tier"
)

// TestConsoleDoesNotMislead does what people do in a hurry, and looks for answers that are true but lead them astray.
func TestConsoleDoesNotMislead(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 3, Nodes: 3, Proxies: 1, State: api.StateManaged, ControlArgs: []string{"--keys", "host:{key}.localhost"}})
	h := openHistory(t, c, "http://"+c.APIs[0])
	h.mistypeKey()
	h.askForDeletedKey()
	h.filterByTimes()
	h.restartProxy()
	h.drainWithDoubleTap()
	h.strandAllSlots()
	checkFaults(t, h.Page)
}

// commandSays checks that a command succeeds, and says a text beside its result.
func (h *historyConsole) commandSays(text string, args ...string) {
	h.t.Helper()
	output, err := exec.CommandContext(h.t.Context(), cluster.Binary(h.t), append(args, "--control", h.c.APIs[0])...).CombinedOutput()
	if err != nil || !strings.Contains(string(output), text) {
		h.t.Errorf("stead %v: %v, want %q:\n%s", args, err, text, output)
	}
}

func (h *historyConsole) mistypeKey() {
	h.Type("Where is a key?", "Ann")
	h.Await("No key rule finds this key in a request", "Did you mean ann?")
	h.Click("ann")
	h.Await("ann is on ")
	h.lacks("Did you mean")
	h.commandSays(`did you mean "ann"?`, "ring", "blame", "Ann")
	h.commandSays(`did you mean "ann"?`, "ring", "locate", "ann.localhost")
}

func (h *historyConsole) askForDeletedKey() {
	must(h.t, http.MethodPut, kvURL(h.c.ProxyAddrs[0], []byte("note")), []byte("v"), "Host", "ann.localhost")
	before := time.Now().UTC().Format(time.RFC3339Nano)
	stead(h.t, h.c, "keys", "delete", "ann", "--yes")
	deletion := fmt.Sprint("c", newestChange(h.t, h.c, api.ChangeKindData).ID)
	h.Type("Earlier, at", deletion)
	h.Await("ann had been deleted", "Its slot was on n")
	h.Type("Earlier, at", before)
	h.Await("ann was on n")
	h.commandSays("the key was deleted at", "ring", "locate", "ann", "--at", deletion)
}

func (h *historyConsole) filterByTimes() {
	h.Click("History")
	h.Await("register n1", "register n2")
	h.Fill("Node", "n2")
	h.Click("1 hour")
	h.Await("Remove the filter", "register n2")
	h.lacks("register n1")
	if address := h.Address(); !strings.Contains(address, "node=n2") || !strings.Contains(address, "since=1h") {
		h.t.Errorf("the address lacks a filter: %s", address)
	}

	h.Type("Until", "59 min ago")
	h.Await("before the history")
	h.Type("Until", "now")
	h.Await("register n2")
	shown := regexp.MustCompile(`(\d\d:\d\d:\d\d)\s+register n2`).FindStringSubmatch(h.Text())
	if shown == nil {
		h.t.Fatalf("the change has no time:\n%s", h.Text())
	}
	if !strings.Contains(h.Text(), "Today") { // midnight has passed
		shown[1] = "yesterday, " + shown[1]
	}
	h.Type("Until", "59 min ago")
	h.Await("before the history")
	h.Fill("Since", shown[1])
	h.Type("Until", shown[1])
	h.Await("register n2")
}

func (h *historyConsole) restartProxy() {
	h.Click("Overview")
	h.Await("1 of 1 up")
	h.c.Proxies[0].Kill()
	h.Await("0 of 1 up")
	h.c.Proxies[0].Start()
	h.Await("1 of 1 up", "All is well")
}

func (h *historyConsole) drainWithDoubleTap() {
	h.Go(h.root + "nodes/n3")
	h.Size(390, 844)
	h.TapEarly(func() { h.Click("Drain …") }, "Drain n3")
	h.Click("Change nothing") // after a change, this button says Close
	h.Click("Drain …")
	h.Click("Drain n3")
	h.Click("Close")
	h.Size(1280, 900)
	h.c.Settle()
	h.Click("Overview")
	h.Await("draining or drained")
	h.Click("Ring")
	h.Await("–drained")
}

func (h *historyConsole) strandAllSlots() {
	h.c.Nodes[0].Kill()
	h.c.Nodes[1].Kill()
	h.Await("Requests fail for 4,096 of 4,096 slots")
	h.lacks("✓Spread evenly")
}

// TestConsoleWithTokenOutlastsItsMember starts `stead console` with one address, with TLS and a reader's token.
func TestConsoleWithTokenOutlastsItsMember(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	dir := t.TempDir()
	for name, content := range map[string]string{"tokens": "reader bob token-of-the-reader\n", "token": "token-of-the-reader\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c := cluster.Start(t, cluster.Options{Members: 3, Nodes: 1, TLS: true, ControlArgs: []string{"--token-file", filepath.Join(dir, "tokens")}})
	page := browser.Open(t, consoleAt(t, c, c.APIs[0], "--tls-ca", filepath.Join(c.PKI(), "ca.pem"), "--token-file", filepath.Join(dir, "token")))
	page.Await("1 of 1 up", "bob (reader)")
	c.Members[0].Kill()
	page.Await("c1 at https", "does not respond", "up, leader")
	page.Click("n1")
	page.Await("Node n1", "register n1")

	c.Members[1].Kill()
	c.Members[2].Kill()
	page.Await("No member of the control plane responds")
}

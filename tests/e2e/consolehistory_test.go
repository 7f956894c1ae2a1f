//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/browser"
	"github.com/stead-io/stead/tests/tier"
)

// historyConsole is a browser on a cluster with a history.
type historyConsole struct {
	*browser.Page

	t       *testing.T
	c       *cluster.Cluster
	root    string
	picture func(name string)
}

func openHistory(t *testing.T, c *cluster.Cluster, server string) *historyConsole {
	root := server + "/ui/#/"
	page := browser.Open(t, root+"history")
	return &historyConsole{Page: page, t: t, c: c, root: root, picture: tallPictures(t, page, 1100)}
}

// TestConsoleOfHistory asks where a key was, and why, after a drain, a failover and more sign-ups than the list of changes holds.
func TestConsoleOfHistory(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Nodes: 4, State: api.StateManaged, Replicas: 2})
	key := keyServedBy(t, c, "n1")
	putKey(t, c, key, 10)
	must(t, http.MethodPost, "http://"+c.APIs[0]+"/v1/nodes/n1/drain", nil, api.HeaderActor, "<b>ann</b>")
	c.Settle()
	drain := newestChange(t, c, "drain")
	c.Nodes[3].Kill()
	h := openHistory(t, c, "http://"+c.APIs[0])
	h.Await("expire n4")
	signUp(t, c, 1050)
	c.Nodes[3].Start()
	c.Settle()

	h.filter()
	h.pageThroughData()
	h.useTimeline(drain)
	h.showEarlierRings(drain, key)
	h.blame(key)

	h.Click("Overview")
	h.Await("Last changes", "expire n4")
	h.lacks("sign-up")
	h.Go(h.root + "nodes/n1")
	h.Await("Node n1", "drain n1", "register n1")
	h.lacks("register n2")
	h.Click("All changes of this node")
	h.Await("Remove the filter", "drain n1")
	h.lacks("register n2")
	checkFaults(t, h.Page)
}

// TestConsoleOfStuckDrain: sign-ups do not hide a change that still runs, and an earlier ring shows the slots of a node that was down.
func TestConsoleOfStuckDrain(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Nodes: 2, State: api.StateManaged})
	key := keyServedBy(t, c, "n1")
	c.Nodes[0].Kill()
	h := openHistory(t, c, "http://"+c.APIs[0])
	h.Await("expire n1", "Unserved\n2,048")
	if _, err := c.Client.Drain(t.Context(), "n1"); err != nil {
		t.Fatal(err)
	}
	signUp(t, c, 1050)
	h.Click("Moves")
	h.Await("Stop or repair a node", "drain n1")
	h.Go(h.root + fmt.Sprintf("ring?at=c%d", newestChange(t, c, "expire").ID))
	h.Await("2,048 of 4,096 slots were not served", "was down")
	h.picture("ring-past-down")
	h.Type("Where was the key", key)
	h.Await("was on n1 after change", "This node was down.")
	checkFaults(t, h.Page)
}

// TestConsoleOfManyMoves: a key's page lists older moves on request, also if the service does not know its keys.
func TestConsoleOfManyMoves(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1})
	for i := range 12 { // each node takes all slots from the one before
		c.Static(fmt.Sprint("s", i), cluster.FreeAddress(t))
		if i > 0 {
			stead(t, c, "nodes", "drain", fmt.Sprint("s", i-1))
		}
		stead(t, c, "ring", "rebalance")
	}
	h := openHistory(t, c, "http://"+c.APIs[0])
	h.Type("Where is a key?", "acme")
	h.Await("acme is on s11", "s10\n", "Older moves")
	h.lacks("no node")
	h.Click("Older moves")
	h.Await("s10\n", "no node", "The key has no other moves")
	checkFaults(t, h.Page)
}

// keyServedBy returns a key with markup in its name, whose primary is a node.
func keyServedBy(t *testing.T, c *cluster.Cluster, node api.NodeID) string {
	for i := 0; ; i++ {
		key := fmt.Sprintf("<i>acme</i>&%d", i)
		location, err := c.Client.Locate(t.Context(), []byte(key))
		if err != nil {
			t.Fatal(err)
		}
		if location.Replicas[0].ID == node {
			return key
		}
	}
}

func newestChange(t *testing.T, c *cluster.Cluster, kind string) api.Change {
	t.Helper()
	list, err := c.Client.FindChanges(t.Context(), api.ChangeFilter{Kinds: []string{kind}}, 0, 1)
	if err != nil || len(list.Changes) == 0 {
		t.Fatalf("no change of kind %s: %v", kind, err)
	}
	return list.Changes[0]
}

// signUp records changes of data, which are numbered from 1.
func signUp(t *testing.T, c *cluster.Cluster, count int) {
	for i := range count {
		if got := must(t, http.MethodPost, "http://"+c.APIs[0]+"/v1/ring/changes", fmt.Appendf(nil, `{"cause":"sign-up %04d"}`, i+1)); got.status >= 300 {
			t.Fatalf("%d %s", got.status, got.body)
		}
	}
}

func (h *historyConsole) filter() {
	h.Await("Slots of each node", "drain n1", "expire n4", "register n2", "<b>ann</b>")
	h.lacks("sign-up", "may be missing")
	h.picture("history-timeline")
	h.fitsPhone()

	h.Click("Only by people")
	h.awaitOnly("drain n1", "expire n4")
	if focused := h.Focused(); focused != "Only by people" {
		h.t.Errorf("the filter has moved the focus to %q", focused)
	}
	h.Back()
	h.Await("expire n4")
	h.Type("Node", "n4")
	h.awaitOnly("expire n4", "register n2")
	h.Await("drain n1") // it has moved slots of n4
	h.Type("Kind", "register, drain")
	h.awaitOnly("register n4", "expire n4")
	h.Click("1 hour")
	h.Await("register n4")
	if address, want := h.Address(), h.root+"history?node=n4&kind=register%2Cdrain&since=1h"; address != want {
		h.t.Errorf("the address is %s, want %s", address, want)
	}
	h.Go(h.root + "history?by=" + url.QueryEscape("<b>ann</b>"))
	h.awaitOnly("drain n1", "register n4")

	h.Type("Kind", "job")
	h.Await("No change is like this. Changes of data are left out.")
	h.Type("Kind", "<u>x</u>")
	h.Await(`Cannot filter by kind: "<u>x</u>" is no kind of change`)
	h.Click("Remove the filter")
	h.Await("register n4")
	h.Type("Since", "soon")
	h.Await(`"soon" is not a time`)
	h.Type("Since", "2999-01-01")
	h.Await("is in the future; the history reaches from")
	h.lacks("register n4", "Slots of each node")
	h.picture("history-error")
	h.Click("All time")
}

func (h *historyConsole) pageThroughData() {
	h.Click("Show changes of data")
	h.Await("sign-up 1050", "only changes by people are marked")
	h.lacks("sign-up 0900")
	h.Click("Older changes")
	h.Await("sign-up 1050", "sign-up 0900")
	h.Click("Show changes of data")
	h.awaitOnly("drain n1", "sign-up")
}

func (h *historyConsole) useTimeline(drain api.Change) {
	h.Click("Moment") // in the middle
	h.Await("The ring at this moment")
	h.picture("history-moment")
	middle := h.Link("The ring at this moment")
	h.Press("Home", "")
	h.Await("Unserved\n4,096")
	h.Press("End", "")
	h.Await("n1\n0\n", "Unserved\n0")
	if h.Link("The ring at this moment") == middle {
		h.t.Errorf("the keys have not moved the moment from %s", middle)
	}
	h.awaitLabel("at first 0 slots, at least 0, at most ")
	h.Click("The ring at this moment")
	h.Await("This is the past.", "All 4,096 slots were served.", "n1\n0 slots")
	h.Back()
	h.Click("Moment")
	h.Press("Home", "")
	h.Press("Enter", "\r")
	h.Await("This is the past.", "4,096 of 4,096 slots were not served.")
	h.Back()
	h.Click("Moment")
	h.Click("Zoom in")
	h.Await("Remove the filter", "Click in the rows")

	h.Go(h.root + "history?kind=drain")
	h.awaitOnly("drain n1", "register n1")
	h.Click(h.awaitLabel("drain n1, by "))
	h.Await(fmt.Sprintf("change %d", drain.ID), "What differs")
}

// showEarlierRings begins on the page of the drain.
func (h *historyConsole) showEarlierRings(drain api.Change, key string) {
	h.Click("The ring after this change")
	h.Await(fmt.Sprintf("Ring after change %d", drain.ID), "This is the past.", "n1\n0 slots")
	h.Click("Show the present")
	h.awaitOnly("settled", "This is the past.")
	h.picture("ring-present")

	before := api.Version{Generation: drain.First.Generation, Number: drain.First.Number - 1}
	location, err := h.c.Client.LocateAt(h.t.Context(), []byte(key), api.RingPoint(before.String()))
	if err != nil {
		h.t.Fatal(err)
	}
	h.Type("The ring at", before.String())
	h.Await("Ring at version "+before.String(), "This is the past.", "n1\n1,024 slots")
	h.Type("Slot", fmt.Sprint(location.Slot))
	h.Await(fmt.Sprintf("Slot %d was on n1", location.Slot))
	h.picture("ring-past")
	h.fitsPhone()
	h.Type("Where was the key", key)
	h.Await(key+" was on n1 at version", "This is the past.", ": drain n1, by <b>ann</b>")
	h.picture("key-past")
	h.Type("Earlier, at", "0s")
	h.Await("it has not moved since")

	for point, text := range map[string]string{"2020-01-01": "is before the history", "2999-01-01": "is in the future", "c99999": "99999", "x": "is not a version"} {
		h.Click("Ring")
		h.Await("settled")
		h.Type("The ring at", point)
		h.Await(text, "Show the present")
		h.lacks("were served", "settled")
	}
}

func (h *historyConsole) blame(key string) {
	h.Type("Where is a key?", key)
	h.Await(key+" is on ", "drain n1", "<b>ann</b>", "The key has no other moves since")
	h.picture("key-moves")
	h.fitsPhone()
	h.Click("Its size, traffic and limits")
	h.Await("Replicas", "drain n1", "The key has no other moves since")
	h.Click("drain n1")
	h.Await("What differs")
}

// awaitOnly waits until the page shows one text, and not another.
func (h *historyConsole) awaitOnly(shown, gone string) {
	h.t.Helper()
	h.c.Await(fmt.Sprintf("the page to show %q without %q", shown, gone), func(context.Context) bool {
		text := h.Text()
		return strings.Contains(text, shown) && !strings.Contains(text, gone)
	})
}

// awaitLabel returns the first label for screen readers that has a text.
func (h *historyConsole) awaitLabel(text string) (label string) {
	h.t.Helper()
	h.c.Await("a label with "+text, func(context.Context) bool {
		labels := h.Labels()
		i := slices.IndexFunc(labels, func(one string) bool { return strings.Contains(one, text) })
		if i >= 0 {
			label = labels[i]
		}
		return i >= 0
	})
	return label
}

func (h *historyConsole) lacks(texts ...string) {
	h.t.Helper()
	shown := h.Text()
	for _, text := range append(texts, "undefined", "NaN", "Invalid Date") {
		if strings.Contains(shown, text) {
			h.t.Errorf("the page shows %q:\n%s", text, shown)
		}
	}
}

func (h *historyConsole) fitsPhone() {
	h.t.Helper()
	h.Size(390, 844)
	if h.IsTooWide() {
		h.t.Errorf("the page is wider than a phone:\n%s", h.Text())
	}
	h.Size(1280, 900)
}

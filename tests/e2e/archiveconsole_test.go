//go:build e2e && linux

package e2e

import (
	"testing"

	"github.com/stead-io/stead/tests/internal/browser"
	"github.com/stead-io/stead/tests/tier"
)

// TestArchiveInConsole looks at the archive's panel, and restores a key from its page.
func TestArchiveInConsole(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a := newTestArchive(t)
	c := restoringCluster{startArchiveCluster(t, a, 1), t}
	a.enable(t, c.Cluster)
	page := browser.Open(t, "http://"+c.APIs[0]+"/ui/")
	page.Await("Archive", "every key, since", "Lag", "Last drill", "object", "Requests per month", "Gaps")
	pictures(t, page)("archive")

	c.write(markupKey, "one")
	moment := restoreMomentNow()
	mistake := c.write(markupKey, "a mistake")
	stead(t, c.Cluster, "keys", "delete", markupKey, "--yes")
	page.Type("Where is a key?", markupKey)
	page.Click("Its size, traffic and limits")
	page.Await("The key has no state and no alarms.", "deletion", mistake)
	confirm := func(value string) {
		t.Helper()
		page.Click("Restore the key")
		page.Await("The key is restored")
		page.Click("Close")
		c.want(markupKey, value)
	}

	page.Click("Before request " + mistake)
	page.Await("Restore "+markupKey+"?", "2 changes, by "+mistake, "This restore can be undone.")
	pictures(t, page)("key-restore")
	page.Click("Change nothing")
	c.want(markupKey, "")
	page.Click("After change " + c.changes(markupKey)[1].ID)
	confirm("a mistake")
	page.Click("Undo the last restore …")
	page.Await("This deletes the key's state")
	confirm("")

	page.Type("Time or request id", "2026-02-30 10:00")
	page.Await("There is no such time.")
	page.Click("Change nothing")
	page.Type("Time or request id", "mistyped")
	page.Await("no change of the key by request")
	page.Click("Change nothing")
	page.Type("Time or request id", moment)
	confirm("one")
	page.Await(c.changes(markupKey)[0].Requests[0])
	pictures(t, page)("key-history")

	page.Await("Copy …")
	page.Click("Time or request id") // which keeps the focus when sections above it disappear
	stead(t, c.Cluster, "keys", "delete", markupKey, "--yes")
	page.Await("The key has no state and no alarms.")
	page.Press("Enter", "\r")
	confirm("one")
	if page.Size(390, 844); page.IsTooWide() {
		t.Errorf("the page is wider than a phone:\n%s", page.Text())
	}
	checkFaults(t, page)
}

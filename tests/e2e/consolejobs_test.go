//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/browser"
	"github.com/stead-io/stead/tests/tier"
)

// TestConsoleOfJobs follows jobs and an erasure through `stead console`, as an operator and then as a reader.
func TestConsoleOfJobs(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Nodes: 2, State: api.StateManaged, Replicas: 2, TLS: true})
	address := func(role transport.Role) string {
		files := c.Files(role, "bob")
		return consoleOf(t, c, "--tls-cert", files.Cert, "--tls-key", files.Key, "--tls-ca", files.CA)
	}
	for _, key := range []string{markupKey, "acme", "globex"} {
		putKey(t, c, key, 10)
	}
	page := browser.Open(t, address(transport.RoleOperator))
	page.Click("Jobs")
	page.Await("There is no job.")
	followJobsInConsole(t, c, page)
	eraseInConsole(t, c, page)

	reader := address(transport.RoleReader)
	page.Go(reader)
	page.Await("bob (reader)", " warning") // until then, the doctor's line ends with … as buttons do
	without := func(texts ...string) {
		t.Helper()
		page.Await(texts...)
		if text := page.Text(); strings.Contains(text, "…") || strings.Contains(text, "acme") || strings.Contains(text, "globex") || strings.Contains(text, "/kv/") {
			t.Errorf("a reader sees keys or buttons:\n%s", text)
		}
	}
	page.Click("Keys")
	without("Only operators see keys", "Your role is reader.", "Pending erasures", "n2 (down")
	page.Go(reader + "#/keys/show?key=initech")
	without("Only operators see keys, their usage and their logs")
	page.Click("Jobs")
	page.Click("Job 1")
	without("3 of 3 keys", "Only operators see keys and responses")
	checkFaults(t, page)
}

func followJobsInConsole(t *testing.T, c *cluster.Cluster, page *browser.Page) {
	start := func(job api.NewJob) {
		t.Helper()
		if _, err := c.Client.CreateJob(t.Context(), job); err != nil {
			t.Fatal(err)
		}
	}
	act := func(verb, status string) {
		t.Helper()
		page.Click(verb + " …")
		page.Click(verb + " the job")
		page.Await(" is now ", status+".")
		page.Click("Close")
	}
	start(api.NewJob{Request: api.JobRequest{Method: "PUT", Path: "/kv/{key}", Headers: map[string]string{"If-None-Match": "*"}}})
	start(api.NewJob{Request: api.JobRequest{Method: "GET", Path: "/kv/{key}"}, Rate: new(api.JobRateMin)})
	page.Await("PUT /kv/{key}", "failed", "3 of 3 keys", "running")
	pictures(t, page)("jobs")
	page.Click("Job 2")
	act("Pause", "paused")
	page.Await("paused by an operator")
	act("Resume", "running")
	act("Cancel", "cancelled")
	page.Click("Jobs")
	page.Click("Job 1")
	page.Await("Failed keys", markupKey, "412", "precondition_failed", "Retry …")
	pictures(t, page)("job")
}

func eraseInConsole(t *testing.T, c *cluster.Cluster, page *browser.Page) {
	page.Click("acme")
	page.Click("Erase …")
	page.Await("The key acme loses", "Earlier backups keep the data.")
	page.Click("Erase the key")
	page.Await("Erased.", "Earlier backups and exports keep the data")
	page.Click("Close")

	c.Nodes[1].Kill()
	page.Type("Where is a key?", "globex")
	page.Await("globex is on n1")
	page.Click("Its size, traffic and limits")
	page.Click("Erase …")
	page.Click("Erase the key")
	page.Await("Not erased yet.", "n2 (down; it erases when it returns)", "This is change")
	page.Click("Close")
	page.Await("Pending erasures")
	pictures(t, page)("key-erasure")
}

//go:build e2e && linux

package e2e

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

var restoreTenants = flag.Int("restore-tenants", 300, "number of tenants that TestRestoreAllUnderFaults damages")

// TestRestoreAll restores the keys with a prefix to a time, and undoes that.
func TestRestoreAll(t *testing.T) {
	t.Parallel()
	a := newTestArchive(t)
	c := restoringCluster{startArchiveCluster(t, a, 2), t}
	c.refuses("the cluster has no archive", "--all", "--at", "now")
	a.enable(t, c.Cluster)
	for _, key := range []string{"eu-changed", "eu-deleted", "eu-quiet", "eu-erased", "us-changed"} {
		c.write(key, "good")
	}
	schedule(t, c.Cluster, "eu-changed", "old", `{"path": "/kv/eu-changed", "in": 3600}`)
	schedule(t, c.Cluster, "uk-alarm", "only", `{"path": "/kv/uk-alarm", "in": 3600}`)
	moment := restoreMomentNow()
	for _, key := range []string{"eu-changed", "eu-erased", "eu-later", "us-changed", "uk-alarm"} {
		c.write(key, "bad")
	}
	c.keys("delete", "eu-deleted", "--yes")
	c.keys("delete", "eu-erased", "--erase", "--yes")
	c.write("eu-erased", "again")
	wantAll := func(changed, deleted string) {
		t.Helper()
		want := map[string]string{"eu-changed": changed, "eu-deleted": deleted, "eu-quiet": "good", "eu-erased": "again", "eu-later": "bad", "us-changed": "bad"}
		for key, value := range want {
			c.want(key, value)
		}
	}

	plan := steadCode[api.JobPlan](t, c.Cluster, 0, "archive", "restore", "--all", "--prefix", "eu-", "--at", moment, "--dry-run")
	if want := (api.RestoreCounts{Changed: 2, Deleted: 1, Unchanged: 1, Later: 1, Erased: 1}); plan.RestoreCounts != want {
		t.Errorf("the plan: %+v", plan)
	}
	steadRefuses(t, c.Cluster, "--yes", "archive", "restore", "--all", "--at", moment)
	c.refuses("none with this prefix", "--all", "--prefix", "typo-", "--at", moment)
	c.refuses("no change by this request", "--all", "--before", "job:99")
	c.refuses("cannot be restored", "--all", "--at", "2 days ago")
	c.refuses("future", "--all", "--at", "2999-01-01T00:00:00Z")
	c.refuses("has restored keys", "--all", "--undo")
	wantAll("bad", "")
	exits(t, c.Cluster, 0, "archive restore --all --prefix uk- --yes --at "+moment, "DELETES")
	c.want("uk-alarm", "")
	c.keys("delete", "uk-alarm", "--yes")

	c.restore("--all", "--prefix", "eu-", "--at", moment)
	wantAll("good", "good")
	c.checkRestoredAlarms("eu-changed")
	c.restore("--all", "--undo")
	wantAll("bad", "")
	c.restore("eu-deleted", "--undo")
	wantAll("bad", "good")
}

func (c restoringCluster) keys(args ...string) {
	c.t.Helper()
	stead(c.t, c.Cluster, append([]string{"keys"}, args...)...)
}

// checkRestoredAlarms: a key's restored alarm is paused until --all resumes it, and a later one is sent at once.
func (c restoringCluster) checkRestoredAlarms(key string) {
	schedule(c.t, c.Cluster, key, "later", `{"method": "GET", "path": "/kv/`+key+`", "in": 0}`)
	wait.For(c.t, "the later alarm to be sent", func() bool { return listAlarms(c.t, c.Cluster).Counts == api.AlarmCounts{Waiting: 1, Paused: 1} })
	if paused := stead(c.t, c.Cluster, "alarms", "--status", "paused", "-o", "keys"); paused != key+"\n" {
		c.t.Errorf("paused: %q", paused)
	}
	stead(c.t, c.Cluster, "alarms", "pause", "--all")
	stead(c.t, c.Cluster, "alarms", "resume", "--all")
	if counts := listAlarms(c.t, c.Cluster).Counts; counts != (api.AlarmCounts{Waiting: 1}) {
		c.t.Errorf("after resume --all: %+v", counts)
	}
	stead(c.t, c.Cluster, "alarms", "pause", "--all")
	steadRefuses(c.t, c.Cluster, "stay paused with their slot", "alarms", "resume", key)
	stead(c.t, c.Cluster, "alarms", "resume", "--all")
}

// TestRestoreAllUnderFaults: a job damages SQLite tenants, and one command restores them while a node and the leader are killed. The
// command is killed too. The other tenants are served meanwhile, and keep what they get.
func TestRestoreAllUnderFaults(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	total, a := *restoreTenants, newTestArchive(t)
	c := startTenants(t, cluster.Options{RealTimers: true, Members: 3, NodeArgs: a.nodeArgs()}, 3)
	c.fill(total)
	stead(t, c.Cluster, "archive", "enable", a.url, "--every", fmt.Sprint(min(time.Second, time.Duration(total)*time.Second/3000)))
	bystanders := make([]string, 30)
	for i := range bystanders {
		bystanders[i] = fmt.Sprint("other", i)
		c.signUp(bystanders[i])
	}
	must(t, http.MethodPost, "http://"+c.ProxyAddrs[0]+"/t/other0/migrate", nil, "X-Request-Id", "job:1") // a client is not that job
	want := c.schemas()
	stead(t, c.Cluster, append(migrateEach, "--prefix", "t", "--max-failures", "31")...)
	if missed := c.unmigrated([]string{tenantName(0), tenantName(total - 1)}); len(missed) > 0 {
		t.Fatalf("not damaged: %v", missed)
	}

	stopVisits, began := c.visitConstantly(bystanders), time.Now()
	restore := c.command("archive", "restore", "--all", "--before", "job:1", "--yes")
	if err := restore.Start(); err != nil {
		t.Fatal(err)
	}
	for i, fault := range []func(){c.nodes[0].Kill, func() { _ = restore.Process.Kill(); c.Members[c.Leader()].Kill() }} {
		var job api.Job
		awaitRecovery(t, "the restore to advance", func(ctx context.Context) bool {
			job, _ = c.Client.Job(ctx, 2)
			return job.Succeeded > int64(total*i/5)
		})
		t.Logf("%v, %d restored: fault %d", time.Since(began).Round(time.Millisecond), job.Succeeded, i+1)
		fault()
	}
	_ = restore.Wait() // it was killed
	job := steadCode[api.Job](t, c.Cluster, 0, "jobs", "wait", "2")
	t.Logf("%d tenants restored in %v; other tenants: %s", job.Succeeded, time.Since(began).Round(time.Millisecond), stopVisits())
	if got := c.schemas(); job.Succeeded != int64(total) || !maps.Equal(got, want) {
		t.Errorf("%+v; of %d tenants, some are not as before", job, len(got))
	}
}

// schemas returns the schema and the rows of each tenant.
func (c *tenantCluster) schemas() map[string]string {
	var rows string
	wait.NoError(c.t, func() (err error) {
		const query = "SELECT hex((SELECT group_concat(sql) FROM sqlite_schema) || (SELECT group_concat(text) FROM note)) AS state"
		rows, err = steadTry(c.t, c.Cluster, "keys", "sql", "--all", query, "-o", "csv")
		return err
	})
	schemas := make(map[string]string)
	for row := range strings.FieldsSeq(rows) {
		key, schema, _ := strings.Cut(row, ",")
		schemas[key] = schema
	}
	return schemas
}

// visitConstantly sends requests for some keys. stop fails the test if one has failed whose key was not on n1, and describes the rest.
func (c *tenantCluster) visitConstantly(keys []string) (stop func() string) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var (
		clients        sync.WaitGroup
		mu             sync.Mutex
		served, failed int
	)
	for _, key := range keys {
		location, err := c.Client.Locate(ctx, []byte(key))
		if err != nil {
			c.t.Fatal(err)
		}
		clients.Go(func() {
			for tick := time.Tick(250 * time.Millisecond); ctx.Err() == nil; <-tick {
				got, err := try(context.Background(), http.MethodPut, "http://"+c.ProxyAddrs[0]+"/t/"+key, nil)
				mu.Lock()
				if got.status == http.StatusOK {
					served++
				} else if failed++; !slices.ContainsFunc(location.Replicas, func(r api.LocationNode) bool { return r.ID == "n1" }) {
					c.t.Errorf("%s is not on the node that was killed: %d %s, %v", key, got.status, got.body, err)
				}
				mu.Unlock()
			}
		})
	}
	c.t.Cleanup(func() { cancel(); clients.Wait() })
	return func() string {
		cancel()
		clients.Wait()
		return fmt.Sprintf("%d requests served, %d failed during their node's failover", served, failed)
	}
}

//go:build e2e && linux

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// restoringCluster has an archive of the key-value store.
type restoringCluster struct {
	*cluster.Cluster
	t *testing.T
}

// write puts a value, or deletes the entry if value is empty. It returns the id of the request.
func (c restoringCluster) write(key, value string) string {
	c.t.Helper()
	method := http.MethodPut
	if value == "" {
		method = http.MethodDelete
	}
	got := must(c.t, method, kvURL(c.ProxyAddrs[0], []byte(key)), []byte(value))
	if got.status >= 300 {
		c.t.Fatalf("%s %q: %d %s", method, key, got.status, got.body)
	}
	return got.header.Get("X-Request-Id")
}

// want requires a value, or that there is none.
func (c restoringCluster) want(key, value string) {
	c.t.Helper()
	got := must(c.t, http.MethodGet, kvURL(c.ProxyAddrs[0], []byte(key)), nil)
	if value == "" && got.status != http.StatusNotFound || value != "" && string(got.body) != value {
		c.t.Fatalf("%q has %d %s, want %q", key, got.status, got.body, value)
	}
}

func (c restoringCluster) restore(args ...string) string {
	c.t.Helper()
	return stead(c.t, c.Cluster, append([]string{"archive", "restore", "--yes"}, args...)...)
}

func (c restoringCluster) refuses(text string, args ...string) string {
	c.t.Helper()
	return steadRefuses(c.t, c.Cluster, text, append([]string{"archive", "restore", "--yes"}, args...)...)
}

func (c restoringCluster) changes(key string) []api.ArchivedChange {
	c.t.Helper()
	history, err := c.Client.ArchiveHistory(c.t.Context(), []byte(key), api.ArchiveHistoryQuery{})
	if err != nil || history.Behind != "" {
		c.t.Fatalf("the history of %q: %+v, %v", key, history, err)
	}
	return history.Changes
}

func (c restoringCluster) plan(key string, moment api.RestoreMoment) api.Restore {
	c.t.Helper()
	plans, err := c.Client.PlanRestore(c.t.Context(), api.RestoreRequest{RestoreMoment: moment, Keys: []string{key}}, nil)
	if err != nil || plans[0].Problem != nil {
		c.t.Fatalf("the plan for %q: %+v, %v", key, plans, err)
	}
	return *plans[0].Restore
}

func restoreMomentNow() string { return time.Now().Format(time.RFC3339Nano) }

// TestArchiveRestoresKeys uses history and restore on the key-value store.
func TestArchiveRestoresKeys(t *testing.T) {
	t.Parallel()
	a := newTestArchive(t)
	c := restoringCluster{startArchiveCluster(t, a, 2), t}
	c.refuses("the cluster has no archive", "acme", "--undo")
	c.write("older", "from before the archive")
	a.enable(t, c.Cluster)
	c.restore("older", "--before", c.write("older", ""))
	c.want("older", "from before the archive")

	c.checkMoments()
	c.checkRefusals()
	c.checkOtherKey()
	c.checkFile()
	c.checkDeletedKey()
	c.checkRepetition()
	c.checkErasure()
}

func (c restoringCluster) checkMoments() {
	first := c.write("acme", "one")
	c.write("acme", "two")
	moment := restoreMomentNow()
	mistake := c.write("acme", "")
	if listed := stead(c.t, c.Cluster, "archive", "history", "acme"); !strings.Contains(listed, mistake) || !strings.Contains(listed, first) {
		c.t.Errorf("the history:\n%s", listed)
	}
	if plan := c.restore("acme", "--before", mistake, "--dry-run"); !strings.Contains(plan, "undoes 1 change, by request "+mistake) {
		c.t.Errorf("the plan:\n%s", plan)
	}
	steadRefuses(c.t, c.Cluster, "--yes", "archive", "restore", "acme", "--before", mistake)
	c.want("acme", "")
	c.restore("acme", "--before", mistake)
	c.want("acme", "two")
	c.restore("acme", "--undo")
	c.want("acme", "")
	c.restore("acme", "--at", moment)
	c.want("acme", "two")
	c.restore("acme", "--before", first)
	c.want("acme", "")
	changes := c.changes("acme")
	c.restore("acme", "--change", changes[len(changes)-1].ID)
	c.want("acme", "one")

	var kinds []string
	for _, change := range slices.Backward(c.changes("acme")) {
		kinds = append(kinds, change.Kind)
	}
	if got := strings.Join(kinds, " "); got != "write write write"+strings.Repeat(" restore", 5) {
		c.t.Errorf("the kinds of the changes: %s", got)
	}
}

func (c restoringCluster) checkRefusals() {
	c.refuses("key_unknown", "acne", "--at", "now")
	steadRefuses(c.t, c.Cluster, "key_unknown", "archive", "history", "acne")
	c.refuses("no change of the key by request", "acme", "--before", "unknown")
	c.refuses("not_restorable", "acme", "--at", "2 days ago")
	c.refuses("future", "acme", "--at", "2999-01-01T00:00:00Z")
	c.refuses("exactly one", "acme")
	c.write("never restored", "one")
	c.refuses("no restore of the key", "never restored", "--undo")
	c.want("acme", "one")
}

func (c restoringCluster) checkOtherKey() {
	c.write("source", "one")
	second, third := c.write("source", "two"), c.write("source", "three")
	c.restore("source", "--before", second, "--as", "a copy")
	c.want("a copy", "one")
	c.refuses("--replace", "source", "--before", third, "--as", "a copy")
	c.restore("source", "--before", third, "--as", "a copy", "--replace")
	c.want("a copy", "two")
	c.restore("a copy", "--undo")
	c.want("a copy", "one")
	c.want("source", "three")
}

// checkFile restores the keys of a file, one of which is mistyped.
func (c restoringCluster) checkFile() {
	var keys []string
	for i := range 12 {
		keys = append(keys, fmt.Sprint("listed-", i))
		c.write(keys[i], "good "+keys[i])
	}
	moment, file := restoreMomentNow(), filepath.Join(c.t.TempDir(), "keys.txt")
	for _, key := range keys {
		c.write(key, "bad")
	}
	if err := os.WriteFile(file, []byte(strings.Join(keys, "\n")+"\nmistyped\n"), 0o600); err != nil {
		c.t.Fatal(err)
	}
	c.refuses("1 of 13 keys failed", "--file", file, "--at", moment)
	for _, key := range keys {
		c.want(key, "good "+key)
	}
}

func (c restoringCluster) checkDeletedKey() {
	c.write("leaving", "one")
	schedule(c.t, c.Cluster, "leaving", "later", `{"path": "/kv/leaving", "in": 3600}`)
	moment := restoreMomentNow()
	stead(c.t, c.Cluster, "keys", "delete", "leaving", "--yes")
	if last := c.changes("leaving")[0]; last.Kind != api.ArchivedDeletion {
		c.t.Errorf("the last change: %+v", last)
	}
	c.restore("leaving", "--at", moment)
	c.want("leaving", "one")
	if counts := listAlarms(c.t, c.Cluster).Counts; counts != (api.AlarmCounts{Waiting: 1, Paused: 1}) {
		c.t.Errorf("the alarms: %+v", counts)
	}
	c.restore("leaving", "--undo")
	c.want("leaving", "")
	if counts := listAlarms(c.t, c.Cluster).Counts; counts != (api.AlarmCounts{}) {
		c.t.Errorf("the alarms after the undo: %+v", counts)
	}
}

// checkRepetition writes between a plan and its restore, and between that restore and its repetition.
func (c restoringCluster) checkRepetition() {
	c.write("busy", "one")
	planned := c.plan("busy", api.RestoreMoment{Before: c.write("busy", "two")})
	late := c.write("busy", "three")
	restored, err := c.Client.RestoreKey(c.t.Context(), planned, nil)
	if err != nil || restored.Late == nil || !slices.Equal(restored.Late.Requests, []string{late}) {
		c.t.Fatalf("%+v, %v", restored, err)
	}
	c.want("busy", "one")
	c.write("busy", "four")
	if _, err := c.Client.RestoreKey(c.t.Context(), planned, nil); err != nil {
		c.t.Error(err)
	}
	c.want("busy", "four")
}

// checkErasure tries to bring a key back while its erasure waits for a node, and afterwards.
func (c restoringCluster) checkErasure() {
	c.write("erased", "secret")
	mistake := c.write("erased", "another secret")
	planned := c.plan("erased", api.RestoreMoment{Before: mistake})
	location, err := c.Client.Locate(c.t.Context(), []byte("erased"))
	if err != nil {
		c.t.Fatal(err)
	}
	follower := c.Nodes[0]
	if location.Replicas[0].ID == "n1" {
		follower = c.Nodes[1]
	}
	follower.Kill()
	wait.NoError(c.t, func() error {
		_, err := c.Client.EraseKey(c.t.Context(), api.KeyDelete{Key: "erased"}, nil)
		return err
	})
	f := func(text string) {
		c.t.Helper()
		c.refuses(text, "erased", "--before", mistake)
		c.refuses(text, "erased", "--before", mistake, "--as", "smuggled")
		if _, err := c.Client.RestoreKey(c.t.Context(), planned, nil); api.CodeOf(err) != api.CodeNotRestorable {
			c.t.Errorf("a plan from before the erasure: %v", err)
		}
		c.want("erased", "")
	}
	f("is being erased")
	follower.Start()
	c.Await("the erasure to end", func(ctx context.Context) bool {
		list, err := c.Client.Erasures(ctx)
		return err == nil && len(list.Erasures) == 0
	})
	f("was erased")
}

// TestArchiveRestoresBehindSidecars: for each kind of state, a service that keeps its databases open finds the restored rows.
func TestArchiveRestoresBehindSidecars(t *testing.T) {
	t.Parallel()
	for parts, flags := range map[string]string{
		"db cache":         "--sqlite DIR/{key}.db --caches",
		"dbs files memory": "--sqlite DIR/{key}/*.db --files DIR/{key}/files/ --memory-state",
		"dbs files":        "--per-key --create-on-request",
	} {
		t.Run(parts, func(t *testing.T) {
			t.Parallel()
			a := newTestArchive(t)
			c := startParts(t, parts, flags+" "+strings.Join(a.nodeArgs(), " "))
			r, key, journal := restoringCluster{c.Cluster, t}, c.key("acme", "n1"), c.key("journal", "n2")
			c.want(key, "one", "one")
			a.enable(t, c.Cluster)
			c.want(key, "two", "one two")
			c.want(journal, "j", "j")
			moment := restoreMomentNow()
			mistake := must(t, http.MethodPost, "http://"+c.ProxyAddrs[0]+"/", []byte("oops"), "X-Shard-Key", key).header.Get("X-Request-Id")
			c.want(key, "three", "one two oops three")

			r.restore(key, "--before", mistake)
			if last := r.changes(key)[0]; last.Kind != api.ArchivedRestore || len(last.Requests) != 1 {
				t.Errorf("the last change: %+v", last)
			}
			c.want(key, "four", "one two four")
			r.restore(key, "--undo")
			c.want(key, "", "one two oops three")
			c.keys("delete", key, "--yes")
			r.restore(key, "--at", moment)
			c.want(key, "five", "one two five")
			r.restore(journal, "--at", moment, "--as", key, "--replace") // another journal mode and page size
			c.want(key, "six", "j six")
			r.restore(key, "--undo")

			c.keys("delete", journal, "--erase", "--yes")
			steadRefuses(t, c.Cluster, "was erased", "archive", "history", journal)
			c.want(journal, "", "") // this restarts a service that has the deleted database open
			c.want(journal, "anew", "anew")
			moment = restoreMomentNow()
			c.want(journal, "oops", "anew oops")
			r.restore(journal, "--at", moment)
			c.want(journal, "", "anew")

			c.nodes[0].sidecar.Kill()
			awaitRecovery(t, "the fail-over", func(context.Context) bool { _, err := c.post(key, "/", ""); return err == nil })
			c.want(key, "last", "one two five last")
		})
	}
}

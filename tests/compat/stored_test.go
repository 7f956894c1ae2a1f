package compat

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

func TestMain(m *testing.M) {
	code := m.Run()
	cluster.RemoveBinary()
	os.Exit(code)
}

// object is a JSON object. Go types would hide what is missing.
type object = map[string]any

// expected is what clients saw of a released version before it stopped.
type expected struct {
	Cluster  object
	Nodes    []object
	Slots    []any
	Changes  []object // newest first
	Versions []any
	Moves    map[string][]any // by key; nil below level 16
	Webhook  struct{ URL, Last string }
	Snapshot object
	Entries  []entry
	Keyed    []keyedWrite

	release  string
	goesBack bool // the release takes over again, which needs its binary
}

// entry is what the key-value store has at a path.
type entry struct {
	Path    string
	Status  int
	Type    string
	ETag    string
	Value   []byte
	Repeats int // if not 0, the recorded Value stands for so many copies of itself
	Route   struct {
		KeyHex   string `json:"key_hex"`
		Slot     int
		Epoch    int
		Replicas []struct{ ID, Address string }
	}
}

// keyedWrite is a write with an idempotency key, and the response that it got.
type keyedWrite struct {
	Method, Path   string
	IdempotencyKey string `json:"idempotency_key"`
	Body           []byte
	Status         int
	ETag           string
}

// TestStoredFiles has members, nodes, a proxy and commands open what each release has stored.
func TestStoredFiles(t *testing.T) {
	releases, err := filepath.Glob("testdata/*/expected.json")
	if err != nil || len(releases) == 0 {
		t.Fatalf("no release has stored anything: %v", err)
	}
	for _, file := range releases {
		release := filepath.Dir(file)
		want := expected{release: filepath.Base(release)}
		want.goesBack = want.release == lastRelease && !testing.Short()
		readJSON(t, file, &want)
		for i, e := range want.Entries {
			want.Entries[i].Value = bytes.Repeat(e.Value, max(1, e.Repeats))
		}
		t.Run(want.release, func(t *testing.T) { // one at a time: all releases have recorded the same addresses
			f := func(what string, test func(t *testing.T, dir string, want expected)) {
				t.Run(what, func(t *testing.T) {
					t.Parallel()
					test(t, unpack(t, filepath.Join(release, "data.tar.gz")), want)
				})
			}
			f("cluster", testCluster)
			f("proxy alone", testProxyAlone)
			f("snapshot", testSnapshot)
		})
	}
}

// testCluster starts a whole cluster, at other addresses than before.
func testCluster(t *testing.T, dir string, want expected) {
	if want.hasBlobs() {
		checkRecordedBlobs(t, dir, "n1/kv", "n1/log/log", "n2/kv", "n2/log/log")
	}
	events := receiveEvents(t, want.Webhook.URL)
	archive := archiveFlags(t, dir)
	webhook := []string{"--webhook", want.Webhook.URL, "--webhook-key-file", filepath.Join(dir, "webhook.key")}
	member := startControl(t, filepath.Join(dir, "c1"), append(webhook, frequentSnapshots...)...)
	control := member.address
	now := get(t, control, "/v1/cluster")
	same(t, "cluster", want.Cluster, now, "level", "members", "nodes", "term", "time")
	same(t, "member", want.Cluster["members"].([]any)[0], now["members"].([]any)[0], "api", "raft", "applied", "level")
	same(t, "nodes", want.Nodes, get(t, control, "/v1/nodes")["nodes"], "clock_ahead", "last_beat", "load", "moves", "status", "store")
	same(t, "slots", want.Slots, get(t, control, "/v1/slots")["slots"])
	same(t, "changes", want.Changes, get(t, control, "/v1/ring/changes?limit=1000")["changes"])
	same(t, "versions", want.Versions, get(t, control, "/v1/ring/versions?limit=1000")["versions"])
	sameMoves(t, "after the start", control, want.Moves)
	for _, missed := range want.missedEvents() {
		select {
		case got := <-events:
			same(t, "event", missed, got)
		case <-time.After(cluster.Timeout):
			t.Fatalf("the webhook does not get event %s", missed)
		}
	}

	var nodes []*cluster.Process
	for _, node := range want.Nodes {
		id := node["id"].(string)
		flags := []string{"node", "--id", id, "--data-dir", id, "--listen", cluster.FreeAddress(t), "--control", control, "--stop-timeout", "2s"}
		nodes = append(nodes, cluster.RunIn(t, dir, id, cluster.Binary(t), append(flags, archive...)...))
		wait.For(t, id+" to register", func() bool { return get(t, control, "/v1/nodes/"+id)["boot"] != node["boot"] })
		now := get(t, control, "/v1/nodes/"+id)
		same(t, id, node, now, "address", "boot", "clock_ahead", "last_beat", "load", "moves", "nonce", "since", "slots", "status", "store", "ttl")
		same(t, id+"'s boots", node["boot"].(float64)+1, now["boot"])
	}
	proxy := startProxy(t, t.TempDir(), control)
	sameEntries(t, proxy.address, want)
	if archive != nil {
		awaitReplicas(t, control) // a drill leaves out slots that move
		stead(t, "archive", "drill", "--all", "--control", control)
	}
	if want.hasBlobs() {
		stead(t, "slots", "check", "--control", control) // it reads the blobs of logs and followers, too
	}

	overwrite(t, proxy.address, want.Entries[:10])
	stead(t, "restore", filepath.Join(dir, "backup"), "--replace", "--yes", "--control", control)
	sameEntries(t, proxy.address, want)
	restoreIntoNewCluster(t, dir, want)

	want.Entries = append(want.Entries, putLarge(t, proxy.address, "/kv/large"))
	if !want.hasBlobs() {
		awaitBlobs(t, control, dir, nodes, func() { want.Entries[len(want.Entries)-1] = putLarge(t, proxy.address, "/kv/large") })
	}
	sameEntries(t, proxy.address, want)
	want.Entries = append(overwrite(t, proxy.address, want.Entries[:10]), want.Entries[10:]...)
	want.Keyed = writeAfresh(t, proxy.address, want.Keyed, want.Entries[:10])
	if want.goesBack {
		goBack(t, (*cluster.Process).Stop, member, proxy, nodes)
		sameEntries(t, proxy.address, want)
		switchTo(t, cluster.Binary(t), (*cluster.Process).Stop, member, proxy, nodes)
	}
	raiseLevel(t, control)
	want.Entries[len(want.Entries)-1] = putLarge(t, proxy.address, "/kv/large") // a write in another slot could end recorded results
	sameEntries(t, proxy.address, want)
}

// overwrite gives entries another value, and returns them as they are then.
func overwrite(t *testing.T, proxy string, entries []entry) (now []entry) {
	t.Helper()
	for _, e := range entries {
		e.Type, e.Value = "text/plain", []byte("overwritten")
		now = append(now, put(t, proxy, e))
	}
	return now
}

// writeAfresh makes keyed writes again, at other paths. It returns them, and the recorded ones whose results are left: these are older than
// a day, so those of overwritten entries have ended.
func writeAfresh(t *testing.T, proxy string, recorded []keyedWrite, overwritten []entry) (now []keyedWrite) {
	t.Helper()
	for _, w := range recorded {
		if !slices.ContainsFunc(overwritten, func(e entry) bool { return e.Path == w.Path }) {
			now = append(now, w)
		}
		w.Path, w.IdempotencyKey = w.Path+"-today", w.IdempotencyKey+"-today"
		got := send(t, w.Method, "http://"+proxy+w.Path, w.Body, "Idempotency-Key", w.IdempotencyKey)
		w.Status, w.ETag = got.status, got.header.Get("ETag")
		now = append(now, w)
	}
	return now
}

// restoreIntoNewCluster restores the backup and the snapshot of a release into a new cluster with one node.
func restoreIntoNewCluster(t *testing.T, dir string, want expected) {
	control := startControl(t, t.TempDir(), "--slots", "256", "--plan-delay", "100ms").address
	cluster.Run(t, "new", cluster.Binary(t), "node", "--id", "new", "--data-dir", t.TempDir(), "--control", control, "--listen", cluster.FreeAddress(t))
	stead(t, "restore", filepath.Join(dir, "backup"), "--new-cluster", "--snapshot", filepath.Join(dir, "snapshot"), "--yes", "--control", control)
	sameEntries(t, startProxy(t, t.TempDir(), control).address, want)
}

func (e expected) hasBlobs() bool {
	const blobsLevel = 13
	return e.Cluster["level"].(float64) >= blobsLevel
}

// missedEvents are the ids of the events that the webhook had not taken yet, oldest first.
func (e expected) missedEvents() (ids []string) {
	last := strings.Split(e.Webhook.Last, "-")
	taken, _ := strconv.ParseFloat(last[1], 64)
	for _, change := range slices.Backward(e.Changes) {
		if updated := change["updated"].(float64); updated > taken {
			ids = append(ids, fmt.Sprintf("%s-%v-%v", last[0], updated, change["id"]))
		}
	}
	return ids
}

// sameEntries compares the entries of the key-value store, and its responses to repeated writes.
func sameEntries(t *testing.T, proxy string, want expected) {
	t.Helper()
	for _, e := range want.Entries {
		got := send(t, "GET", "http://"+proxy+e.Path, nil)
		if got.status != e.Status || e.Status == http.StatusOK && (got.header.Get("Content-Type") != e.Type || got.header.Get("ETag") != e.ETag || !bytes.Equal(got.body, e.Value)) {
			t.Errorf("GET %s: %d %v %.100q, want %d %s %s %.100q", e.Path, got.status, got.header, got.body, e.Status, e.Type, e.ETag, e.Value)
		}
	}
	for _, w := range want.Keyed {
		got := send(t, w.Method, "http://"+proxy+w.Path, w.Body, "Idempotency-Key", w.IdempotencyKey)
		if got.status != w.Status || got.header.Get("ETag") != w.ETag || got.header.Get("Idempotency-Replayed") != "true" {
			t.Errorf("%s %s again: %d %v %s, want %d %s", w.Method, w.Path, got.status, got.header, got.body, w.Status, w.ETag)
		}
	}
}

// sameMoves compares the moves that the ledger has for some keys.
func sameMoves(t *testing.T, when, control string, recorded map[string][]any) {
	t.Helper()
	for key, moves := range recorded {
		same(t, when+", moves of "+key, moves, get(t, control, "/v1/ring/moves?key="+key)["moves"])
	}
}

// testProxyAlone starts a proxy without a control plane. Servers at the nodes' addresses report the requests they get.
func testProxyAlone(t *testing.T, dir string, want expected) {
	for _, node := range want.Nodes {
		serve(t, node["address"].(string), func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprintf(w, "%v slot %s epoch %s", node["id"], r.Header.Get("Stead-Slot"), r.Header.Get("Stead-Epoch"))
		})
	}
	proxy := startProxy(t, filepath.Join(dir, "p1"), cluster.FreeAddress(t)).address
	for _, e := range want.Entries {
		got := send(t, "GET", "http://"+proxy+e.Path, nil)
		if want := fmt.Sprintf("%s slot %d epoch %d", e.Route.Replicas[0].ID, e.Route.Slot, e.Route.Epoch); string(got.body) != want {
			t.Errorf("%s went to %d %s, want %s", e.Path, got.status, got.body, want)
		}
	}
}

// testSnapshot restores a snapshot into a new cluster.
func testSnapshot(t *testing.T, dir string, want expected) {
	file := filepath.Join(dir, "snapshot")
	var shown object
	if err := json.Unmarshal(stead(t, "snapshot", "inspect", file, "-o", "json"), &shown); err != nil {
		t.Fatal(err)
	}
	same(t, "snapshot", want.Snapshot, shown)

	control := startControl(t, t.TempDir(), "--slots", "256", "--service", "shop").address
	stead(t, "snapshot", "restore", file, "--force", "--yes", "--control", control)
	now := get(t, control, "/v1/cluster")
	same(t, "settings", want.Cluster["settings"], now["settings"])
	same(t, "cluster", want.Cluster["cluster"], now["cluster"])
	same(t, "nodes", want.Nodes, get(t, control, "/v1/nodes")["nodes"], "clock_ahead", "last_beat", "load", "moves", "slots", "status", "store")
	changes := get(t, control, "/v1/ring/changes?limit=1000")["changes"].([]any)
	same(t, "changes", want.Changes, changes[len(changes)-len(want.Changes):])
}

// same reports recorded fields that have changed. Objects may have more fields now. Fields in except are not compared.
func same(t *testing.T, what string, recorded, now any, except ...string) {
	t.Helper()
	a, b := reflect.ValueOf(recorded), reflect.ValueOf(now)
	switch {
	case a.Kind() == reflect.Map && b.Kind() == reflect.Map:
		for name, value := range recorded.(object) {
			if !slices.Contains(except, name) {
				same(t, what+"."+name, value, now.(object)[name], except...)
			}
		}
	case a.Kind() == reflect.Slice && b.Kind() == reflect.Slice && a.Len() == b.Len():
		for i := range a.Len() {
			same(t, fmt.Sprintf("%s[%d]", what, i), a.Index(i).Interface(), b.Index(i).Interface(), except...)
		}
	case !reflect.DeepEqual(recorded, now):
		t.Errorf("%s is %v, was %v", what, now, recorded)
	}
}

package compat

import (
	"fmt"
	"net/http"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stead-io/stead/tests/wait"
)

// staticSeen is what clients saw of a release's cluster of mode none, whose nodes are static.
type staticSeen struct {
	Cluster object
	Nodes   []object
	Ring    object
	Changes []any             // without changes of data, newest first
	Moves   map[string][]any  // by key, newest first
	Home    object            // the ring before a node went down that is still absent; nil if there is none
	Past    map[string]object // responses of the control API, by path
	Routes  map[string]struct {
		Status int
		Body   string // the id of the node, and the key that it has got
	} // by the target of a request to a proxy
}

// TestStaticNodes opens the member's directory and the snapshot of each release's clusters of mode none.
func TestStaticNodes(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/*/static*.json")
	if err != nil || len(files) == 0 {
		t.Fatalf("no release has stored anything: %v", err)
	}
	for _, file := range files {
		name := strings.TrimSuffix(file, ".json")
		f := func(what string, test func(*staticCluster)) { // one at a time: all use the recorded addresses
			t.Run(strings.TrimPrefix(name, "testdata/")+"/"+what, func(t *testing.T) {
				s := &staticCluster{t: t, dir: unpack(t, name+".tar.gz"), checks: make(map[string]*atomic.Int64)}
				readJSON(t, file, &s.want)
				s.serveNodes("up")
				test(s)
			})
		}
		f("member", (*staticCluster).testMember)
		f("snapshot", (*staticCluster).testSnapshot)
	}
}

// recordedProxy is the Host of the recorded requests, which is a part of the key with the rule url.
const recordedProxy = "127.83.0.2:8080"

// keepAbsent has a member plan soon, and wait for a node that has been down since the recording.
var keepAbsent = []string{"--plan-delay", "100ms", "--replace-after", "876000h"}

// staticCluster is a member on recorded files, with servers at the addresses of its nodes.
type staticCluster struct {
	t       *testing.T
	dir     string
	want    staticSeen
	control string
	checks  map[string]*atomic.Int64 // how often each node with an HTTP check was checked, by id
}

// testMember starts the recorded member, raises the level, and restarts the member. Nothing else may change.
func (s *staticCluster) testMember() {
	member := startControl(s.t, filepath.Join(s.dir, "c1"), append(keepAbsent, frequentSnapshots...)...)
	s.control = member.address
	same(s.t, "cluster", s.want.Cluster, get(s.t, s.control, "/v1/cluster"), "level", "members", "term", "time")
	s.compareAll("after the start")

	var renewed []string
	if recorded := s.want.Ring["settings"].(object); recorded["cache"] == true { // a new version of the ring has the caches' epochs
		renewed = []string{"version", "previous", "digest", "to"}
	}
	raiseLevel(s.t, s.control)
	s.compareAll("at today's level", renewed...)

	member.Stop()
	member.Start()
	awaitLeader(s.t, s.control)
	s.compareAll("after a restart", renewed...)

	if s.want.Home != nil {
		s.serveNodes("down")
		wait.For(s.t, "the lent slots to return", func() bool {
			return reflect.DeepEqual(primariesOf(s.want.Home), primariesOf(get(s.t, s.control, "/v1/ring")))
		})
	}
}

// testSnapshot restores the recorded snapshot into a new cluster, which has today's level. The restore adds to the history, and gives
// the slots new epochs.
func (s *staticCluster) testSnapshot() {
	const when = "after the restore"
	s.control = startControl(s.t, s.t.TempDir(), append(keepAbsent, "--slots", "256", "--state", "none")...).address
	stead(s.t, "snapshot", "restore", filepath.Join(s.dir, "snapshot"), "--force", "--yes", "--control", s.control)
	s.compareRouting(when)
	same(s.t, when+", primaries", primariesOf(s.want.Ring), primariesOf(get(s.t, s.control, "/v1/ring")))
	changes := s.changes()
	added := max(0, len(changes)-len(s.want.Changes))
	same(s.t, when+", changes", s.want.Changes, changes[added:])
}

// serveNodes starts a server for each node with a status. It responds with the node's id and the request's key.
func (s *staticCluster) serveNodes(status string) {
	for _, node := range s.want.Nodes {
		if node["status"] != status {
			continue
		}
		check, _ := node["check"].(object)
		checks := new(atomic.Int64)
		if check["http"] != nil {
			s.checks[node["id"].(string)] = checks
		}
		serve(s.t, node["address"].(string), func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == check["http"] {
				checks.Add(1)
			}
			fmt.Fprint(w, node["id"], " ", r.Header.Get("Stead-Key"))
		})
	}
}

// awaitChecks waits for two more checks of each node that has a check. The leader has then seen the result of the first.
func (s *staticCluster) awaitChecks() {
	s.t.Helper()
	wanted := make(map[string]int64)
	for id, checks := range s.checks {
		wanted[id] = checks.Load() + 2
	}
	for id, checks := range s.checks {
		wait.For(s.t, "checks of "+id, func() bool { return checks.Load() >= wanted[id] })
	}
}

// compareAll is compareRouting, and also checks the ring with its version and epochs, and the history.
func (s *staticCluster) compareAll(when string, except ...string) {
	s.t.Helper()
	s.compareRouting(when)
	same(s.t, when+", ring", s.want.Ring, get(s.t, s.control, "/v1/ring"), except...)
	same(s.t, when+", changes", s.want.Changes, s.changes())
	sameMoves(s.t, when, s.control, s.want.Moves)
	for path, shown := range s.want.Past {
		same(s.t, when+", "+path, shown, get(s.t, s.control, path), except...)
	}
}

// compareRouting checks the settings, the nodes, and where a new proxy sends requests.
func (s *staticCluster) compareRouting(when string) {
	s.t.Helper()
	s.awaitChecks()
	same(s.t, when+", settings", s.want.Cluster["settings"], get(s.t, s.control, "/v1/cluster")["settings"])
	same(s.t, when+", nodes", s.want.Nodes, get(s.t, s.control, "/v1/nodes")["nodes"], "failed_check", "last_beat")

	proxy := startProxy(s.t, s.t.TempDir(), s.control)
	defer proxy.Stop()
	for target, want := range s.want.Routes {
		got := send(s.t, "GET", "http://"+proxy.address+target, nil, "Host", recordedProxy)
		isMisrouted := got.status == http.StatusOK && string(got.body) != want.Body
		if got.status != want.Status || isMisrouted {
			s.t.Errorf("%s, GET %s: %d %s, want %d %s", when, target, got.status, got.body, want.Status, want.Body)
		}
	}
}

func (s *staticCluster) changes() []any {
	changes, _ := get(s.t, s.control, "/v1/ring/changes?no_data=true")["changes"].([]any)
	return changes
}

// primariesOf returns the index of each slot's node. A slot of a ring is a list of its epoch and that index.
func primariesOf(ring object) (indexes []any) {
	slots, _ := ring["slots"].([]any)
	for _, slot := range slots {
		indexes = append(indexes, slot.([]any)[1])
	}
	return indexes
}

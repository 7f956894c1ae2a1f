package doctor

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

// TestCheckFiles: findings name the node, the files and the remedy. Without the names, they say what they know.
func TestCheckFiles(t *testing.T) {
	f := func(files *api.FileReport, want string) {
		t.Helper()
		facts := healthy()
		if files != nil {
			facts.Nodes.Nodes[1].Files = &api.FileReport{Kinds: files.Kinds, Audit: files.Audit}
		}
		askFileNames(t.Context(), fakeAsker{fakeCluster: &fakeCluster{files: map[api.NodeID]*api.FileReport{"n2": files}}}, facts.Nodes)
		r := &report{check: "files"}
		if checkFiles(facts, r); describeLines(r.lines()) != want {
			t.Errorf("got  %v\nwant %s", r.lines(), want)
		}
	}
	f(nil, "[{ok files no node reports about files: only sidecars with --sqlite or --per-key do }]")
	f(&api.FileReport{}, "[{ok files no warnings about files on 1 node with --sqlite or --per-key }]")
	f(&api.FileReport{Audit: api.AuditReport{Waiting: 3, OldestSeconds: 61}},
		"[{ok files no warnings about files on 1 node with --sqlite or --per-key; audits are due for 3 files, the oldest write is 1m1s old }]")
	f(&api.FileReport{Audit: api.AuditReport{Waiting: 1, OldestSeconds: 3600}}, "[{warn files node n2 has writes to 1 file that no audit has covered, "+
		"the oldest for 1h0m0s stead slots check audits at once, and says what is in the way}]")
	f(&api.FileReport{Kinds: []api.FileCount{{Kind: api.FileSetAside, Count: 2}}},
		"[{warn files node n2 has 2 files set aside, with other content than the replicas have take what you need from them, then delete them}]")
	f(&api.FileReport{
		Kinds: []api.FileCount{{Kind: api.FileSetAside, Count: 1}, {Kind: api.FileUnmatched, Count: 1000, More: true}},
		Examples: []api.FileWarning{
			{Kind: api.FileUnmatched, Path: "/d/a\x1b.png", Remedy: "use --local"}, {Kind: api.FileUnmatched, Path: "/d/b.png", Remedy: "use --local"},
			{Kind: api.FileSetAside, Path: "/d/ann.db", KeptAt: "/aside/ann.db.1", Reason: "a job wrote it", Remedy: "import it"},
		},
	}, "[{warn files node n2 has 1 file set aside, with other content than the replicas have: "+
		"/aside/ann.db.1 (a copy of /d/ann.db: a job wrote it) import it} "+
		`{warn files node n2 has more than 1000 files that no pattern covers, and that no other node has: /d/a\x1b.png, /d/b.png, and others use --local}]`)
}

func TestNodeWithOldFiles(t *testing.T) {
	facts, r := healthy(), &report{check: "files"}
	facts.Nodes.Nodes[0].Unimported = true
	checkFiles(facts, r)
	if got := fmt.Sprint(r.lines()); !strings.Contains(got, "warn files node n1 has files from before Stead") || !strings.Contains(got, "stead import") {
		t.Error(got)
	}
}

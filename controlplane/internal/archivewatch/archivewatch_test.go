package archivewatch

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/archives"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
	"github.com/stead-io/stead/internal/control/planner"
)

const archiveID, keyID = "00000000000000a1", "0011223344556677"

// leader has a cluster of n1 and n2 with an archive.
type leader struct {
	t     *testing.T
	state *fsm.State
	watch Watch
	term  uint64
	now   time.Time
}

func newLeader(t *testing.T) *leader {
	l := &leader{t: t, state: fsm.New(), now: time.Unix(1_700_000_000, 0)}
	l.apply(fsm.Bootstrap{Cluster: api.ClusterID(strings.Repeat("c", 32)), Level: api.LevelSupported, Settings: api.Settings{
		Service: "kv", State: api.StateManaged, Keys: []string{"header:K"}, NoKey: api.NoKeyAny, SlotBits: api.SlotBitsMin, Replicas: 1,
		Hash: api.HashSipHash24, HashKey: strings.Repeat("0", 32),
	}})
	var joins []api.ChangeID
	for i := 1; i <= 2; i++ {
		joins = append(joins, l.apply(ringstate.Register{Registration: api.Registration{
			ID: api.NodeID(fmt.Sprint("n", i)), Address: fmt.Sprint("127.0.0.1:", i), State: api.StateManaged,
			StoreID: api.StoreID(fmt.Sprintf("%032x", i)), Meta: map[string]string{api.MetaKind: string(api.KindKV)},
		}.WithDefaults()}).Change)
	}
	want, _ := planner.Plan(l.state, joins)
	l.apply(ringstate.Want{PlanBase: l.state.Ring().PlanBase(), Want: wanttable.Pack(want), Changes: joins})
	l.apply(archives.EnableArchive{Settings: api.ArchiveSettings{
		ArchiveLocation: api.ArchiveLocation{URL: "s3://b/p"}, ID: archiveID, KeyID: keyID, Keep: api.Duration(time.Hour), Every: api.Duration(time.Second),
	}})
	return l
}

func (l *leader) apply(command fsm.Command) (result fsm.Result) {
	l.t.Helper()
	entry, err := fsm.Encode(fsm.At(l.now, fsm.By("test")), command)
	if err == nil {
		l.state, result, err = fsm.Apply(l.state, l.state.Index+1, entry)
	}
	if err != nil || result.Problem != nil {
		l.t.Fatalf("%T: %v, %v", command, err, result.Problem)
	}
	return result
}

func healthy() *api.ArchiveReport { return &api.ArchiveReport{KeyID: keyID, Archive: archiveID} }

// beat returns the archiver's order, or nil for another node.
func (l *leader) beat(id api.NodeID, report *api.ArchiveReport) *api.ArchiverOrder {
	l.now = l.now.Add(100 * time.Millisecond)
	return l.watch.Exchange(l.state, l.term, id, api.Beat{Archive: report}, l.now).Archiver
}

func (l *leader) status(seesKeys bool) api.ArchiveStatus {
	return l.watch.Status(l.state, View{Term: l.term, IsLeader: true, SeesKeys: seesKeys, Now: l.now})
}

func TestArchiverStaysUntilItCannotWork(t *testing.T) {
	l := newLeader(t)
	if l.beat("n1", nil) != nil || l.beat("n1", &api.ArchiveReport{KeyID: "other"}) != nil || l.beat("n2", healthy()) == nil || l.beat("n1", healthy()) != nil {
		t.Fatal("the archiver is not the first node with the key")
	}
	l.apply(archives.BeginArchiveTerm{Archive: archiveID, Node: "n2"})
	if l.term++; l.beat("n1", healthy()) != nil || l.beat("n2", healthy()) == nil {
		t.Fatal("a new leader has chosen another archiver")
	}
	failing, began := healthy(), l.now
	failing.ArchiverProblem = "no space"
	for l.beat("n2", failing); l.beat("n1", healthy()) == nil && l.now.Sub(began) < 2*failingMax; l.beat("n2", failing) {
	}
	if status := l.status(true); status.Archiver != "n1" || l.now.Sub(began) < failingMax || !strings.Contains(fmt.Sprint(status.Findings), "no space") {
		t.Fatalf("%v after the first failure: %+v", l.now.Sub(began), status)
	}
	l.watch.Exchange(l.state, l.term, "n1", api.Beat{Archive: healthy(), Stopping: true}, l.now)
	if l.beat("n2", healthy()) == nil {
		t.Fatal("the archiver is a node that stops")
	}
}

func TestUploadsChangeWithUploadsRestartsAndLeaders(t *testing.T) {
	l, seen := newLeader(t), make(map[uint64]bool)
	f := func(uploads uint64, started int64, isNew bool) {
		t.Helper()
		report := healthy()
		report.Uploads, report.Requests.Since = uploads, time.Unix(started, 0)
		got := l.beat("n1", report).Uploads
		if seen[got] == isNew {
			t.Errorf("Uploads is %d after %v", got, seen)
		}
		seen[got] = true
	}
	f(1, 1, true)
	f(1, 1, false)
	f(2, 1, true)
	f(2, 2, true)
	l.term++
	f(2, 2, true)
}

func TestLagIsKnownOnlyFromAllPrimaries(t *testing.T) {
	l := newLeader(t)
	l.beat("n1", healthy())
	f := func(report *api.ArchiveReport, lag, finding string) {
		t.Helper()
		l.beat("n2", report)
		status, got := l.status(true), "unknown"
		if status.Lag != nil {
			got = status.Lag.String()
		}
		if got != lag || !strings.Contains(fmt.Sprint(status.Findings), finding) || (finding == "") != (len(status.Findings) == 0) {
			t.Errorf("lag %s with %v, want %s with %q", got, status.Findings, lag, finding)
		}
	}
	f(nil, "unknown", "without a key file upload nothing: n2")
	f(&api.ArchiveReport{KeyID: "other", Archive: archiveID}, "unknown", "wrong key file upload nothing: n2")
	f(&api.ArchiveReport{KeyID: keyID}, "unknown", "")
	f(healthy(), "0s", "")
	f(&api.ArchiveReport{KeyID: keyID, Archive: archiveID, Lag: api.Duration(time.Minute)}, "1m0s", "not uploaded: n2")
	f(&api.ArchiveReport{KeyID: keyID, Archive: archiveID, Problem: "key acme is too large"}, "unknown", "acme")
	if text := fmt.Sprint(l.status(false)); strings.Contains(text, "acme") {
		t.Errorf("a reader sees %s", text)
	}
}

func TestDrillOutlastsTheLeader(t *testing.T) {
	l, report := newLeader(t), healthy()
	report.Drill = &api.ArchiveDrill{Time: l.now, Keys: 9, Different: 1}
	l.beat("n1", report)
	for _, command := range l.watch.NewDrills(l.state) {
		l.apply(command)
	}
	isPending := HasNewDrill(l.state, "n1", report)
	l.term++
	if status := l.status(true); isPending || status.Drill == nil || status.Drill.Different != 1 || status.State != api.ArchiveDegraded {
		t.Errorf("got %+v", status)
	}
}

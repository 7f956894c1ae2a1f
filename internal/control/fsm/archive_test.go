package fsm

import (
	"bytes"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/archives"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

const firstArchive, secondArchive = "00000000000000a1", "00000000000000b2"

func testArchive(id string) api.ArchiveSettings {
	return api.ArchiveSettings{
		URL: "s3://bucket/prod", ID: id, KeyID: "0011223344556677",
		Keep: api.Duration(time.Hour), Every: api.Duration(time.Second),
	}
}

// archiving applies commands to a cluster with an archive.
type archiving struct {
	t *testing.T
	*State
}

func newArchiving(t *testing.T, cluster api.ClusterID) *archiving {
	settings := testSettings()
	settings.State = api.StateManaged
	a := &archiving{t, New()}
	a.do(Bootstrap{Cluster: cluster, Settings: settings, Level: api.LevelSupported}, "")
	return a
}

func withArchive(t *testing.T) *archiving {
	a := newArchiving(t, testCluster)
	a.do(archives.EnableArchive{Settings: testArchive(firstArchive)}, "")
	a.do(archives.BeginArchiveTerm{Archive: firstArchive, Node: "n1"}, "")
	return a
}

// do also checks that the earlier state is unchanged, and that the archives survive a snapshot.
func (a *archiving) do(command Command, want api.Code) Result {
	a.t.Helper()
	encode := func(s *State) *bytes.Buffer {
		var encoded bytes.Buffer
		if err := s.Encode(&encoded); err != nil {
			a.t.Fatal(err)
		}
		return &encoded
	}
	before := encode(a.State).String()
	entry, _ := Encode(Header{Time: 1_700_000_000_000}, command)
	next, result, err := Apply(a.State, a.Index+1, entry)
	if err != nil || (result.Problem == nil) != (want == "") || want != "" && result.Problem.Code != want {
		a.t.Fatalf("%T: %v, %v; want %q", command, err, result.Problem, want)
	}
	if encode(a.State).String() != before {
		a.t.Fatalf("%T has changed the state before it", command)
	}
	if decoded, err := DecodeState(encode(next)); err != nil || !reflect.DeepEqual(decoded.Archives, next.Archives) {
		a.t.Fatalf("after %T, a snapshot has other archives: %v", command, err)
	}
	a.State = next
	return result
}

func (a *archiving) nextCommit(erased ...api.ArchiveErased) archives.CommitArchive {
	current := a.Archives.Current
	catalog := api.ArchiveCatalog{Number: current.Catalog.Number + 1, Name: "catalog"}
	return archives.CommitArchive{Archive: current.ID, Term: current.Term, Catalog: catalog, Erased: erased}
}

func (a *archiving) restore(from *State) {
	command, err := NewRestore(from, true)
	if err != nil {
		a.t.Fatal(err)
	}
	a.do(command, "")
}

func TestArchiveCommitsNeedTheTermAndTheNextNumber(t *testing.T) {
	a := withArchive(t)
	change, version, revision := a.History().NewestChange(), a.Version(), a.Archives.Current.Revision
	first := a.nextCommit()
	a.do(first, "")
	a.do(first, "")
	other, late, foreign, deposed := first, a.nextCommit(), a.nextCommit(), a.nextCommit()
	other.Catalog.Name, late.Catalog.Number, foreign.Archive = "other", 3, secondArchive
	for _, refused := range []archives.CommitArchive{other, late, foreign} {
		a.do(refused, api.CodeConflict)
	}
	if term := a.do(archives.BeginArchiveTerm{Archive: firstArchive, Node: "n2"}, "").Term; term != (api.ArchiveTerm{Term: 2, Catalog: first.Catalog}) {
		t.Errorf("the next term is %+v", term)
	}
	a.do(deposed, api.CodeConflict)
	if a.History().NewestChange() != change || a.Version() != version || a.Archives.Current.Revision != revision {
		t.Error("commits have changed the history, the ring or the revision")
	}
	a.do(tenants.SuspendKey{Key: "acme"}, "")
	if a.Archives.Current.Revision == revision {
		t.Error("a suspension has left the revision as it was")
	}
	if lean := a.ForArchive(); lean.Check() != nil || lean.History().List()[len(lean.History().List())-1].Key != "" {
		t.Errorf("the archiver's snapshot is not valid, or its history has a key: %v", lean.Check())
	}
}

func TestArchiveGapGetsOneEntry(t *testing.T) {
	a := withArchive(t)
	for _, wantsEntry := range []bool{true, false} {
		commit := a.nextCommit()
		commit.Summary = api.ArchiveSummary{GapCount: 1, Gaps: []api.ArchiveGap{{Slot: 7, To: time.Unix(9, 0).UTC(), Reason: "trimmed"}}}
		if result := a.do(commit, ""); (result.Change != 0) != wantsEntry {
			t.Errorf("the commit has made change %d", result.Change)
		}
	}
}

func TestRestoredClustersBeginArchivesOfTheirOwn(t *testing.T) {
	lost := withArchive(t)
	lost.do(lost.nextCommit(), "")
	snapshot, ids := lost.State, map[string]bool{firstArchive: true}
	for _, a := range []*archiving{lost, newArchiving(t, api.ClusterID(strings.Repeat("1", 32))), newArchiving(t, api.ClusterID(strings.Repeat("2", 32)))} {
		a.restore(snapshot)
		got := a.Archives.Current
		if ids[got.ID] || got.Parent != firstArchive || got.Catalog.Number != 0 || len(a.Archives.Former) != 1 {
			t.Errorf("after a restore: %+v, former %+v", got, a.Archives.Former)
		}
		ids[got.ID] = true
	}
	lost.do(archives.DisableArchive{}, "")
	if lost.restore(snapshot); lost.Archives.Current != nil {
		t.Error("an older snapshot has enabled the archive again")
	}

	rebuilt := withArchive(t)
	rebuilt.Settings.HashKey = strings.Repeat("3", 32)
	packed, _ := NewRestore(snapshot.ForArchive(), false)
	if rebuilt.do(Rebuild{Snapshot: packed.Snapshot}, ""); rebuilt.Archives.Current != nil {
		t.Error("the archive is on after a rebuild")
	}
}

func TestErasureWaitsForTheArchive(t *testing.T) {
	a := withArchive(t)
	at := api.LogPosition{Epoch: 2, Seq: 9}
	begin := func() api.ChangeID {
		id := a.do(tenants.BeginErasure{Key: "acme", Slot: 7}, "").Change
		a.do(tenants.StartErasure{ID: id, Key: "acme", Position: at}, "")
		return id
	}
	f := func(id api.ChangeID, status api.ErasureStatus, remains string) {
		t.Helper()
		got, _ := a.Tenants().Erasure(id)
		if all := strings.Join(got.Remains, ";"); got.Status != status || !strings.Contains(all, remains) || (all == "") != (remains == "") {
			t.Fatalf("got %+v, want %s with %q", got, status, remains)
		}
		if isOrdered := len(a.Tenants().ArchiveErasures()) > 0; isOrdered != (status == api.ErasureRunning) {
			t.Fatalf("the order has %v", a.Tenants().ArchiveErasures())
		}
	}
	id := begin()
	a.do(a.nextCommit(api.ArchiveErased{ID: id, Position: api.LogPosition{Epoch: 2, Seq: 8}}), "")
	f(id, api.ErasureRunning, "")
	a.do(a.nextCommit(api.ArchiveErased{ID: id, Position: at}), "")
	f(id, api.ErasureDone, "")

	id = begin()
	a.do(a.nextCommit(api.ArchiveErased{ID: id, Position: at, Remains: "only as a whole"}), "")
	f(id, api.ErasureIncomplete, "only as a whole")

	id = begin()
	a.do(archives.DisableArchive{}, "")
	f(id, api.ErasureIncomplete, firstArchive)
	a.do(archives.ForgetArchive{ID: firstArchive}, "")
	f(begin(), api.ErasureDone, "")

	a.do(archives.EnableArchive{Settings: testArchive(secondArchive), Replaces: firstArchive}, api.CodeConflict)
	a.do(archives.EnableArchive{Settings: testArchive(secondArchive), Versioned: true}, "")
	a.do(archives.ForgetArchive{ID: secondArchive}, api.CodeInvalid)
	id = begin()
	a.do(a.nextCommit(), api.CodeConflict)
	a.do(archives.BeginArchiveTerm{Archive: secondArchive}, "")
	a.do(a.nextCommit(api.ArchiveErased{ID: id, Position: at}), "")
	f(id, api.ErasureIncomplete, "versions")
}

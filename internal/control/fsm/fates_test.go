package fsm

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// fate says what becomes of a field when a cluster comes back. A backup has a whole snapshot; an archive has that of ForArchive.
type fate int

const (
	taken     fate = iota // the cluster gets the snapshot's value
	own                   // it belongs to the members that run now, and stays
	merged                // the cluster has both; the test that is named shows how
	renewed               // it begins again, or is derived from others
	container             // its fields have their own fates
)

// fates has each field of State: its fate when a snapshot is restored into other members, and when a cluster is rebuilt from a backup
// (restore --new-cluster) or from an archive. If you add a field, decide both here, and in docs/operating/backup.md.
var fates = map[string]struct{ restore, rebuild fate }{
	"Cluster": {taken, own}, "Generation": {renewed, renewed}, "Number": {renewed, renewed}, "Index": {renewed, renewed},
	"Level": {own, own}, "Clock": {renewed, renewed}, "Settings": {taken, taken}, "kind": {taken, taken},
	"Members": {own, own}, "RequestedMembers": {own, own}, "deliveries": {own, own}, "results": {own, own},
	"nodes": {container, container}, "nodes.byIndex": {renewed, renewed}, "nodes.byID": {taken, renewed}, "nodes.awaited": {renewed, renewed},
	"removed": {taken, renewed}, "slots": {renewed, renewed}, "want": {taken, renewed},
	"changes": {container, container}, "changes.list": {merged, merged}, "changes.lastID": {merged, merged}, // TestRebuild
	"changes.lastDropped": {renewed, renewed}, "changes.pending": {renewed, renewed}, "changes.incidental": {renewed, renewed},
	"parts.Ledger": {merged, merged}, // TestHistoryAgreesWithEveryRing, TestHistorySurvivesInANewCluster
	"versions":     {renewed, renewed}, "recovering": {renewed, renewed},
	"slotsIndex": {renewed, renewed}, "tableIndex": {renewed, renewed}, "planIndex": {renewed, renewed},
	"keys": {renewed, renewed}, // suspects are found again

	"parts": {container, container}, "parts.HasKeyRecords": {taken, taken}, "parts.Rebuild": {own, own},
	"parts.Limits": {container, container}, "parts.Limits.Default": {taken, taken}, "parts.Limits.Keys": {taken, taken},
	"parts.Placement": {container, container}, "parts.Placement.Pins": {taken, taken}, "parts.Placement.Homes": {taken, renewed},
	"parts.Jobs": {container, container}, "parts.Jobs.Jobs": {own, own}, "parts.Jobs.Newest": {merged, merged}, // checkInherited
	"parts.Erasures": {container, container}, "parts.Erasures.Records": {taken, taken},
	"parts.Erasures.Open": {merged, own}, "parts.Erasures.Ended": {renewed, own},
	"parts.Archives": {container, container}, "parts.Archives.Current": {renewed, renewed}, "parts.Archives.Former": {merged, merged}, // checkInherited
	"parts.Archives.Backup": {taken, taken},
	"parts.Domains":         {container, container}, "parts.Domains.Hosts": {taken, taken}, "parts.Domains.Chains": {taken, taken},
	"parts.Domains.Account": {taken, taken},
	"parts.Domains.Edited":  {taken, taken}, "parts.Domains.Revision": {renewed, renewed}, "parts.Domains.LastRemoval": {renewed, renewed},

	"parts.Tokens": {own, own}, // a snapshot may have revoked ones

	"parts.Programs": {container, container}, "parts.Programs.ProgramList": {container, container},
	"parts.Programs.ProgramList.Programs": {taken, taken}, "parts.Programs.ProgramList.Revision": {renewed, renewed},
	"parts.Programs.LikeDocker": {taken, taken}, "parts.EndedLives": {taken, taken},

	"parts.KeyCreations": {renewed, renewed},

	"parts.Limits.Edited": {taken, taken}, "parts.Owners": {merged, renewed}, // TestFreshClusterDoubtsOwners
}

// fieldsOf returns the fields of a state as text, by their names in fates.
func fieldsOf(s *State) map[string]string {
	fields := make(map[string]string)
	var add func(prefix string, of reflect.Value)
	add = func(prefix string, of reflect.Value) {
		for i := range of.NumField() {
			name := prefix + of.Type().Field(i).Name
			if fields[name] = fmt.Sprint(of.Field(i)); fates[name].restore == container {
				add(name+".", of.Field(i))
			}
		}
	}
	add("", reflect.ValueOf(*s))
	fields["parts.Erasures.Records"] = ""
	for _, record := range s.parts.Erasures.Records {
		fields["parts.Erasures.Records"] += fmt.Sprint(record.ID, record.Hash, record.Position, record.Result)
	}
	hosts, _ := json.Marshal(s.parts.Domains.Hosts)
	fields["parts.Domains.Hosts"] = string(hosts)
	return fields
}

// usedCluster has something in each part that an operator sets.
func usedCluster(t *testing.T) *history {
	h := managed(t, 2)
	h.must(Level{Level: LevelSupported})
	for i, id := range []string{"n1", "n2"} {
		r := onDisk(id, i+1, 'a', 1).Registration.WithKind("kv")
		r.Meta[api.MetaDeploy] = "true"
		h.must(Register{r})
	}
	h.want(h.rows("n1 n2"))
	h.must(EnableArchive{Settings: testArchive(firstArchive)})
	h.must(EnableArchive{Settings: testArchive(secondArchive), Replaces: firstArchive})
	revised := func(change func()) {
		t.Helper()
		before := h.state.Archive().Revision
		if change(); h.state.Archive().Revision == before {
			t.Error("the archive gets no snapshot after this change")
		}
	}
	revised(func() { h.must(ChangeLimits{api.LimitChange{Default: true, Bytes: new(int64(1 << 20))}}) })
	revised(func() { h.must(SuspendKey{api.KeySuspension{Key: "unpaid"}}) })
	revised(func() { h.must(CreateJob{Request: api.JobRequest{Method: "POST", Path: "/"}}) })
	revised(func() { h.must(AddDomain{Host: "shop.acme.com", Key: "acme", Certificate: testCertificate}) })
	revised(func() { h.must(StageRelease{api.NewRelease{Program: "notes", Share: 100, Command: []string{"notes"}}}) })
	revised(func() { h.erase("gone", true) })
	revised(func() { h.must(ChangeLife{Key: "unpaid", Ended: api.LifeUnnamed}) })
	revised(func() {
		pinning := newTxn(h.state, h.state.Index+1, Header{})
		if problem := pinning.state.parts.Placement.pin(pinning, api.Pin{Key: "large", Node: "n1"}); problem != nil {
			t.Fatal(problem)
		}
		pinning.commit()
		h.state = pinning.newState()
	})
	h.must(tokenNamed("sign-up"))
	h.must(RecordBackup{})
	return h
}

// erase begins an erasure, and confirms its deletion.
func (h *history) erase(key string, isFound bool) api.ChangeID {
	id := h.beginErasure(key)
	h.must(StartErasure{ID: id, Key: key, Position: api.LogPosition{Epoch: 1, Seq: 5}, Found: isFound})
	return id
}

func TestFates(t *testing.T) {
	lost := usedCluster(t).state
	for name := range fieldsOf(lost) {
		if _, isDecided := fates[name]; !isDecided {
			t.Errorf("State.%s has no fate: decide what a restore and a rebuild do with it", name)
		}
	}
	f := func(how string, command Command, fateOf func(name string) fate) {
		h := newSite(t)
		before := fieldsOf(h.state)
		h.must(command)
		for name, got := range fieldsOf(h.state) {
			if want, isFixed := map[fate]string{taken: fieldsOf(lost)[name], own: before[name]}[fateOf(name)]; isFixed && got != want {
				t.Errorf("%s: %s is %.200s, want %.200s", how, name, got, want)
			}
		}
		checkInherited(t, how, h.state)
	}
	f("restore", Restore{Snapshot: rebuildFrom(t, lost).Snapshot, Force: true}, func(name string) fate { return fates[name].restore })
	f("backup", rebuildFrom(t, lost), func(name string) fate { return fates[name].rebuild })
	f("archive", rebuildFrom(t, lost.ForArchive()), func(name string) fate { return fates[name].rebuild })
}

func checkInherited(t *testing.T, how string, s *State) {
	var former []string
	for _, archive := range s.FormerArchives() {
		former = append(former, archive.ID)
	}
	if !slices.Equal(former, []string{firstArchive, secondArchive}) || s.parts.Jobs.Newest < 1+lostJobsMax {
		t.Errorf("%s: the former archives are %v, and the last job is %d", how, former, s.parts.Jobs.Newest)
	}
}

func TestAnArchiveHasNoErasedKey(t *testing.T) {
	var encoded bytes.Buffer
	if err := usedCluster(t).state.ForArchive().Encode(&encoded); err != nil || strings.Contains(encoded.String(), "gone") {
		t.Errorf("the snapshot names the key, or: %v", err)
	}
}

func TestErasuresStayInTheHistory(t *testing.T) {
	h := usedCluster(t)
	second := h.erase("second", true)
	for range changesMax {
		h.must(RecordData{api.DataChange{Cause: "archive restore"}})
	}
	var older []string
	for before, more := api.ChangeID(0), true; more; {
		var page []*Change
		page, more = h.state.History(before, changesMax+1)
		for _, change := range page {
			if before = change.ID; change.ID <= second && change.Words == eraseWords {
				older = append(older, change.Words+" "+change.Key+change.API().Cause)
			}
		}
	}
	if want := []string{eraseWords + " second" + eraseWords, eraseWords + " gone" + eraseWords}; !slices.Equal(older, want) {
		t.Errorf("the history ends with %q", older)
	}
}

func TestUnknownKeys(t *testing.T) {
	h := usedCluster(t)
	deletion := h.must(RecordKeyChange{Cause: "keys delete", Keys: "deleted"}).Change
	h.must(RecordData{api.DataChange{Change: deletion, Result: "deleted, with alarms: 0"}})
	f := func(key string, isUnknown bool) {
		t.Helper()
		if erasure, _ := h.state.Erasure(h.erase(key, false)); erasure.Unknown != isUnknown {
			t.Errorf("%s: %+v", key, erasure)
		}
	}
	f("gone", false)
	f("deleted", false)
	f("typo", true)
	f("typo", true)
}

// An earlier archive learns of later erasures, with positions that the rebuilt cluster cannot take for its own.
func TestKnowledgeOfALaterArchive(t *testing.T) {
	h := usedCluster(t)
	earlier := h.state.ForArchive()
	h.state = h.state.WithNewGeneration(h.state, GenerationStart{Kind: "restore", Time: h.state.Time().Add(time.Hour)})
	h.must(StartErasure{ID: h.beginErasure("late"), Key: "late", Position: api.LogPosition{Epoch: api.EpochFloor(2) + 7, Seq: 9}, Found: true})
	site := newSite(t)
	site.must(rebuildFrom(t, earlier.WithKnowledgeOf(h.state.ForArchive()).WithKnowledgeOf(h.state.ForArchive())))
	erased := site.state.ErasedKeys(nil)
	if len(site.state.parts.Erasures.Records) != 2 || erased[1].Position.Epoch != api.EpochFloor(site.state.Generation) || len(site.state.FormerArchives()) != 3 {
		t.Errorf("erased: %+v; former: %+v", erased, site.state.FormerArchives())
	}
}

func TestRaisingTheLevelRecordsErasures(t *testing.T) {
	h := threeNodes(t, 2)
	h.state.Level = api.ArchiveLevel
	h.erase("acme", true)
	if len(h.state.parts.Erasures.Records) > 0 {
		t.Fatal("members of level 11 would have another state")
	}
	if h.must(Level{Level: api.RecoveryLevel}); len(h.state.parts.Erasures.Records) != 1 {
		t.Errorf("the records: %v", h.state.parts.Erasures.Records)
	}
}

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
	"github.com/stead-io/stead/internal/control/fsm/archives"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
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
// (restore --new-cluster) or from an archive. If you add a field, decide both here, and in the help of stead snapshot restore.
var fates = map[string]struct{ restore, rebuild fate }{
	"Info": {container, container}, "Info.Cluster": {taken, own}, "Info.Generation": {renewed, renewed}, "Info.Number": {renewed, renewed},
	"Info.Index": {renewed, renewed}, "Info.Level": {own, own}, "Info.Clock": {renewed, renewed}, "Info.Settings": {taken, taken},
	"Members": {own, own}, "RequestedMembers": {own, own}, "deliveries": {own, own}, "results": {own, own},
	"Founded": {own, own}, "Routes": {merged, merged}, "removedServices": {merged, merged}, // TestRestoreOfOneService

	"Nodes": {container, container}, "Nodes.byIndex": {renewed, renewed}, "Nodes.byID": {taken, renewed}, "Nodes.awaited": {renewed, renewed},
	"Nodes.removed": {taken, renewed}, "Nodes.kind": {taken, taken},
	"Slots": {container, container}, "Slots.chunks": {renewed, renewed}, "Slots.want": {taken, renewed}, "Slots.recovering": {renewed, renewed},
	"Slots.slotsIndex": {renewed, renewed}, "Slots.tableIndex": {renewed, renewed}, "Slots.planIndex": {renewed, renewed},
	"Placement": {container, container}, "Placement.Pins": {taken, taken}, "Placement.Homes": {taken, renewed},

	"history": {container, container}, "history.versions": {renewed, renewed}, "history.changes": {container, container},
	"history.changes.list": {merged, merged}, "history.changes.lastID": {merged, merged}, // TestRebuild
	"history.changes.lastDropped": {renewed, renewed}, "history.changes.pending": {renewed, renewed}, "history.changes.incidental": {renewed, renewed},
	"history.ledger": {merged, merged}, // TestHistoryAgreesWithEveryRing, TestHistorySurvivesInANewCluster

	"Archives": {container, container}, "Archives.Current": {renewed, renewed}, "Archives.Former": {merged, merged}, // checkInherited
	"Archives.Backup": {taken, taken}, "Archives.Rebuild": {own, own},

	"tenants": {container, container}, "tenants.HasKeyRecords": {taken, taken}, "tenants.EndedLives": {taken, taken},
	"tenants.Suspects": {renewed, renewed}, // they are found again
	"tenants.Tokens":   {own, own},         // a snapshot may have revoked ones
	"tenants.Owners":   {merged, renewed},  // TestFreshClusterDoubtsOwners

	"tenants.KeyCreations": {renewed, renewed},

	"tenants.Limits": {container, container}, "tenants.Limits.Default": {taken, taken}, "tenants.Limits.Keys": {taken, taken},
	"tenants.Limits.Edited": {taken, taken},

	"tenants.Jobs": {container, container}, "tenants.Jobs.Jobs": {own, own}, "tenants.Jobs.Newest": {merged, merged}, // checkInherited

	"tenants.Erasures": {container, container}, "tenants.Erasures.Records": {taken, taken},
	"tenants.Erasures.Open": {merged, own}, "tenants.Erasures.Ended": {renewed, own},

	"tenants.Domains": {container, container}, "tenants.Domains.Hosts": {taken, taken}, "tenants.Domains.Chains": {taken, taken},
	"tenants.Domains.Account": {taken, taken}, "tenants.Domains.Edited": {taken, taken},
	"tenants.Domains.Revision": {renewed, renewed}, "tenants.Domains.LastRemoval": {renewed, renewed},

	"tenants.Programs": {container, container}, "tenants.Programs.ProgramList": {container, container}, "tenants.Programs.LikeDocker": {taken, taken},
	"tenants.Programs.ProgramList.Programs": {taken, taken}, "tenants.Programs.ProgramList.Revision": {renewed, renewed},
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
	fields["tenants.Erasures.Records"] = ""
	for _, record := range s.tenants.Erasures.Records {
		fields["tenants.Erasures.Records"] += fmt.Sprint(record.ID, record.Hash, record.Position, record.Result)
	}
	hosts, _ := json.Marshal(s.tenants.Domains.Hosts)
	fields["tenants.Domains.Hosts"] = string(hosts)
	return fields
}

// usedCluster has something in each part that an operator sets.
func usedCluster(t *testing.T) *script {
	h := managed(t, 2)
	h.must(Level{Level: api.LevelSupported})
	for i, id := range []string{"n1", "n2"} {
		r := onDisk(id, i+1, 'a', 1).Registration.WithKind("kv")
		r.Meta[api.MetaDeploy] = "true"
		h.must(ringstate.Register{Registration: r})
	}
	h.want(h.rows("n1 n2"))
	h.must(archives.EnableArchive{Settings: testArchive(firstArchive)})
	h.must(archives.EnableArchive{Settings: testArchive(secondArchive), Replaces: firstArchive})
	revised := func(change func()) {
		t.Helper()
		before := h.state.Archives.Current.Revision
		if change(); h.state.Archives.Current.Revision == before {
			t.Error("the archive gets no snapshot after this change")
		}
	}
	revised(func() {
		h.must(tenants.ChangeLimits{Default: true, Bytes: new(int64(1 << 20))})
	})
	revised(func() { h.must(tenants.SuspendKey{Key: "unpaid"}) })
	revised(func() { h.must(tenants.CreateJob{Request: api.JobRequest{Method: "POST", Path: "/"}}) })
	revised(func() { h.must(tenants.AddDomain{Host: "shop.acme.com", Key: "acme", Certificate: testCertificate}) })
	revised(func() {
		h.must(tenants.StageRelease{Program: "notes", Share: 100, Command: []string{"notes"}})
	})
	revised(func() { h.erase("gone", true) })
	revised(func() { h.must(tenants.ChangeLife{Key: "unpaid", Ended: api.LifeUnnamed}) })
	revised(func() { h.pin("large", "n1") })
	h.must(tokenNamed("sign-up"))
	h.must(archives.RecordBackup{})
	return h
}

// pin pins a key without a plan.
func (h *script) pin(key string, node api.NodeID) {
	h.t.Helper()
	pinning := newTxn(h.state, h.state.Index+1, Header{})
	if _, refused := pinning.ring.Edit(ringstate.Edits{Pin: []api.Pin{{Key: key, Node: node}}}); len(refused) > 0 {
		h.t.Fatal(refused[0].Problem)
	}
	pinning.commit()
	h.state = pinning.newState()
}

// erase begins an erasure, and confirms its deletion.
func (h *script) erase(key string, isFound bool) api.ChangeID {
	id := h.beginErasure(key)
	h.must(tenants.StartErasure{ID: id, Key: key, Position: api.LogPosition{Epoch: 1, Seq: 5}, Found: isFound})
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
	for _, archive := range s.Archives.Former {
		former = append(former, archive.ID)
	}
	if !slices.Equal(former, []string{firstArchive, secondArchive}) || s.tenants.Jobs.Newest < 1+tenants.LostJobsMax {
		t.Errorf("%s: the former archives are %v, and the last job is %d", how, former, s.tenants.Jobs.Newest)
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
	for range history.ChangesMax {
		h.must(history.RecordData{Cause: "archive restore"})
	}
	var older []string
	for before, more := api.ChangeID(0), true; more; {
		var page []*history.Change
		page, more = h.state.Past().Changes(api.ChangeFilter{}, before, history.ChangesMax+1)
		for _, change := range page {
			if before = change.ID; change.ID <= second && change.Words == history.EraseWords {
				older = append(older, change.Words+" "+change.Key+change.API().Cause)
			}
		}
	}
	if want := []string{history.EraseWords + " second" + history.EraseWords, history.EraseWords + " gone" + history.EraseWords}; !slices.Equal(older, want) {
		t.Errorf("the history ends with %q", older)
	}
}

func TestUnknownKeys(t *testing.T) {
	h := usedCluster(t)
	deletion := h.must(history.RecordKeyChange{Cause: "keys delete", Keys: "deleted"}).Change
	h.must(history.RecordData{Change: deletion, Result: "deleted, with alarms: 0"})
	f := func(key string, isUnknown bool) {
		t.Helper()
		id := h.erase(key, false)
		if erasure, _ := h.state.Tenants().Erasure(id); erasure.Unknown != isUnknown {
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
	h.must(tenants.StartErasure{ID: h.beginErasure("late"), Key: "late", Position: api.LogPosition{Epoch: api.EpochFloor(2) + 7, Seq: 9}, Found: true})
	site := newSite(t)
	site.must(rebuildFrom(t, earlier.WithKnowledgeOf(h.state.ForArchive()).WithKnowledgeOf(h.state.ForArchive())))
	erased := site.state.Tenants().ErasedKeys(nil)
	if len(site.state.tenants.Erasures.Records) != 2 || erased[1].Position.Epoch != api.EpochFloor(site.state.Generation) || len(site.state.Archives.Former) != 3 {
		t.Errorf("erased: %+v; former: %+v", erased, site.state.Archives.Former)
	}
}

func TestRaisingTheLevelRecordsErasures(t *testing.T) {
	h := threeNodes(t, 2)
	h.state.Level = clusterinfo.ArchiveLevel
	h.erase("acme", true)
	if len(h.state.tenants.Erasures.Records) > 0 {
		t.Fatal("members of level 11 would have another state")
	}
	if h.must(Level{Level: clusterinfo.RecoveryLevel}); len(h.state.tenants.Erasures.Records) != 1 {
		t.Errorf("the records: %v", h.state.tenants.Erasures.Records)
	}
}

package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/archives"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

var update = flag.Bool("update", false, "write new golden log entries; never change one that was released")

// The highest level and the highest number of a command in the last release, 16ecb586.
const (
	releasedLevel   = 17
	releasedCommand = 77
)

// goldenCommands returns one command of each type. Their log entries are in testdata/log: every version must decode what
// earlier versions wrote.
func goldenCommands() map[byte]Command {
	weight, zone := 3, "b"
	return map[byte]Command{
		1: Bootstrap{Cluster: testCluster, Settings: testSettings()},
		2: Member{ID: "c1-0011223344556677", Name: "c1"},
		3: ringstate.Register{Registration: api.Registration{
			ID: "n1", Address: "127.0.0.1:7500", PublicAddress: "node.example:80", Zone: "a", Weight: 2,
			OnDown: api.OnDownReset, Lease: api.LeaseNone, Check: &api.Check{HTTP: "/healthz", Interval: api.Duration(api.CheckIntervalDefault), Failures: 3},
			TTL: api.Duration(api.TTLDefault), StoreID: testCluster, Volatile: true, Boot: 7, Nonce: "abc",
			Service: "kv", SlotBits: 8, Replace: true, Meta: map[string]string{"rack": "r1"},
		}},
		4:  ringstate.Status{Transitions: []ringstate.Transition{{Node: "n1", Session: "1-3", Status: api.NodeDown, Reason: "no beat for 2s"}}},
		5:  ringstate.Drain{Node: "n1", On: true},
		6:  ringstate.Patch{Node: "n1", Patch: api.NodePatch{Weight: &weight, Zone: &zone}},
		7:  ringstate.Remove{Node: "n1", Force: true},
		8:  ringstate.Rebalance{},
		9:  ringstate.Settings{Keys: []string{"path:/kv/{key}"}, NoKey: api.NoKeyAny, Force: true},
		10: ringstate.Want{PlanBase: 4, Want: []byte{0, 0, 0xff, 0xff}, Changes: []api.ChangeID{2, 3}},
		11: ringstate.Hold{Changes: []api.ChangeID{5}, Reason: "held"},
		12: Level{Level: 1},
		15: ringstate.Report{
			Node: "n1", Session: "2-9", Version: api.Version{Generation: 1, Number: 57}, Owners: []api.NodeID{"n2"},
			Rows: []byte{0, 3, 0, 0, 0, 0, 0, 0, 0, 7, 0, 0},
		},
		17: WebhookProgress{Webhook: "00112233445566778899aabbccddeeff", Index: 57},
		13: ringstate.ApplyPlan{
			PlanBase: 4, BaseChange: 7, Rebalance: true, Rollback: 3, Want: []byte{0, 0, 0xff, 0xff}, Planned: []api.ChangeID{6},
			Edits: ringstate.Edits{
				Add:     []api.Registration{{ID: "n9", Address: "127.0.0.1:7509", Weight: 2, Zone: "b", Lease: api.LeaseNone}},
				Undrain: []api.NodeID{"n4"}, Remove: []api.NodeID{"n1"}, Drain: []api.NodeID{"n3"}, Force: true,
				Patch: []ringstate.Patch{{Node: "n2", Patch: api.NodePatch{Weight: &weight}}},
			},
		},
		14: ringstate.Maintenance{Node: "n1", For: api.Duration(15 * time.Minute)},
		16: ForgetMember{ID: "c1-0011223344556677"},
		18: RequestMember{Name: "c4", Replaces: "c1-0011223344556677", On: true},
		19: Restore{Snapshot: []byte("gzip"), Force: true},
		20: ringstate.ProposeSlots{Node: "n2", Session: "1-7", Generation: 1, Proposals: []api.SlotProposal{
			{Slot: 9, Base: 4, Kind: "shrink", Primary: "n2", ISR: []api.Replica{{Node: "n2", Store: testCluster}}, Silent: true},
		}},
		21: ringstate.Cancel{Change: 12},
		22: ringstate.Evict{Node: "n1"},
		23: ringstate.Force{Slot: 17, Node: "n2"},
		24: ringstate.MarkOut{Node: "n1", Session: "1-3"},
		25: history.RecordData{DataChange: api.DataChange{Cause: "import --replace", Change: 7, Result: "imported 2 databases"}},
		26: Rebuild{Snapshot: []byte("gzip")},
		27: ringstate.RecreateLost{},
		28: ringstate.SetKind{Kind: api.KindSQLiteMemory, Force: true},
		29: ringstate.Marks{Marks: []ringstate.NodeMark{{Node: "n1", Session: "1-3", Mark: 57}}},
		30: tenants.ReportSuspects{Node: "n1", SuspectReport: api.SuspectReport{Failure: api.ServiceCrashed, Detail: "exit status 1", Keys: []string{"acme", "a%20b"}}},
		31: tenants.ResumeKeys{KeyResume: api.KeyResume{Key: "acme"}},
		32: tenants.AllowKeyRecords{},
		33: history.RecordKeyChange{Cause: "keys copy --replace", Keys: "acme a%20b"},
		34: tenants.ChangeLimits{LimitChange: api.LimitChange{Key: "acme", Rate: new(api.Rate("50/s")), Concurrency: new(int64(-1)), Bytes: new(int64(0))}},
		35: tenants.SuspendKey{KeySuspension: api.KeySuspension{Key: "acme", Reason: "unpaid"}},
		36: tenants.BeginErasure{Key: "acme", Slot: 7},
		37: tenants.StartErasure{ID: 3, Key: "acme", Position: api.LogPosition{Epoch: 2, Seq: 9}, Found: true},
		38: tenants.ReportErasures{Node: "n1", ErasureReport: api.ErasureReport{Results: []api.ErasureResult{{ID: 3, Round: 5, Problem: "busy"}}}},
		39: tenants.CreateJob{Token: 7, NewJob: api.NewJob{Request: api.JobRequest{Method: "POST", Path: "/t/{key}", Body: "x"}, Prefix: "a", First: 5}},
		40: tenants.ChangeJob{ID: 3, Do: tenants.ResumeJob, JobOptions: api.JobOptions{Rate: new(0.5), MaxFailures: new(int64(4))}},
		41: tenants.JobProgress{ID: 3, Token: 7, Run: 1, JobCounts: api.JobCounts{Succeeded: 4, Failed: 1}, Covered: 9, Stopped: true, Status: api.JobFailed},
		42: archives.EnableArchive{Settings: testArchive("00000000000000b2"), Replaces: "00000000000000a1", Contested: true, Versioned: true},
		43: archives.DisableArchive{},
		44: archives.ForgetArchive{ID: "00000000000000a1", Result: "deleted 3 objects with 57 bytes"},
		45: archives.BeginArchiveTerm{Archive: "00000000000000a1", Node: "n1"},
		46: archives.CommitArchive{ArchiveCommit: api.ArchiveCommit{
			Archive: "00000000000000a1", Term: 2, Catalog: api.ArchiveCatalog{Number: 7, Name: "catalog/7"},
			Summary: api.ArchiveSummary{Bytes: 57, Objects: 3}, Erased: []api.ArchiveErased{{ID: 3, Position: api.LogPosition{Epoch: 2, Seq: 9}}},
		}},
		47: archives.RecordDrill{Archive: "00000000000000a1", Node: "n1", Drill: api.ArchiveDrill{Keys: 100, Different: 1}},
		48: archives.RecordBackup{},
		49: archives.SetRebuild{Rebuild: &api.ArchiveRebuild{Archive: "00000000000000a1", AtText: "now"}},
		50: tenants.AddDomain{Host: "shop.acme.com", Key: "acme", Force: true, SkipDNSCheck: true},
		51: tenants.RemoveDomains{Host: "shop.acme.com", Key: "acme"},
		52: tenants.RecordOrder{Host: "shop.acme.com", Revised: 7, Order: tenants.DomainOrder{Attempts: 1, Doubtful: true, DNS: "d", Failure: "f", Challenge: "c"}, Certificate: testCertificate},
		53: tenants.StageRelease{NewRelease: api.NewRelease{
			Program: "notes", Share: 5, Command: []string{"{release}/app"}, Health: new("/up"), Pieces: []string{"ab"},
			VariableChange: api.VariableChange{Env: []string{"A=b"}, Unset: []string{"C"}},
		}},
		54: tenants.ChangeRelease{ReleaseChange: api.ReleaseChange{Program: "notes", Release: 2, Change: 7, Do: api.PromoteRelease, Share: 100}},
		55: tenants.ReportRelease{ReleaseReport: api.ReleaseReport{Failure: &api.ReleaseFailure{Program: "notes", Release: 2, Attempt: 1, Tag: 9}}},
		56: tenants.ChangeLife{LifeChange: api.LifeChange{Key: "acme", Ended: api.LifeUnnamed, Begun: "20270102T030405.000006Z"}, IsErased: true},
		57: ringstate.MarkSteady{Nodes: []api.NodeID{"n1"}},
		76: ringstate.MarkCutOff{CutOff: map[api.NodeID]string{"n1": "2 of 2 proxies cannot connect to it"}, Reconnected: []api.NodeID{"n2"}},
		77: ringstate.RecordProxyCuts{CutOff: map[api.ProxyID]string{"p1": "it cannot connect to 3 of 3 nodes"}, Reconnected: []api.ProxyID{"p2"}},
		79: ringstate.RenewCaches{Nodes: []api.NodeID{"n1", "n2"}},
		78: ringstate.Reading{Source: "dns:web:80", IsSample: true, Steps: []api.SourceStep{
			{Action: api.SourceAdd, Node: "a", Registration: &api.Registration{ID: "a", Address: "a:80", Lease: api.LeaseNone}}, {Action: api.SourceEnd, Node: "b"},
		}},
		60: tenants.BeginKeyCreation{
			Key: "acme", Life: "20270102T030405.000006Z", Limits: api.Limits{Rate: "5/s"}, Hosts: []string{"acme.com"}, IdempotencyKey: "k", Request: "ab",
		},
		61: tenants.EndKeyCreation{Key: "acme", Life: "20270102T030405.000006Z", IsCreated: true},
		62: tenants.ConfirmOwners{Found: []tenants.KeyLife{{Key: "acme", Life: "20270102T030405.000006Z"}, {Key: "gone"}}, Asked: 7},
		65: tenants.CreateToken{TokenCreation: api.TokenCreation{Digest: "5e", Token: api.Token{
			Name: "sign-up", Role: "tenants", Prefix: "trial-", Variables: []string{"TITLE"}, Programs: []string{"notes"}, Expires: time.Unix(1_900_000_000, 0).UTC(),
		}}},
		80: AddService{Cluster: testCluster, Settings: testSettings(), Routes: []string{"example.com/assets"}},
		81: RemoveService{Name: "assets"},
		82: FreeRoutes{Name: "assets"},
		83: SetRoutes{Routes: []string{"*.example.com", "/assets"}},
		66: tenants.RevokeToken{TokenRevocation: api.TokenRevocation{Name: "sign-up"}},
	}
}

func TestGoldenLogEntries(t *testing.T) {
	golden := goldenCommands()
	for number := range byte(math.MaxUint8) {
		command, listed := golden[number]
		if _, err := decodeCommand(number, []byte("{}")); listed == errors.Is(err, ErrUnknownCommand) {
			t.Fatalf("command %d has no golden entry, or is not in the table of commands", number)
		}
		if !listed {
			continue
		}
		if number > releasedCommand && api.LevelSupported == releasedLevel {
			t.Errorf("command %d needs a new level: the released level %d has only the commands up to %d", number, releasedLevel, releasedCommand)
		}
		header := Header{Time: 1_700_000_000_000, Origin: By("alice@host")}
		encoded, err := Encode(header, command)
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join("testdata", "log", fmt.Sprintf("%02d.entry", number))
		if *update {
			if err := os.WriteFile(path, encoded, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		entry, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(encoded, entry) {
			t.Errorf("%T is encoded as %s, not as in %s", command, encoded, path)
		}
		gotHeader, got, err := Decode(entry)
		if err != nil || gotHeader != header || !reflect.DeepEqual(got, command) {
			t.Errorf("%s decodes to %+v %+v, %v; want %+v", path, gotHeader, got, err, command)
		}
	}
}

// FuzzApply applies arbitrary log entries to states with nodes. The invariants must hold afterwards.
func FuzzApply(f *testing.F) {
	for kind := range goldenCommands() {
		if entry, err := os.ReadFile(filepath.Join("testdata", "log", fmt.Sprintf("%02d.entry", kind))); err == nil {
			f.Add(entry)
		}
	}
	h := twoNodes(f)
	for _, command := range []Command{
		h.evenPlan(ringstate.Edits{Add: []api.Registration{node("n3", 3)}, Remove: []api.NodeID{"n1"}, Force: true}),
		h.evenPlan(ringstate.Edits{Drain: []api.NodeID{"n1"}}),
	} {
		entry, err := Encode(Header{}, command)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(entry)
	}
	for _, command := range managedCommands(f) {
		entry, err := Encode(Header{}, command)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(entry)
	}
	m := threeNodes(f, 2)
	restored := h.state.WithNewGeneration(h.state, GenerationStart{Kind: "restore", Level: api.LevelSupported})
	reborn := m.state.WithNewGeneration(m.state, GenerationStart{Kind: "restore", Level: api.LevelSupported})
	f.Fuzz(func(t *testing.T, entry []byte) {
		for _, state := range []*State{h.state, restored, m.state, reborn} {
			next, _, err := Apply(state, state.Index+1, entry)
			if err != nil {
				return
			}
			if err := next.Check(); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// FuzzDecodeState decodes damaged snapshots that have a correct digest. Each must be refused, or the invariants must hold.
func FuzzDecodeState(f *testing.F) {
	h := newHistory(f)
	h.must(ringstate.Register{Registration: node("n1", 1)})
	h.spread("n1")
	_, body, _ := bytes.Cut(encode(f, h.state), []byte("\n"))
	f.Add(body)
	f.Add([]byte("{}"))
	f.Fuzz(func(t *testing.T, body []byte) {
		sum := sha256.Sum256(body)
		head := snapshotMagic + hex.EncodeToString(sum[:]) + "\n"
		state, err := DecodeState(bytes.NewReader(append([]byte(head), body...)))
		if err != nil {
			return
		}
		if err := state.Check(); err != nil {
			t.Fatal(err)
		}
		if state.Cluster == "" {
			return
		}
		// If the state can be restored and encoded, decoding it must not panic.
		var restored bytes.Buffer
		if h.state.WithNewGeneration(state, GenerationStart{Kind: "restore", Level: api.LevelSupported}).Encode(&restored) == nil {
			_, _ = DecodeState(&restored)
		}
	})
}

func TestDamagedSnapshotsAreRefused(t *testing.T) {
	h := newHistory(t)
	h.must(ringstate.Register{Registration: node("n1", 1)})
	whole := encode(t, h.state)
	for _, damaged := range [][]byte{nil, []byte("x"), whole[:len(whole)-1], append(bytes.Clone(whole), ' '), whole[1:]} {
		if _, err := DecodeState(bytes.NewReader(damaged)); !errors.Is(err, ErrSnapshot) {
			t.Errorf("got %v", err)
		}
	}
}

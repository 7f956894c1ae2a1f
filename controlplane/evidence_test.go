package controlplane

import (
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/tests/wait"
)

// conditionTime is long enough for every timeout of a scene.
const conditionTime = 10 * time.Second

// conditions are the columns of TestEvidence: what the leader knows of a witness.
var conditions = [...]struct {
	name  string
	begin func(*scene)
}{
	{"heard", func(s *scene) { s.run(conditionTime) }},
	{"empty watch", func(s *scene) {
		s.stop()
		s.isWitnessHeard = false
		s.elect()
		s.run(conditionTime)
	}},
	{"old report", func(s *scene) {
		s.isWitnessHeard = false
		s.run(conditionTime)
	}},
	{"new leader", func(s *scene) {
		s.stop()
		time.Sleep(conditionTime)
		s.elect()
		s.run(api.NodeBeatInterval)
	}},
}

// step prepares a scene. The function that it returns reports whether the step is taken in the condition that follows.
type step func(*scene) (isTaken func() bool)

// TestEvidence has the steps of the control plane that cannot be undone, and its reports of "done" and "ok". A new one gets a row.
//
// Other processes act on the ring alone. These tests show what they do with a ring that is missing or old:
//
//	a primary drops a replica that has moved    ownership.TestNext
//	a node deletes its copy                     replication.TestStateIsKeptUntilReported
//	a proxy skips a cache in a purge            dataplane.TestPurgeWithoutALeader
//
// The removal of a silent member needs several members: membership.TestSilenceCountsOnlyWhileTheLeaderListens. For the doctor's "ok", see
// doctor.TestMissingFactsAreNotOK.
func TestEvidence(t *testing.T) {
	t.Parallel()
	const yes, no = true, false
	f := func(name string, prepare step, want ...bool) {
		for i, condition := range conditions {
			t.Run(name+"/"+condition.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newScene(t)
					isTaken := prepare(s)
					condition.begin(s)
					if got := isTaken(); got != want[i] {
						t.Errorf("the step is taken: %v", got)
					}
				})
			})
		}
	}
	// The columns: heard, empty watch, old report, new leader. The first steps need the witness's word.
	f("remove a node", removeNode, yes, no, no, yes)
	f("drop a follower", dropFollower, yes, no, no, no)
	f("drain after a restore", drainAfterRestore, yes, no, no, yes)
	f("end an erasure", endErasure, yes, no, no, yes)
	// These need a silence that this leader has observed itself.
	f("expire a node", expireNode, yes, yes, yes, no)
	f("replace a node", replaceNode, yes, yes, yes, no)
	f("release an address", releaseAddress, yes, no, yes, no)
	f("call the list of nodes complete", listNodes, yes, yes, yes, no)
}

func removeNode(s *scene) func() bool {
	return func() bool {
		s.send(http.MethodDelete, "/v1/nodes/n1", nil)
		return s.member.first.local.State().Nodes.Get("n1") == nil
	}
}

// dropFollower: n1 takes n3 for silent, although n3 sends beats.
func dropFollower(s *scene) func() bool {
	return func() bool {
		state := s.member.first.local.State()
		slots := state.Ring().SlotsSince(0, true)
		slot := slots[slices.IndexFunc(slots, func(slot api.SlotConfig) bool { return slot.Primary == "n1" && slot.Holds("n3") })]
		primary := api.Replica{Node: "n1", Store: state.Nodes.Get("n1").Registration.StoreID}
		asked := api.SlotProposals{
			Node: "n1", Session: state.Nodes.Get("n1").Session, Generation: state.Generation, SlotBits: state.Settings.SlotBits,
			Proposals:  []api.SlotProposal{{Slot: slot.Slot, Base: slot.Epoch, Kind: "shrink", Primary: "n1", ISR: []api.Replica{primary}, Silent: true}},
			PeersHeard: new(len(s.reporting()) - 2),
		}
		for range 4 {
			s.send(http.MethodPost, "/v1/slots/cas", asked)
			s.run(api.NodeBeatInterval)
		}
		return s.member.first.local.State().Ring().SlotConfig(slot.Slot).Epoch > slot.Epoch
	}
}

func drainAfterRestore(s *scene) func() bool {
	restore, err := fsm.NewRestore(s.member.first.local.State(), false)
	s.must(err)
	s.propose(restore)
	return func() bool {
		for _, id := range s.reporting() {
			s.propose(ringstate.Register{Registration: s.member.first.local.State().Nodes.Get(id).Registration})
			s.propose(ringstate.Report{Node: id, Session: s.member.first.local.State().Nodes.Get(id).Session})
		}
		drain := s.propose(ringstate.Drain{Node: "n1", On: true}).Change
		s.run(conditionTime)
		change, _ := s.member.first.local.State().History().Change(drain)
		return change.Status != api.ChangePending
	}
}

// endErasure: all nodes have confirmed the first round of their tasks before the condition begins.
func endErasure(s *scene) func() bool {
	id := s.propose(tenants.BeginErasure{Key: "k"}).Change
	confirm := func() {
		for _, node := range s.reporting() {
			report := api.ErasureReport{Store: s.member.first.local.State().Nodes.Get(node).Registration.StoreID}
			for _, task := range s.member.first.local.State().Tenants().ErasureTasks(node) {
				report.Results = append(report.Results, api.ErasureResult{ErasureRound: task.ErasureRound})
			}
			s.propose(tenants.ReportErasures{Node: node, ErasureReport: report})
		}
	}
	s.propose(tenants.StartErasure{ID: id, Key: "k"})
	confirm()
	s.propose(tenants.StartErasure{ID: id, Key: "k", Position: api.LogPosition{Epoch: 1}}) // the key was deleted again
	return func() bool {
		for range 3 {
			confirm()
		}
		erasure, _ := s.member.first.local.State().Tenants().Erasure(id)
		return erasure.Status == api.ErasureDone
	}
}

// expireNode: n4 sends no beats.
func expireNode(s *scene) func() bool {
	node := managed("n4", 4)
	node.TTL = api.Duration(api.TTLDefault)
	s.propose(ringstate.Register{Registration: node})
	return func() bool { return s.member.first.local.State().Nodes.Get("n4").Status == api.NodeDown }
}

func replaceNode(s *scene) func() bool {
	isDown := expireNode(s)
	for !isDown() {
		s.run(api.NodeBeatInterval)
	}
	return func() bool { return s.member.first.local.State().Nodes.Get("n4").Out }
}

// releaseAddress: p2 asks for a floating address whose holder has fallen silent.
func releaseAddress(s *scene) func() bool {
	isPromised := func(id api.ProxyID) bool {
		claims := api.AddressClaims{
			Process: string(id), Voters: api.FingerprintOf(s.member.first.addresses.addressVoters()),
			Claims: []api.AddressClaim{{Address: "127.0.0.9", State: api.AddressWanted}},
		}
		promises, problem := s.member.first.addresses.ClaimAddresses(s.t.Context(), id, claims)
		return problem == nil && promises.Addresses[0].Promised
	}
	wait.For(s.t, "p1 to get the address", func() bool { return isPromised("p1") })
	return func() bool { return isPromised("p2") }
}

// listNodes: the doctor and stead nodes wait say "ok" only for a complete list.
func listNodes(s *scene) func() bool {
	return func() bool {
		var list api.NodeList
		decodeJSON(s.t, s.send(http.MethodGet, "/v1/nodes", nil).Body.Bytes(), &list)
		return !list.IsPartial
	}
}

package fsm

import (
	"reflect"
	"testing"

	"github.com/stead-io/stead/api"
)

func hostingCluster(t *testing.T) *history {
	h := threeNodes(t, 2)
	h.must(SetKind{Kind: api.KindPerKey, Force: true})
	return h
}

// giveAcmeTo gives the name acme a host and a rate, and has the leader confirm its life.
func (h *history) giveAcmeTo(life api.Life, host string, rate api.Rate) {
	h.t.Helper()
	h.must(AddDomain{Host: host, Key: "acme"})
	h.must(ChangeLimits{api.Limits{Rate: rate}.Set("acme")})
	h.wantQuestions(OwnerQuestions{Unknown: []string{"acme"}})
	h.confirmAcme(life)
}

func (h *history) confirmAcme(life api.Life) {
	h.t.Helper()
	found := []KeyLife{{Key: "acme", Life: life}}
	h.must(ConfirmOwners{Found: found, Asked: h.state.Index})
	if OwnerQuestionsOf(h.state).Deleted != nil { // the name waits until the proxies have dropped its hosts
		h.wantOfAcme(0, "")
		h.wantSuspended(1)
		h.must(ConfirmOwners{Found: found, Asked: h.state.Index})
	}
	h.wantQuestions(OwnerQuestions{})
}

func (h *history) wantQuestions(want OwnerQuestions) {
	h.t.Helper()
	if got := OwnerQuestionsOf(h.state); !reflect.DeepEqual(got, want) {
		h.t.Fatalf("the questions are %+v, want %+v", got, want)
	}
}

func (h *history) wantSuspended(want int) {
	h.t.Helper()
	if got := h.state.Restrictions(h.state.Time()).Of(api.KeySuspended); len(got) != want {
		h.t.Fatalf("suspended are %+v, want %d", got, want)
	}
}

func (h *history) restoreOwners(from *State) {
	h.t.Helper()
	command, err := NewRestore(from, false)
	if err != nil {
		h.t.Fatal(err)
	}
	h.must(command)
}

// freshWith returns new members that have restored a snapshot.
func freshWith(t *testing.T, from *State) *history {
	h := &history{t: t, state: New()}
	h.must(Bootstrap{Cluster: "ffffffffffffffffffffffffffffffff", Settings: from.Settings, Level: LevelSupported})
	h.restoreOwners(from)
	return h
}

func TestFreshClusterDoubtsOwners(t *testing.T) {
	lost := hostingCluster(t)
	lost.giveAcmeTo("1", "ann.com", "5/s")
	f := func(present api.Life, hosts int, rate api.Rate) *history {
		t.Helper()
		h := freshWith(t, lost.state)
		h.wantQuestions(OwnerQuestions{Doubted: []string{"acme"}})
		h.wantSuspended(1)
		revision := h.state.RestrictionsRevision()
		h.confirmAcme(present)
		h.wantOfAcme(hosts, rate)
		h.wantSuspended(0)
		if h.state.RestrictionsRevision() == revision {
			t.Error("the nodes would not learn that the doubt has ended")
		}
		return h
	}
	f("1", 1, "5/s")
	f("2", 0, "")
	h := f("", 0, "")
	h.must(ChangeLife{Key: "acme", Begun: "1"}) // a backup brings the key back
	h.wantOfAcme(1, "5/s")
}

func TestNameWaitsAfterItsHostsHaveGone(t *testing.T) {
	lost := hostingCluster(t)
	lost.giveAcmeTo("1", "ann.com", "5/s")
	h := freshWith(t, lost.state)
	h.must(ConfirmOwners{Found: []KeyLife{{Key: "acme", Life: "2"}}, Asked: h.state.Index})
	h.wantQuestions(OwnerQuestions{Deleted: []string{"acme"}})
}

func TestSuspensionOfASnapshotStaysWithItsLife(t *testing.T) {
	lost := hostingCluster(t)
	lost.must(SuspendKey{api.KeySuspension{Key: "acme"}})
	lost.confirmAcme("1")
	f := func(present api.Life, suspended int) {
		t.Helper()
		h := freshWith(t, lost.state)
		h.confirmAcme(present)
		h.wantSuspended(suspended)
	}
	f("1", 1)
	f("", 1)
	f("2", 0)
	lost.must(ChangeLife{Key: "acme", Ended: "1"})
	lost.wantQuestions(OwnerQuestions{})
	f("", 1)
	f("2", 0)
}

func TestRunningClusterKeepsItsOwners(t *testing.T) {
	h := hostingCluster(t)
	h.giveAcmeTo("1", "ann.com", "5/s")
	h.must(SuspendKey{api.KeySuspension{Key: "acme"}})
	snapshot := h.state
	h.must(ChangeLife{Key: "acme", Ended: "1", Begun: api.LifeCreated})
	h.giveAcmeTo("2", "bob.com", "7/s")
	h.must(ChangeLimits{api.LimitChange{Default: true, Rate: new(api.Rate("9/s"))}})
	later := h.state
	h.restoreOwners(snapshot)
	h.wantOfAcme(1, "7/s")
	h.wantSuspended(0)
	h.wantQuestions(OwnerQuestions{})
	if limits := h.state.DefaultLimits(); limits != (api.Limits{}) {
		t.Errorf("the default is %s, not that of the snapshot", limits)
	}

	fresh := freshWith(t, snapshot) // an operator picks the wrong snapshot first
	fresh.restoreOwners(later)
	fresh.confirmAcme("2")
	fresh.wantOfAcme(1, "7/s")
}

func TestLateAnswerConfirmsNoOwner(t *testing.T) {
	h := hostingCluster(t)
	h.must(AddDomain{Host: "ann.com", Key: "acme"})
	late := ConfirmOwners{Found: []KeyLife{{Key: "acme", Life: "1"}}, Asked: h.state.Index}
	h.must(ChangeLife{Key: "acme", Ended: "1"})
	h.must(AddDomain{Host: "bob.com", Key: "acme"})
	h.must(late)
	h.wantQuestions(OwnerQuestions{Unknown: []string{"acme"}})
}

func TestOwnersNeedNoQuestionOrNoRecord(t *testing.T) {
	h := hostingCluster(t)
	h.must(acmeCreation)
	h.wantQuestions(OwnerQuestions{})
	h.must(EndKeyCreation{Key: "acme", Life: "1", IsCreated: true})
	h.wantQuestions(OwnerQuestions{})
	h.must(RemoveDomains{Key: "acme"})
	h.must(ChangeLimits{acmeCreation.Limits.Clear([]byte("acme"))})
	h.wantQuestions(OwnerQuestions{HasUnused: true})
	h.must(ConfirmOwners{Asked: h.state.Index})
	h.wantQuestions(OwnerQuestions{})

	other := threeNodes(t, 2) // its service has no lives
	other.must(AddDomain{Host: "ann.com", Key: "acme"})
	other.wantQuestions(OwnerQuestions{})
}

func TestOperatorEndsADoubt(t *testing.T) {
	lost := hostingCluster(t)
	lost.giveAcmeTo("1", "ann.com", "5/s")
	lost.must(SuspendKey{api.KeySuspension{Key: "acme"}})
	h := freshWith(t, lost.state)
	h.must(ResumeKeys{api.KeyResume{Key: "acme"}}) // it ends only the suspension that the operator has seen
	h.must(ResumeKeys{api.KeyResume{All: true}})
	h.wantSuspended(1)
	h.must(ResumeKeys{api.KeyResume{Key: "acme"}})
	h.wantSuspended(0)
	h.wantOfAcme(1, "5/s")
}

func TestNameInDoubtGetsNothing(t *testing.T) {
	lost := hostingCluster(t)
	lost.giveAcmeTo("1", "ann.com", "5/s")
	h := freshWith(t, lost.state)
	h.refuse(api.CodeConflict, AddDomain{Host: "bob.com", Key: "acme"})
	h.refuse(api.CodeConflict, ChangeLimits{api.Limits{Rate: "7/s"}.Set("acme")})
	h.refuse(api.CodeConflict, SuspendKey{api.KeySuspension{Key: "acme"}})
}

func TestOtherKeysDoNotProlongADoubt(t *testing.T) {
	lost := hostingCluster(t)
	lost.giveAcmeTo("1", "ann.com", "5/s")
	h := freshWith(t, lost.state)
	answer := ConfirmOwners{Found: []KeyLife{{Key: "acme", Life: "1"}}, Asked: h.state.Index}
	h.must(ChangeLife{Key: "other", Begun: api.LifeCreated})
	h.must(answer)
	h.wantSuspended(0)
}

func TestLaterSnapshotAfterAnEarlierOne(t *testing.T) {
	lost := hostingCluster(t)
	lost.giveAcmeTo("1", "ann.com", "5/s")
	earlier := lost.state
	lost.must(ChangeLife{Key: "acme", Ended: "1"})
	lost.giveAcmeTo("2", "bob.com", "7/s")
	h := freshWith(t, earlier)
	h.state.Clock = lost.state.Clock + 1000
	h.confirmAcme("2")
	h.restoreOwners(lost.state)
	h.confirmAcme("2")
	h.wantOfAcme(1, "7/s")
}

func TestRunningClusterKeepsItsPins(t *testing.T) {
	h := hostingCluster(t)
	pinAcme := func(node api.NodeID) {
		pinning := newTxn(h.state, h.state.Index+1, Header{})
		if problem := pinning.state.parts.Placement.pin(pinning, api.Pin{Key: "acme", Node: node}); problem != nil {
			t.Fatal(problem)
		}
		pinning.commit()
		h.state = pinning.newState()
	}
	pinAcme("n1")
	snapshot := h.state
	pinAcme("n2")
	h.restoreOwners(snapshot)
	if pins := h.state.parts.Placement.Pins; len(pins) != 1 || pins[0].Node != "n2" {
		t.Errorf("the pins are %+v", pins)
	}
}

func TestUpgradedClusterKeepsItsLimits(t *testing.T) {
	h := &history{t: t, state: New()}
	h.must(Bootstrap{Cluster: testCluster, Settings: hostingCluster(t).state.Settings, Level: api.LivesLevel})
	h.must(SetKind{Kind: api.KindPerKey})
	h.must(ChangeLimits{api.Limits{Rate: "5/s"}.Set("acme")})
	snapshot := h.state
	h.must(ChangeLife{Key: "acme", Ended: "1"})
	h.must(Level{Level: api.EveryLifeLevel})
	h.restoreOwners(snapshot)
	h.wantOfAcme(0, "")
}

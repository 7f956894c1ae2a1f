package fsm

import (
	"reflect"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

func hostingCluster(t *testing.T) *script {
	h := threeNodes(t, 2)
	h.must(ringstate.SetKind{Kind: api.KindPerKey, Force: true})
	return h
}

// giveAcmeTo gives the name acme a host and a rate, and has the leader confirm its life.
func (h *script) giveAcmeTo(life api.Life, host string, rate api.Rate) {
	h.t.Helper()
	h.must(tenants.AddDomain{Host: host, Key: "acme"})
	h.must(tenants.ChangeLimits{LimitChange: api.Limits{Rate: rate}.Set("acme")})
	h.wantQuestions(tenants.OwnerQuestions{Unknown: []string{"acme"}})
	h.confirmAcme(life)
}

func (h *script) confirmAcme(life api.Life) {
	h.t.Helper()
	found := []tenants.KeyLife{{Key: "acme", Life: life}}
	h.must(tenants.ConfirmOwners{Found: found, Asked: h.state.Index})
	if h.state.Tenants().OwnerQuestions().Deleted != nil { // the name waits until the proxies have dropped its hosts
		h.wantOfAcme(0, "")
		h.wantSuspended(1)
		h.must(tenants.ConfirmOwners{Found: found, Asked: h.state.Index})
	}
	h.wantQuestions(tenants.OwnerQuestions{})
}

func (h *script) wantQuestions(want tenants.OwnerQuestions) {
	h.t.Helper()
	if got := h.state.Tenants().OwnerQuestions(); !reflect.DeepEqual(got, want) {
		h.t.Fatalf("the questions are %+v, want %+v", got, want)
	}
}

func (h *script) wantSuspended(want int) {
	h.t.Helper()
	if got := h.state.Tenants().Restrictions(h.state.Time()).Of(api.KeySuspended); len(got) != want {
		h.t.Fatalf("suspended are %+v, want %d", got, want)
	}
}

func (h *script) restoreOwners(from *State) {
	h.t.Helper()
	command, err := NewRestore(from, false)
	if err != nil {
		h.t.Fatal(err)
	}
	h.must(command)
}

// freshWith returns new members that have restored a snapshot.
func freshWith(t *testing.T, from *State) *script {
	h := &script{t: t, state: New()}
	h.must(Bootstrap{Cluster: "ffffffffffffffffffffffffffffffff", Settings: from.Settings, Level: api.LevelSupported})
	h.restoreOwners(from)
	return h
}

func TestFreshClusterDoubtsOwners(t *testing.T) {
	lost := hostingCluster(t)
	lost.giveAcmeTo("1", "ann.com", "5/s")
	f := func(present api.Life, hosts int, rate api.Rate) *script {
		t.Helper()
		h := freshWith(t, lost.state)
		h.wantQuestions(tenants.OwnerQuestions{Doubted: []string{"acme"}})
		h.wantSuspended(1)
		revision := h.state.Tenants().RestrictionsRevision()
		h.confirmAcme(present)
		h.wantOfAcme(hosts, rate)
		h.wantSuspended(0)
		if h.state.Tenants().RestrictionsRevision() == revision {
			t.Error("the nodes would not learn that the doubt has ended")
		}
		return h
	}
	f("1", 1, "5/s")
	f("2", 0, "")
	h := f("", 0, "")
	h.must(tenants.ChangeLife{Key: "acme", Begun: "1"}) // a backup brings the key back
	h.wantOfAcme(1, "5/s")
}

func TestNameWaitsAfterItsHostsHaveGone(t *testing.T) {
	lost := hostingCluster(t)
	lost.giveAcmeTo("1", "ann.com", "5/s")
	h := freshWith(t, lost.state)
	h.must(tenants.ConfirmOwners{Found: []tenants.KeyLife{{Key: "acme", Life: "2"}}, Asked: h.state.Index})
	h.wantQuestions(tenants.OwnerQuestions{Deleted: []string{"acme"}})
}

func TestSuspensionOfASnapshotStaysWithItsLife(t *testing.T) {
	lost := hostingCluster(t)
	lost.must(tenants.SuspendKey{Key: "acme"})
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
	lost.must(tenants.ChangeLife{Key: "acme", Ended: "1"})
	lost.wantQuestions(tenants.OwnerQuestions{})
	f("", 1)
	f("2", 0)
}

func TestRunningClusterKeepsItsOwners(t *testing.T) {
	h := hostingCluster(t)
	h.giveAcmeTo("1", "ann.com", "5/s")
	h.must(tenants.SuspendKey{Key: "acme"})
	snapshot := h.state
	h.must(tenants.ChangeLife{Key: "acme", Ended: "1", Begun: api.LifeCreated})
	h.giveAcmeTo("2", "bob.com", "7/s")
	h.must(tenants.ChangeLimits{Default: true, Rate: new(api.Rate("9/s"))})
	later := h.state
	h.restoreOwners(snapshot)
	h.wantOfAcme(1, "7/s")
	h.wantSuspended(0)
	h.wantQuestions(tenants.OwnerQuestions{})
	if limits := h.state.Tenants().DefaultLimits(); limits != (api.Limits{}) {
		t.Errorf("the default is %s, not that of the snapshot", limits)
	}

	fresh := freshWith(t, snapshot) // an operator picks the wrong snapshot first
	fresh.restoreOwners(later)
	fresh.confirmAcme("2")
	fresh.wantOfAcme(1, "7/s")
}

func TestLateAnswerConfirmsNoOwner(t *testing.T) {
	h := hostingCluster(t)
	h.must(tenants.AddDomain{Host: "ann.com", Key: "acme"})
	late := tenants.ConfirmOwners{Found: []tenants.KeyLife{{Key: "acme", Life: "1"}}, Asked: h.state.Index}
	h.must(tenants.ChangeLife{Key: "acme", Ended: "1"})
	h.must(tenants.AddDomain{Host: "bob.com", Key: "acme"})
	h.must(late)
	h.wantQuestions(tenants.OwnerQuestions{Unknown: []string{"acme"}})
}

func TestOwnersNeedNoQuestionOrNoRecord(t *testing.T) {
	h := hostingCluster(t)
	h.must(acmeCreation)
	h.wantQuestions(tenants.OwnerQuestions{})
	h.must(tenants.EndKeyCreation{Key: "acme", Life: "1", IsCreated: true})
	h.wantQuestions(tenants.OwnerQuestions{})
	h.must(tenants.RemoveDomains{Key: "acme"})
	h.must(tenants.ChangeLimits{LimitChange: acmeCreation.Limits.Clear([]byte("acme"))})
	h.wantQuestions(tenants.OwnerQuestions{HasUnused: true})
	h.must(tenants.ConfirmOwners{Asked: h.state.Index})
	h.wantQuestions(tenants.OwnerQuestions{})

	other := threeNodes(t, 2) // its service has no lives
	other.must(tenants.AddDomain{Host: "ann.com", Key: "acme"})
	other.wantQuestions(tenants.OwnerQuestions{})
}

func TestOperatorEndsADoubt(t *testing.T) {
	lost := hostingCluster(t)
	lost.giveAcmeTo("1", "ann.com", "5/s")
	lost.must(tenants.SuspendKey{Key: "acme"})
	h := freshWith(t, lost.state)
	h.must(tenants.ResumeKeys{Key: "acme"}) // it ends only the suspension that the operator has seen
	h.must(tenants.ResumeKeys{All: true})
	h.wantSuspended(1)
	h.must(tenants.ResumeKeys{Key: "acme"})
	h.wantSuspended(0)
	h.wantOfAcme(1, "5/s")
}

func TestNameInDoubtGetsNothing(t *testing.T) {
	lost := hostingCluster(t)
	lost.giveAcmeTo("1", "ann.com", "5/s")
	h := freshWith(t, lost.state)
	h.refuse(api.CodeConflict, tenants.AddDomain{Host: "bob.com", Key: "acme"})
	h.refuse(api.CodeConflict, tenants.ChangeLimits{LimitChange: api.Limits{Rate: "7/s"}.Set("acme")})
	h.refuse(api.CodeConflict, tenants.SuspendKey{Key: "acme"})
}

func TestOtherKeysDoNotProlongADoubt(t *testing.T) {
	lost := hostingCluster(t)
	lost.giveAcmeTo("1", "ann.com", "5/s")
	h := freshWith(t, lost.state)
	answer := tenants.ConfirmOwners{Found: []tenants.KeyLife{{Key: "acme", Life: "1"}}, Asked: h.state.Index}
	h.must(tenants.ChangeLife{Key: "other", Begun: api.LifeCreated})
	h.must(answer)
	h.wantSuspended(0)
}

func TestLaterSnapshotAfterAnEarlierOne(t *testing.T) {
	lost := hostingCluster(t)
	lost.giveAcmeTo("1", "ann.com", "5/s")
	earlier := lost.state
	lost.must(tenants.ChangeLife{Key: "acme", Ended: "1"})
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
		h.pin("acme", node)
	}
	pinAcme("n1")
	snapshot := h.state
	pinAcme("n2")
	h.restoreOwners(snapshot)
	if pins := h.state.Placement.Pins; len(pins) != 1 || pins[0].Node != "n2" {
		t.Errorf("the pins are %+v", pins)
	}
}

func TestUpgradedClusterKeepsItsLimits(t *testing.T) {
	h := &script{t: t, state: New()}
	h.must(Bootstrap{Cluster: testCluster, Settings: hostingCluster(t).state.Settings, Level: clusterinfo.LivesLevel})
	h.must(ringstate.SetKind{Kind: api.KindPerKey})
	h.must(tenants.ChangeLimits{LimitChange: api.Limits{Rate: "5/s"}.Set("acme")})
	snapshot := h.state
	h.must(tenants.ChangeLife{Key: "acme", Ended: "1"})
	h.must(Level{Level: clusterinfo.EveryLifeLevel})
	h.restoreOwners(snapshot)
	h.wantOfAcme(0, "")
}

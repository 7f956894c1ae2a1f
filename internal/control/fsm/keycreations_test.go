package fsm

import (
	"reflect"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

func creatingCluster(t *testing.T) *script {
	h := managed(t, 2)
	h.must(Level{Level: api.LevelSupported})
	return h
}

var acmeCreation = tenants.BeginKeyCreation{
	Key: "acme", Life: "1", Limits: api.Limits{Rate: "5/s"}, Hosts: []string{"acme.com", "shop.acme.com"}, IdempotencyKey: "form-1", Request: "ab",
}

// wantOfAcme expects the number of hosts and the rate of the key acme.
func (h *script) wantOfAcme(hosts int, rate api.Rate) {
	h.t.Helper()
	listed, limits := h.state.Tenants().Domains().HostsOf("acme"), h.state.Tenants().LimitsOf([]byte("acme")).Own
	if len(listed) != hosts || limits.Rate != rate {
		h.t.Errorf("%d hosts and the limits %s, want %d and rate %s", len(listed), limits, hosts, rate)
	}
}

func TestCreationHasAResultOnlyWhenTheKeyExists(t *testing.T) {
	h := creatingCluster(t)
	f := func(isCreated bool, detail string) *Result {
		t.Helper()
		id := h.must(acmeCreation).Change
		h.wantOfAcme(2, "5/s")
		h.must(tenants.EndKeyCreation{Key: "acme", Life: "another"})
		if stored, _ := h.state.StoredResult(Origin{Key: acmeCreation.IdempotencyKey, Request: acmeCreation.Request}); stored != nil || len(h.state.Tenants().OpenCreations()) != 1 {
			t.Fatalf("the creation has ended early: %+v", stored)
		}
		h.must(tenants.EndKeyCreation{Key: "acme", Life: "1", IsCreated: isCreated})
		h.must(tenants.EndKeyCreation{Key: "acme", Life: "1", IsCreated: !isCreated}) // a late one
		if change, _ := h.state.History().Change(id); change.Words != "keys create" || change.Detail != detail || h.state.Tenants().OpenCreations() != nil {
			t.Errorf("the change: %+v", change)
		}
		stored, _ := h.state.StoredResult(Origin{Key: acmeCreation.IdempotencyKey, Request: acmeCreation.Request})
		return stored
	}
	if stored := f(false, "failed: the node has not created the key"); stored != nil {
		t.Errorf("a repetition would get %+v", stored)
	}
	h.wantOfAcme(0, "")
	if stored := f(true, "created"); stored == nil || stored.Note != "1" {
		t.Errorf("a repetition would get %+v", stored)
	}
	h.wantOfAcme(2, "5/s")
}

func TestCreationIsRefused(t *testing.T) {
	f := func(want api.Code, before ...Command) {
		t.Helper()
		h := creatingCluster(t)
		for _, command := range before {
			h.must(command)
		}
		after, result := h.state.Preview(acmeCreation)
		if result.Problem == nil || result.Problem.Code != want || !reflect.DeepEqual(after.tenants, h.state.tenants) {
			t.Errorf("after %+v: %v, want %s", before, result.Problem, want)
		}
	}
	f(api.CodeKeyExists, tenants.AddDomain{Host: "former.com", Key: "acme"})
	f(api.CodeKeyExists, tenants.ChangeLimits{LimitChange: api.Limits{Bytes: 1}.Set("acme")})
	f(api.CodeKeyExists, tenants.SuspendKey{Key: "acme"})
	f(api.CodeHostTaken, tenants.AddDomain{Host: "shop.acme.com", Key: "other"})
	f(api.CodeConflict, tenants.BeginKeyCreation{Key: "acme", Life: "0"})
	other := tenants.BeginKeyCreation{Key: "other", Life: "0", IdempotencyKey: "form-1", Request: "cd"}
	f(api.CodeKeyReused, other)
	f(api.CodeKeyReused, other, tenants.EndKeyCreation{Key: "other", Life: "0", IsCreated: true})
}

func TestCreationEndsTheSuspensionOfADeletedKey(t *testing.T) {
	h := creatingCluster(t)
	h.must(tenants.SuspendKey{Key: "acme"})
	h.must(tenants.ChangeLife{Key: "acme", Ended: "0"})
	for _, isCreated := range []bool{false, true} {
		h.must(acmeCreation)
		h.must(tenants.EndKeyCreation{Key: "acme", Life: "1", IsCreated: isCreated})
		if isSuspended := h.state.tenants.Limits.Of("acme").Suspended != 0; isSuspended == isCreated {
			t.Errorf("created: %v, suspended: %v", isCreated, isSuspended)
		}
	}
}

// A deletion tells the control plane after its node is done. A sign-up can take the name in between.
func TestLateDeletionSparesACreation(t *testing.T) {
	h := creatingCluster(t)
	h.must(acmeCreation)
	for _, ended := range []api.Life{"0", api.LifeUnknown} {
		h.must(tenants.ChangeLife{Key: "acme", Ended: ended})
		h.wantOfAcme(2, "5/s")
		if hosts := h.state.Tenants().EndedLife("acme", ended).Hosts; hosts != nil {
			t.Errorf("life %s would come back with %v", ended, hosts)
		}
	}
	h.must(tenants.ChangeLife{Key: "acme", Ended: "1"})
	h.wantOfAcme(0, "")
}

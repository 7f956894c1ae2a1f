package lifecheck

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

var (
	noon     = time.Date(2027, 1, 2, 12, 0, 0, 0, time.UTC)
	ann, bob = api.NewLife(noon.Add(-time.Hour)), api.NewLife(noon.Add(time.Hour))
)

func codeOf(problem *api.Problem) api.Code {
	if problem == nil {
		return ""
	}
	return problem.Code
}

func TestRefuseAndRequire(t *testing.T) {
	f := func(meant, present api.Life, refused, required api.Code) {
		t.Helper()
		if got := codeOf(Refuse(meant, present)); got != refused {
			t.Errorf("Refuse(%q, %q) = %q, want %q", meant, present, got, refused)
		}
		if got := codeOf(Require(meant, present)); got != required {
			t.Errorf("Require(%q, %q) = %q, want %q", meant, present, got, required)
		}
	}
	f(ann, ann, "", "")
	f("", bob, "", "")
	f(api.LifeUnnamed, api.LifeUnnamed, "", "")
	f(ann, "", "", api.CodeKeyUnknown)
	f(ann, bob, api.CodeOtherLife, api.CodeOtherLife)
	f(bob, ann, api.CodeOtherLife, api.CodeOtherLife)
	f(ann, api.LifeUnnamed, api.CodeOtherLife, api.CodeOtherLife)
	f(api.LifeUnnamed, bob, api.CodeOtherLife, api.CodeOtherLife)
	f(NoKey, api.LifeUnnamed, api.CodeOtherLife, api.CodeOtherLife)
}

func TestFirstAttempt(t *testing.T) {
	const passes, refused, overtaken, alone = false, true, true, false
	f := func(found api.Life, isOvertaken bool, present api.Life, want bool) {
		t.Helper()
		first := FirstAttempt{Life: found, Time: noon, IsOvertaken: isOvertaken}
		if problem := first.Refuse(present); (problem != nil) != want {
			t.Errorf("%+v for %q: %v", first, present, problem)
		}
	}
	f(ann, alone, ann, passes)
	f(ann, overtaken, ann, passes) // it was deleted and restored
	f(bob, alone, bob, passes)     // the node's clock is ahead
	f(ann, overtaken, "", passes)
	f(ann, alone, bob, refused)
	f(bob, alone, ann, refused)
	f(NoKey, alone, ann, refused)
	f(NoKey, alone, api.LifeUnnamed, refused)

	for _, unknown := range []api.Life{"", Unasked} {
		f(unknown, alone, ann, passes)
		f(unknown, alone, api.LifeUnnamed, passes)
		f(unknown, alone, bob, refused)
		f(unknown, overtaken, ann, refused)
		f(unknown, overtaken, api.LifeUnnamed, refused)
	}
	f(api.LifeUnnamed, alone, api.LifeUnnamed, passes)
	f(api.LifeUnnamed, overtaken, api.LifeUnnamed, refused)
	f(api.LifeUnnamed, alone, ann, refused)
}

func TestCrossesPast(t *testing.T) {
	f := func(then, present api.Life, isDeletedSince, want bool) {
		t.Helper()
		if got := CrossesPast(then, present, isDeletedSince); got != want {
			t.Errorf("CrossesPast(%q, %q, %v) = %v", then, present, isDeletedSince, got)
		}
	}
	f(ann, ann, true, false)
	f(ann, bob, true, true)
	f(bob, ann, false, true) // a restore has replaced it
	f(ann, "", true, false)
	f("", bob, false, false)
	f(api.LifeUnnamed, api.LifeUnnamed, false, false)
	f(api.LifeUnnamed, api.LifeUnnamed, true, true)
}

func TestRepeatedErasure(t *testing.T) {
	first := FirstAttempt{Life: ann, Time: noon}
	if first.RefuseErasure("") != nil || first.RefuseErasure(ann) != nil || first.RefuseErasure(bob) == nil {
		t.Error("an erasure differs from other requests, although the history has no other owner")
	}
	first.IsOvertaken = true
	if first.RefuseErasure("") == nil {
		t.Error("an erasure may reach a later owner whose key is deleted")
	}
}

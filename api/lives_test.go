package api

import "testing"

func TestNamedLives(t *testing.T) {
	f := func(life Life, isValid bool) {
		t.Helper()
		_, deletion := KeyDelete{Key: "a", Life: &life}.Decode()
		for _, problem := range []*Problem{
			deletion, KeySuspension{Key: "a", Life: &life}.Validate(), KeyResume{Key: "a", Life: &life}.Validate(),
			LimitChange{Key: "a", Rate: new(Rate), Life: &life}.Validate(),
		} {
			if (problem == nil) != isValid {
				t.Errorf("%q: %v", life, problem)
			}
		}
		if (KeyResume{All: true, Life: &life}).Validate() == nil || (LimitChange{Default: true, Rate: new(Rate), Life: &life}).Validate() == nil {
			t.Errorf("%q is accepted without a key", life)
		}
		if (LimitChange{Key: "a", Life: &life}).Validate() == nil {
			t.Errorf("%q is accepted without a limit", life)
		}
	}
	f("20270102T150405.000000Z", true)
	f(LifeUnnamed, true)
	for _, life := range []Life{"", LifeUnknown, LifeCreated, "?", "20270102T150405Z", "20270102T150405,000000Z", "20271302T150405.000000Z"} {
		f(life, false)
	}
}

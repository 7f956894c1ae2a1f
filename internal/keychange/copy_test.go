package keychange

import (
	"testing"

	"github.com/stead-io/stead/api"
)

func TestDecideAfterAnUnknownOutcome(t *testing.T) {
	f := func(earlier Earlier, target string, wantInstall, wantUnknown bool) {
		t.Helper()
		install, problem := earlier.Decide(target, "now")
		if install != wantInstall || (problem != nil) != wantUnknown || wantUnknown && problem.Code != api.CodeOutcomeUnknown {
			t.Errorf("%+v, target %q: %v, %v", earlier, target, install, problem)
		}
	}
	f(Earlier{}, "", true, false)
	f(Earlier{}, "now", false, false)
	f(Earlier{Images: []string{"then"}}, "then", false, false)
	f(Earlier{Images: []string{"then"}}, "written", false, true)
	f(Earlier{Before: "old"}, "old", true, false)
	f(Earlier{Before: "old"}, "written", false, true)
	f(Earlier{Before: "old"}, "", false, true) // deleted since
}

package setup

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

func TestLinesWithTwoMeaningsAreNamed(t *testing.T) {
	f := func(written string, differs bool) {
		t.Helper()
		var said strings.Builder
		warnOfVariables(&said, &plan.Layout{Spec: &spec.Spec{}, Variables: "# first\nB='1\n2'\nA=" + written + "\n"})
		if strings.Contains(said.String(), "service.env:4: ") != differs {
			t.Errorf("%q: got %q", written, said.String())
		}
	}
	for _, alike := range []string{"", "a", " a b \r", "a#b", `"a # b"`, `'a\nb'`, `"a\"\\\$"`, "it's", `"a\b"`, "$HOME"} {
		f(alike, false)
	}
	for _, different := range []string{"a # b", `"a" # b`, " # b", `a\b`, `"a\nb"`, `"a" "b"`, "a\\\nb"} {
		f(different, true)
	}
}

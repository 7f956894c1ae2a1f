package api

import (
	"slices"
	"strings"
	"testing"
)

func TestRemovedPathsStayInTheDirectory(t *testing.T) {
	f := func(want string, paths ...string) {
		t.Helper()
		got, problem := FileRemoval{Paths: paths}.CleanPaths()
		if strings.Join(got, "|") != want || (problem != nil) != (want == "") {
			t.Errorf("%q: got %q and %v, want %q", paths, got, problem, want)
		}
	}
	f("a|b/c|d", "a", "./b//c", "d/")
	f("a/b c|100%|\xff|..a|*", "a%2Fb%20c", "100%25", "%FF", "..a", "*")
	f("")
	f("", slices.Repeat([]string{"a"}, RemovedPathsMax+1)...)
	for _, name := range []string{"", ".", "./", "/", "/a", "%2Fa", "..", "../a", "a/../b", "a/%2E%2E", "a%00", "100%", strings.Repeat("a", RemovedPathMax+1)} {
		f("", "fine", name)
	}
}

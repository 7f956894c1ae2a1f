package doctor

import (
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

func TestMissingFactsAreNotOK(t *testing.T) {
	f := func(name string, edit func(*Facts), checks ...string) {
		t.Helper()
		for _, isEdited := range []bool{false, true} {
			facts := healthy()
			facts.Cluster.Slots = map[api.SlotHealth]int{api.SlotSettled: 256}
			if isEdited {
				edit(facts)
			}
			for _, finding := range Examine(facts) {
				isAllClear := finding.Level == OK && !strings.Contains(finding.What, "not known")
				if slices.Contains(checks, finding.Check) && isAllClear == isEdited {
					t.Errorf("%s is %v: %+v", name, isEdited, finding)
				}
			}
		}
	}
	reported := []string{"copies", "stores", "nodes", "proxies", "files"}
	f("a new leader", func(f *Facts) { f.Nodes.IsPartial = true }, reported...)
	f("proxies yet to be heard", func(f *Facts) { f.Proxies.IsPartial, f.Proxies.Proxies = true, nil }, reported...)
	f("no leader", func(f *Facts) { f.Cluster.Leader = "" }, reported...)
	f("no list of nodes", func(f *Facts) { f.Nodes = nil }, reported...)
	f("no history", func(f *Facts) { f.Changes = nil }, "moves", "history")
	f("a proxy without a build", func(f *Facts) { f.Builds = nil }, "builds")
}

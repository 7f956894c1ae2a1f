package plan

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

// Builds as machines describe them.
const (
	buildOfLevel13 = `{"version": "0.1.0"}`
	buildOfLevel15 = `{"version": "0.1.0", "level": 15}`
	earlyOfLevel16 = `{"version": "0.1.0", "level": 16, "time": "2027-01-05T13:24:46Z"}`
	oldestBuild    = `{"version": "0.1.0", "level": 16, "time": "2027-01-05T13:57:49Z"}`
	undatedBuild   = `{"version": "0.1.0", "level": 16}`
	buildOfLevel17 = `{"version": "0.1.0", "level": 17}`
)

// upgrading returns the input for machines that have one build, and are to get another.
func upgrading(count int, running, wanted string) *Input {
	in := applied(min(count, 3))
	for number := 4; number <= count; number++ { // these have no member
		m := machine(number)
		in.Machines = append(in.Machines, m)
		in.Facts[m.Name] = emptyFacts("data node-" + m.Name + "\nidentity " + identity(m) + "\nactive " + in.nodeUnit(m))
		in.Cluster.NodeList.Nodes = append(in.Cluster.NodeList.Nodes, api.Node{ID: api.NodeID(m.Name), Address: m.At(PortNode), Status: api.NodeUp})
	}
	for name, f := range in.Facts {
		f.lines["build"], f.lines["installed"] = []string{running}, []string{"old"}
		in.Packages[name] = Package{Name: "new.deb", Digest: "new", Build: ParseBuild("build " + wanted)}
	}
	return in
}

func TestCheckReleases(t *testing.T) {
	const refusal, accepted = "older than the release f6cd4ee1, so this build cannot", "<nil>"
	f := func(running, wanted string, change func(*Input), want string) {
		t.Helper()
		in := upgrading(3, running, wanted)
		change(in)
		if got := fmt.Sprint(in.CheckReleases()); !strings.Contains(got, want) {
			t.Errorf("from %s to %s: got %s, want %q", running, wanted, got, want)
		}
	}
	same := func(*Input) {}
	f(oldestBuild, buildOfLevel17, same, accepted)
	f(undatedBuild, buildOfLevel17, same, accepted)
	f(buildOfLevel17, oldestBuild, same, accepted)
	f(buildOfLevel13, oldestBuild, same, accepted)
	f(buildOfLevel13, buildOfLevel17, same, "the processes on m1, m2, m3 are "+refusal)
	f(buildOfLevel15, buildOfLevel17, same, "go by way of f6cd4ee1")
	f(earlyOfLevel16, buildOfLevel17, same, "or stop all processes first")
	f(buildOfLevel15, buildOfLevel17, func(in *Input) {
		in.dropFirst()
		in.Facts["m2"].lines["active"], in.Facts["m3"].lines["active"] = nil, []string{"stead-snapshot"}
	}, "on m1 are "+refusal)
	f(buildOfLevel17, "", func(in *Input) { // only one machine is left to do, and it leaves
		in.dropFirst()
		in.Facts["m1"].lines["build"] = []string{buildOfLevel15}
		in.Facts["m2"].lines["installed"], in.Facts["m3"].lines["installed"] = []string{"new"}, []string{"new"}
	}, "on m1 are "+refusal)
	f(oldestBuild, buildOfLevel17, func(in *Input) { in.add(4); in.dropFirst(); in.kill("m1") }, accepted)
	f(buildOfLevel17, buildOfLevel15, same, "new.deb is older than the release f6cd4ee1")
}

// TestUpgradeOfStoppedMachines: no process starts before its machine has the new binary.
func TestUpgradeOfStoppedMachines(t *testing.T) {
	in := upgrading(4, buildOfLevel13, buildOfLevel17)
	for _, f := range in.Facts {
		f.lines["active"] = nil
	}
	if err := in.CheckReleases(); err != nil {
		t.Fatal(err)
	}
	cluster := in.Cluster
	in.Cluster = nil
	expectPlan(t, in, "m1: install", "m1: start the member", "m2: install", "m2: start the member", "m3: install", "m3: start the member", "have a leader")

	in.Cluster = cluster
	for _, m := range in.Founders() {
		f := in.Facts[m.Name]
		f.lines["build"], f.lines["installed"] = []string{buildOfLevel17}, []string{"new"}
	}
	if err := in.CheckReleases(); err != nil { // the apply may be interrupted here
		t.Fatal(err)
	}
	p := expectPlan(t, in, "1  m1: start the node", "m4: install", "m4: start the node", "m1: start the proxy", "m4: start the proxy")
	if question := p.Question(); question != "" {
		t.Errorf("the plan asks: %s", question)
	}
}

func TestNoWayBackFromAHigherLevel(t *testing.T) {
	in := upgrading(3, buildOfLevel17, oldestBuild)
	for level, isRefused := range map[int]bool{16: false, 17: true} {
		in.Cluster.Cluster.Level = level
		if err := in.CheckLevel(); (err != nil) != isRefused {
			t.Errorf("at level %d: %v", level, err)
		}
	}
}

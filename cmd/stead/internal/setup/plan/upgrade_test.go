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
	buildOfLevel16 = `{"version": "0.1.0", "level": 16, "time": "2027-01-05T13:57:49Z"}`
	earlyOfLevel17 = `{"version": "0.1.0", "level": 17, "time": "2027-01-08T13:24:46Z"}`
	oldestBuild    = `{"version": "0.1.0", "level": 17, "time": "2027-01-09T12:20:43Z"}`
	undatedBuild   = `{"version": "0.1.0", "level": 17}`
	laterBuild     = `{"version": "0.1.0", "level": 17, "time": "2027-01-10T00:00:00Z"}`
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
	const refusal, accepted = "older than the release 16ecb586, so this build cannot", "<nil>"
	f := func(running, wanted string, change func(*Input), want string) {
		t.Helper()
		in := upgrading(3, running, wanted)
		change(in)
		if got := fmt.Sprint(in.CheckReleases()); !strings.Contains(got, want) {
			t.Errorf("from %s to %s: got %s, want %q", running, wanted, got, want)
		}
	}
	same := func(*Input) {}
	f(oldestBuild, laterBuild, same, accepted)
	f(undatedBuild, laterBuild, same, accepted)
	f(laterBuild, oldestBuild, same, accepted)
	f(buildOfLevel13, laterBuild, same, "the processes on m1, m2, m3 are "+refusal)
	f(buildOfLevel16, laterBuild, same, "go by way of 16ecb586")
	f(earlyOfLevel17, laterBuild, same, "or stop all processes first")
	f(buildOfLevel16, laterBuild, func(in *Input) {
		in.dropFirst()
		in.Facts["m2"].lines["active"], in.Facts["m3"].lines["active"] = nil, []string{"stead-snapshot"}
	}, "on m1 are "+refusal)
	f(laterBuild, "", func(in *Input) { // only one machine is left to do, and it leaves
		in.dropFirst()
		in.Facts["m1"].lines["build"] = []string{buildOfLevel16}
		in.Facts["m2"].lines["installed"], in.Facts["m3"].lines["installed"] = []string{"new"}, []string{"new"}
	}, "on m1 are "+refusal)
	f(oldestBuild, laterBuild, func(in *Input) { in.add(4); in.dropFirst(); in.kill("m1") }, accepted)
	f(laterBuild, buildOfLevel16, same, "new.deb is older than the release 16ecb586")
}

// TestUpgradeOfStoppedMachines: no process starts before its machine has the new binary.
func TestUpgradeOfStoppedMachines(t *testing.T) {
	in := upgrading(4, buildOfLevel13, laterBuild)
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
		f.lines["build"], f.lines["installed"] = []string{laterBuild}, []string{"new"}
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
	in := upgrading(3, laterBuild, oldestBuild)
	for level, isRefused := range map[int]bool{17: false, 18: true} {
		in.Cluster.Cluster.Level = level
		if err := in.CheckLevel(); (err != nil) != isRefused {
			t.Errorf("at level %d: %v", level, err)
		}
	}
}

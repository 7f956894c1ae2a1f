package plan

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

func machine(number int) spec.Machine {
	return spec.Machine{Name: fmt.Sprint("m", number), Address: fmt.Sprint("10.0.0.", number)}
}

func emptyFacts(more string) *Facts {
	return ParseFacts("time 0\nhas systemd\n"+more, time.Unix(0, 0), time.Unix(0, 0))
}

// applied returns the input for up to three machines that are equal to their file.
func applied(count int) *Input {
	in := &Input{
		Layout: &Layout{Spec: &spec.Spec{Sections: map[string]spec.Section{}}, CA: "ca"}, WasFounded: true,
		Facts: map[string]*Facts{}, Packages: map[string]Package{}, Cluster: &Cluster{},
	}
	for i := range count {
		in.Machines = append(in.Machines, machine(i+1))
	}
	c := in.Cluster
	c.Kinds, c.Settings = []api.Kind{api.KindKV}, api.Settings{State: api.StateManaged, SlotBits: 8, Replicas: min(count, 2), Keys: []string{"query:a"}, NoKey: api.NoKeyReject}
	for _, m := range in.Machines {
		files, units := in.Files(m, in.Machines)
		f := emptyFacts("data control\ndata node-" + m.Name + "\nidentity " + identity(m))
		f.write(append(files, snapshotFiles...))
		f.lines["has"] = append(f.lines["has"], "timer")
		f.lines["active"], in.Facts[m.Name] = units, f
		c.NodeList.Nodes = append(c.NodeList.Nodes, api.Node{Registration: api.Registration{ID: api.NodeID(m.Name), Address: m.At(PortNode)}.WithKind(api.KindKV), Status: api.NodeUp})
		c.MemberList.Members = append(c.MemberList.Members, api.Member{Name: m.Name, Voter: true, Alive: true})
	}
	return in
}

func (in *Input) set(section, name string, values ...string) {
	in.Sections[section] = append(in.Sections[section], spec.Setting{Name: name, Values: values, Line: 7})
}

func (in *Input) add(number int) {
	in.Machines, in.Facts[machine(number).Name] = append(in.Machines, machine(number)), emptyFacts("")
}

func (in *Input) dropFirst() { in.Leaving, in.Machines = in.Machines[:1], in.Machines[1:] }

func (in *Input) kill(name string) {
	in.Cluster.node(name).Status, in.Cluster.member(name).Alive, in.Facts[name] = api.NodeDown, false, nil
}

// expectPlan checks that a plan has some texts, in their order.
func expectPlan(t *testing.T, in *Input, wanted ...string) Plan {
	t.Helper()
	p, err := Make(*in)
	rest, found := p.String(), false
	for _, want := range wanted {
		if _, rest, found = strings.Cut(rest, want); err != nil || !found {
			t.Errorf("%q is not in its place: %v\n%s", want, err, p)
			break
		}
	}
	return p
}

func TestOrderOfSteps(t *testing.T) {
	f := func(machines int, change func(*Input), wanted ...string) {
		t.Helper()
		in := applied(machines)
		change(in)
		expectPlan(t, in, wanted...)
	}
	f(3, func(*Input) {}, "nothing to change")
	f(3, func(in *Input) { in.Machines[0], in.Machines[2] = in.Machines[2], in.Machines[0] }, "nothing to change")
	f(3, func(in *Input) { in.Cluster.Settings.Replicas = 3 }, "nothing to change")
	f(3, func(in *Input) { in.add(4) }, "1  m4: write new", "2  m4: start the node", "3  m4: start the proxy", "4  m4: save a snapshot", "5  wait")
	f(1, func(in *Input) { in.add(2); in.add(3) }, "m3: give the member a vote", "m3: start the node", "replicas=2", "m1: replace the proxy", "m1: restart the node")
	f(1, func(in *Input) { in.add(2); in.dropFirst() }, "m2: give the member a vote", "m2: start the node", "m1: move all", "m1: remove the member")
	f(3, func(in *Input) { in.Cluster.Settings.Replicas = 3; in.dropFirst(); in.kill("m1") }, "replicas=2", "m2: restart the node")
	f(2, (*Input).dropFirst, "m2: restart the node", "replicas=1", "m1: move all")
	f(3, func(in *Input) { in.add(4); in.dropFirst(); in.kill("m1") }, "m1: remove the lost member", "m4: give the member", "m1 is gone")
	f(3, func(in *Input) { in.kill("m2"); in.Facts["m2"] = emptyFacts("") }, "m2: remove the lost node", "m2: start the member", "m2: start the node")
	f(3, func(in *Input) { in.Packages = map[string]Package{"m1": {Digest: "new"}, "m2": {Digest: "new"}} },
		"m1: install", "m1: restart the member", "m2: install", "m2: restart the member", "m2: replace the proxy", "m1: restart the node")
	f(3, func(in *Input) { in.set(spec.Node, "ttl", "5s"); in.Cluster.node("m3").Status = api.NodeDown }, "1  m3: restart the node", "2  m1: restart")
	f(3, func(in *Input) { in.Facts["m2"].lines["pending"] = []string{"stead-control.restart"} }, "1  m2: restart the member", "2  wait")
	f(3, func(in *Input) { in.set(spec.Control, "keys", "query:a", "query:b") }, "4  set keys=query:a,query:b", "5  wait")
	f(3, func(in *Input) {
		in.Cluster.Settings.Replicas = 3
		in.set(spec.Control, "replicas", "2")
		in.dropFirst()
		in.kill("m1")
	}, "replicas=2", "m2: restart the node")
	f(3, func(in *Input) { in.Cluster.Kinds = []api.Kind{api.KindPlain} }, "set kind=kv")
	f(3, func(in *Input) { in.Machines[0].Zone, in.Cluster.Settings.NoKey = "b", api.NoKeyAny }, "m1 keeps its zone", "no-key stays any")
	f(3, func(in *Input) { in.Cluster = nil }, "1  wait until the members have a leader")
	f(3, func(in *Input) { in.Machines[1].Address = "10.0.0.9" }, "m2: write new", "m2: restart the member", "m2: restart the node", "m1: restart the node")
	f(1, func(in *Input) { in.Machines[0].Address, in.Cluster = "10.0.0.9", nil }, "m1: restart the member", "wait until the members")
	f(1, func(in *Input) { in.Facts["m1"].lines["loopback-port"] = []string{"8081"} }, "nothing to change")
	f(1, func(in *Input) {
		in.Facts["m1"].lines["port"] = []string{"8081"}
		in.set(spec.Proxy, "admin-listen", ":8082")
	}, "m1: restart the proxy for proxy.env")
}

func TestRecovery(t *testing.T) {
	f := func(machines, lost int, change func(*Input), wanted ...string) {
		t.Helper()
		in := applied(machines)
		in.Recovers, in.FormerMembers, in.ClusterID, in.Cluster.Cluster.Cluster = true, in.Founders(), "c", "c"
		for _, m := range in.Machines[:lost] {
			in.kill(m.Name)
		}
		in.Leaving, in.Machines = in.Machines[:lost], in.Machines[lost:]
		change(in)
		expectPlan(t, in, wanted...)
	}
	withoutMember := func(in *Input) {
		in.Facts["m2"].lines["data"] = []string{"node-m2"}
		in.Facts["m2"].lines["snapshot"] = []string{"c-20270102T000000Z.snapshot", "c-20270101T000000Z.snapshot", "d-20270103T000000Z.snapshot"}
	}
	slots := func(health api.SlotHealth) func(*Input) {
		return func(in *Input) { in.Cluster.Slots = map[api.SlotHealth]int{health: 1} }
	}
	f(3, 0, func(*Input) {}, "nothing to change")
	f(3, 1, func(*Input) {}, "1  m1: remove the lost node")
	f(3, 1, func(in *Input) { in.Cluster = nil }, "1  wait until the members have a leader")
	f(3, 2, func(in *Input) { in.Cluster = nil }, "m1 is off", "m2 is off", "m3: continue with this member alone", "m3: start the member")
	f(3, 2, func(in *Input) { in.Cluster, in.Recovers = nil, false }, "run stead setup apply --recover")
	f(3, 2, slots(api.SlotRecovering), "m3: restart the node", "m3: give up all nodes except m3")
	f(3, 1, slots(api.SlotStranded), "2  have the nodes report", "give up all nodes except m2, m3")
	f(2, 1, func(in *Input) { withoutMember(in); in.Cluster = nil }, "m2: stop the node", "m2: found the cluster")
	f(3, 1, func(in *Input) { withoutMember(in); in.ClusterID, in.Cluster.Cluster.Cluster = "c", "empty" },
		"m2: stop the node", "m3: stop the node", "m2: restore the snapshot of 2027-01-02", "m2: start the node", "give up")
	f(3, 0, func(in *Input) { in.Recovers, in.Facts["m3"].lines["has"] = false, []string{"systemd", "recovery"} }, "1  m3: fill the lost slots")
}

func TestRefusals(t *testing.T) {
	f := func(change func(*Input), want string) {
		t.Helper()
		in := applied(3)
		change(in)
		if p, err := Make(*in); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q\n%s", err, want, p)
		}
	}
	f(func(in *Input) { in.set(spec.Control, "slots", "512") }, "stead.toml:7: slots is 256")
	f(func(in *Input) { in.set(spec.Control, "groups", "8") }, "groups is 0 since the cluster was founded")
	f(func(in *Input) { in.set(spec.Control, "keys", "query:b") }, "stead cluster set --force 'keys=query:b'")
	f(func(in *Input) { in.Command = []string{"app"}; in.set(spec.Node, "per-key", "true") }, "of kind kv")
	f(func(in *Input) { in.set(spec.Node, "confine", "true") }, "m3 lacks Linux 6.12")
	f(func(in *Input) {
		in.set(spec.Node, "sandbox", "true")
		in.Facts["m2"].lines["has"] = []string{"systemd", "apparmor"}
	}, "m2 has AppArmor, which forbids sandboxes; to allow them, run there as root:\n  apt-get")
	f(func(in *Input) {
		in.set(spec.Node, "sandbox", "true")
		in.Facts["m2"].lines["bubblewrap"] = []string{"0.6.3"}
	}, "m2 has only bubblewrap 0.6.3, which is too old")
	f(func(in *Input) {
		in.set(spec.Node, "sandbox", "true")
		in.set(spec.Image, "image", "notes.tar")
		in.Facts["m2"].lines["has"] = []string{"systemd", "apparmor", "namespaces"}
		in.Facts["m2"].lines["denies"] = []string{"capabilities"}
	}, "m2 has AppArmor, which forbids images")
	f(func(in *Input) { in.Facts["m1"].lines["loopback-port"] = []string{"80"} }, "m1 has another program on port 80")
	f(func(in *Input) { in.ClusterID = "earlier" }, "is /var/lib/stead mounted")
	f(func(in *Input) { in.Facts["m1"].digests[VariablesPath] = "00" }, "m1 has variables")
	f(func(in *Input) { in.Machines = in.Machines[1:] }, "m1, which was never applied")
	f(func(in *Input) { in.dropFirst(); in.Facts["m1"] = nil }, "m1 still runs")
	f(func(in *Input) { in.Facts["m1"] = emptyFacts("") }, "m1 still runs")
	f(func(in *Input) {
		in.dropFirst()
		in.kill("m1")
		in.Cluster.Slots = map[api.SlotHealth]int{api.SlotStranded: 3}
	}, "last replica of 3 slots")
	f(func(in *Input) {
		in.dropFirst()
		in.kill("m1")
		in.Cluster.Slots = map[api.SlotHealth]int{api.SlotRecovering: 3}
	}, "apply --recover")
	f(func(in *Input) { in.Facts["m1"] = ParseFacts("time 100", time.Unix(0, 0), time.Unix(10, 0)) }, "clock that is 1m30s")
	f(func(in *Input) { in.Cluster, in.Machines = nil, nil; in.add(4) }, "--new-cluster")
	f(func(in *Input) { in.Facts["m2"].lines["version"] = []string{"stead 99.0.0 go1"} }, "m2 has a later stead")
	archive := &api.ArchiveSettings{URL: "s3://a", KeyID: "1"}
	f(func(in *Input) { in.Cluster.Archive.Settings = archive }, "stead archive disable")
	f(func(in *Input) { in.Cluster.Archive.Settings, in.Archive.URL = archive, archive.URL }, "archive.key lacks")
}

func TestCheckOwner(t *testing.T) {
	f := func(facts, want string) {
		t.Helper()
		if err := applied(1).CheckOwner(machine(1), emptyFacts(facts)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", facts, err, want)
		}
	}
	f("", "<nil>")
	f("data control", "has not made")
	f("file 00  "+CAPath, "another cluster")
	f("file 00  "+SealKeyPath, "another seal.key")
	f("identity m2 at 10.0.0.1", "was set up as m2")
	f("identity m1 at 10.0.0.2", "<nil>")
}

func TestShellsReadWordsAsText(t *testing.T) {
	const text = "it's \"$HOME\" `echo no` \\ \n; *"
	got, err := exec.Command("sh", "-c", Library+Variable("V", text)+Call("printf", "%s|", text, "")+`printf %s "$V"`).Output()
	if err != nil || string(got) != text+"||"+text {
		t.Errorf("got %q, %v", got, err)
	}
}

// TestKeyRuleSpellings: a file whose rules the cluster has stored in another spelling changes nothing.
func TestKeyRuleSpellings(t *testing.T) {
	f := func(level int, stored, file, want string) {
		t.Helper()
		in := applied(1)
		in.Cluster.Cluster.Level, in.Cluster.Settings.Keys = level, strings.Fields(stored)
		in.set(spec.Control, "keys", strings.Fields(file)...)
		plan, err := Make(*in)
		got := fmt.Sprint(err)
		if err == nil {
			got = plan.String()
		}
		if !strings.Contains(got, want) || want == "" && strings.Contains(got, "keys=") {
			t.Errorf("%s over %s: got %s, want %q", file, stored, got, want)
		}
	}
	f(16, "query:a", "query:a", "")
	f(17, "query:a", "query:a", "")
	f(17, "query:a", "query:a+plus", "")
	f(17, "query:a+space", "query:a", "")
	f(17, "path:/t/{key}/{rest...}", "path:/t/{key}/", "")
	f(17, "query:a+space", "query:a query:b", "set keys=query:a,query:b")
	f(17, "query:a", "query:a+space", "--force 'keys=query:a+space'")
	f(17, "query:a+space", "query:a+plus", "--force 'keys=query:a+plus'")
}

func TestOnlyRoomsAreDrainedForRestarts(t *testing.T) {
	f := func(kind api.Kind, timeout time.Duration, wantDrains int, note string) {
		t.Helper()
		in := applied(3)
		in.set(spec.Node, "ttl", "5s")
		if kind == api.KindRooms {
			in.set(spec.Node, "move-when-idle", "2m")
			in.Command, in.Cluster.Settings.State, in.Cluster.Settings.Replicas = []string{"game"}, api.StateHooks, 1
		}
		in.DrainTimeout, in.Cluster.node("m3").Status = timeout, api.NodeDown
		for i, node := range in.Cluster.NodeList.Nodes {
			in.Cluster.NodeList.Nodes[i].Registration = node.WithKind(kind)
			facts := in.Facts[string(node.ID)]
			facts.lines["active"] = append(facts.lines["active"], in.nodeUnit(in.Machines[i]))
		}
		drains := 0
		for _, step := range expectPlan(t, in, note).Steps {
			if strings.Contains(step.Drain, Call("probe", "rooms", step.Machine)) {
				drains++
			}
		}
		if drains != wantDrains {
			t.Errorf("%s with %v: %d drains, want %d", kind, timeout, drains, wantDrains)
		}
	}
	f(api.KindRooms, time.Hour, 2, "drained for at most 1h0m0s")
	f(api.KindRooms, 0, 0, "")
	f(api.KindKV, time.Hour, 0, "")
}

package plan

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/nodesync/decide"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

const (
	notesTable  = "[services.notes]\nroutes = ['notes.test']\ncommand = ['app', '{port}', '{data}']\nsqlite = '{key}.db'\nport = 7510\n"
	assetsTable = "[services.assets]\nroutes = ['/assets']\nstateless = true\ncommand = ['files']\nmachines = ['m2', 'm3']\n"
	pagesTable  = "[services.pages]\nroutes = ['www.test']\ncache = true\nnodes = ['c1 10.0.0.7:6081', 'c2 10.0.0.8:6081']\n"
	allTables   = "[node]\n" + notesTable + assetsTable + pagesTable
)

// edit gives the input a file with these tables, and the same machines.
func (in *Input) edit(t *testing.T, tables string) {
	t.Helper()
	text := "[machines]\n"
	for _, m := range in.Machines {
		text += fmt.Sprintf("%s = '%s'\n", m.Name, m.Address)
	}
	s, err := spec.Parse([]byte(text + tables))
	if err != nil {
		t.Fatal(err)
	}
	in.Spec, in.Layouts = s, nil
	for _, added := range s.Added {
		l := &Layout{Spec: added, CA: in.CA}
		for _, server := range added.Sections[spec.Service].Find("nodes").Values {
			id, address, _ := strings.Cut(server, " ")
			l.Servers = append(l.Servers, decide.Server{ID: api.NodeID(id), Address: address})
		}
		in.Layouts = append(in.Layouts, l)
	}
}

// appliedWith returns the input for three machines that are equal to a file with these tables.
func appliedWith(t *testing.T, tables string) *Input {
	t.Helper()
	in := applied(3)
	in.edit(t, tables)
	c := in.Cluster
	c.Cluster.Level, c.Settings.Service, c.Services, c.Added = api.ServicesLevel, "default", []string{"default"}, map[string]*Cluster{}
	c.Routes, _ = in.Routes()
	c.NodeList.Nodes = nodesOf(in.Layout)
	for _, l := range in.Layouts {
		add := api.ServiceAdd{Name: l.Name, Stateless: l.IsStateless(), Cache: l.Sections[spec.Control].IsOn("cache"), State: l.State()}
		added := &Cluster{NodeList: api.NodeList{Nodes: nodesOf(l)}, MemberList: c.MemberList}
		added.Settings, _ = add.Settings()
		added.Settings.Replicas, _ = l.Replicas(api.Settings{})
		added.Routes, _ = l.Routes()
		c.Services, c.Added[l.Name] = append(c.Services, l.Name), added
	}
	for _, m := range in.Machines {
		f := emptyFacts("has timer\nhas nft\ndata control\nidentity " + identity(m))
		files, units := in.Files(m, in.Machines)
		f.write(append(files, snapshotFiles...))
		for _, l := range slices.DeleteFunc(in.WithAdded(), func(l *Layout) bool { return !l.runsOn(m.Name) }) {
			f.lines["data"] = append(f.lines["data"], "node-"+instance(l.Name, m.Name))
			if l.IsAdded() {
				f.lines["service"] = append(f.lines["service"], l.Name)
			}
		}
		f.lines["active"], in.Facts[m.Name] = units, f
	}
	in.Applied, in.Now, in.Modified = (&history{in: in, wishes: in.wishes()}).baseline().Completed(), time.Time{}, func(string) time.Time { return time.Time{} }
	return in
}

func nodesOf(l *Layout) (nodes []api.Node) {
	for _, m := range l.NodeMachines() {
		nodes = append(nodes, api.Node{Registration: api.Registration{ID: api.NodeID(m.Name), Address: m.At(l.nodePort())}.WithKind(l.Kind()), Status: api.NodeUp})
	}
	for _, server := range l.Servers {
		meta := map[string]string{api.MetaSource: "file:" + serversPath}
		nodes = append(nodes, api.Node{ID: server.ID, Address: "http://" + server.Address, Lease: api.LeaseNone, Meta: meta, Status: api.NodeUp})
	}
	return nodes
}

// expectSteps checks all steps of a plan.
func expectSteps(t *testing.T, in *Input, wanted ...string) Plan {
	t.Helper()
	p, err := Make(*in)
	matches := func(step Step, want string) bool { return strings.HasPrefix(step.Title, want) }
	if err != nil || !slices.EqualFunc(p.Steps, wanted, matches) {
		t.Errorf("got %v\n%swant %q", err, p, wanted)
	}
	return p
}

func TestServicesChangeAlone(t *testing.T) {
	f := func(before, after string, wanted ...string) Plan {
		t.Helper()
		in := appliedWith(t, before)
		in.edit(t, after)
		return expectSteps(t, in, wanted...)
	}
	change := func(old, next string) string { return strings.Replace(allTables, old, next, 1) }
	if p := f(allTables, pagesTable+assetsTable+notesTable+"[node]"); len(p.Notes)+len(p.Changes) > 0 {
		t.Errorf("a file that is applied gets\n%s", p)
	}
	f(notesTable, notesTable)
	f(allTables, change("'app'", "'app2'"),
		"service notes: m1: restart the node", "service notes: m2: restart", "service notes: m3: restart", "service notes: wait")
	f(allTables, change("port = 7510", "port = 7510\nmin-in-sync = 1"), "service notes: set min-in-sync=1", "service notes: wait")
	f("[node]\n"+notesTable, "[node]\n"+notesTable+pagesTable,
		"add the service pages", "service pages: register the static nodes", "wait", "service pages: wait", "service pages: set routes=www.test")
	f("[node]\n", "[node]\n"+assetsTable,
		"m2: add the user stead_assets", "m2: start the filter", "m3: add the user", "m3: start the filter", "add the service assets, with nodes at port",
		"service assets: m2: start the node", "service assets: m3: start the node", "wait", "service assets: wait", "service assets: set routes=/assets")
	f(allTables, change("['m2', 'm3']", "['m1', 'm3']"),
		"m1: add the user", "m1: restart the filter", "service assets: m1: start the node", "service assets: m2: move all slots away",
		"service assets: m2: remove the node", "service assets: m2: remove the node's settings", "m2: restart the filter", "wait", "service assets: wait")
	f(allTables, change("'c2 10.0.0.8:6081'", "'c3 10.0.0.9:6081'"),
		"service pages: register the static nodes", "service pages: remove the static node c2", "service pages: wait")
	f(allTables, change("10.0.0.8", "10.0.0.9"), "service pages: register the static nodes", "service pages: wait")
	f(allTables, allTables+"check = '/up'", "service pages: register the static nodes", "service pages: wait")
	f(allTables, "[control]\nroutes = ['WWW.test/']\n"+change("['www.test']", "['shop.test']"),
		"service pages: set routes=", "service pages: set routes=shop.test", "set routes=www.test")
	f(allTables, change("routes = ['www.test']\n", ""))
}

func TestScriptsNameTheirService(t *testing.T) {
	in := appliedWith(t, allTables)
	in.Packages = map[string]Package{"m2": {Digest: "new"}}
	p := expectSteps(t, in, "m2: install", "m2: restart the member", "m2: replace the proxy", "m2: restart the node",
		"service assets: m2: restart the node", "service notes: m2: restart the node", "wait", "service assets: wait", "service notes: wait")
	for i, replicas := range map[int]string{3: "2", 4: "1", 5: "3"} {
		step := p.Steps[i]
		if want := Choose(step.Service) + Ask(in.Machines, "may_restart", "m2", replicas); !slices.Equal(step.Before, []string{want}) {
			t.Errorf("%s waits for %q, want %q", step.Title, step.Before, want)
		}
	}
}

func TestMachineLeavesAllServices(t *testing.T) {
	f := func(isLost bool, wanted ...string) {
		t.Helper()
		in := appliedWith(t, allTables)
		in.dropFirst()
		in.edit(t, allTables)
		if isLost {
			in.kill("m1")
			in.Cluster.Added["notes"].node("m1").Status = api.NodeDown
		}
		if p := expectPlan(t, in, wanted...); p.Question() == "" || strings.Contains(p.String(), "assets: m1") {
			t.Errorf("the plan asks nothing, or concerns a service that m1 never had:\n%s", p)
		}
	}
	f(false, "  m1: move all", "  m1: remove the node", "notes: m1: move all", "notes: m1: remove the node", "m1: stop the proxy", "m1: remove the member")
	f(true, "  m1: remove the lost node", "notes: m1: remove the lost node", "m1: remove the lost member", "m1: dismiss the lost proxy")
}

func TestServicesNeedTheirLevel(t *testing.T) {
	in := appliedWith(t, "")
	in.Cluster.Cluster.Level, in.Packages = api.LevelOldest, map[string]Package{"m3": {Digest: "new"}}
	in.edit(t, "[node]\n"+pagesTable)
	p := expectPlan(t, in, "m3: restart the node", "raise the level to 18", "add the service pages")
	if !strings.Contains(p.Question(), "ends the way back") {
		t.Errorf("the plan asks %q", p.Question())
	}
}

func TestRefusalsOfServices(t *testing.T) {
	f := func(tables string, change func(*Input), want string) {
		t.Helper()
		in := appliedWith(t, allTables)
		in.edit(t, tables)
		change(in)
		if p, err := Make(*in); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q\n%s", err, want, p)
		}
	}
	same := func(*Input) {}
	f("[node]\n"+assetsTable+pagesTable, same, "no longer has [services.notes]")
	f("[node]\n"+assetsTable+pagesTable, func(in *Input) { in.Applied = nil }, "stead services remove notes")
	f("[node]\n"+assetsTable+notesTable, same, "no longer has [services.pages]")
	f(notesTable+assetsTable+pagesTable, same, "to keep these nodes, write [node]")
	f("[node]\n"+assetsTable+pagesTable+notesTable+"slots = 256", same, "service notes: stead.toml:20: slots is 4096 since the service was added")
	f(strings.Replace(allTables, "stateless = true\n", "", 1), same, "stateless is true since")
	f("[node]\n"+notesTable+pagesTable+"[services.assets]\nstateless = true\nnodes = []", same, "cannot change to static nodes")
	f(allTables, func(in *Input) { delete(in.Cluster.Added, "notes") }, "no such service, but m1 has data of it")
	f(allTables, func(in *Input) { in.Facts["m1"].lines["port"] = []string{"7511"} }, "port 7511; below [services.notes], port can")
	f(allTables, func(in *Input) { in.Facts["m1"].lines["has"] = []string{"systemd"} }, "m1 lacks the program nft")
	f(allTables+"[services.apps]\ncommand = ['app']\nper-key = true\nno-isolation = true", same, "m1 has other services, which could connect")
	f(allTables, func(in *Input) {
		in.Cluster.Added["notes"].Slots, in.Cluster.Added["notes"].node("m1").Status = map[api.SlotHealth]int{api.SlotStranded: 3}, api.NodeDown
		in.Facts["m1"].lines["data"] = []string{"control", "node-m1"}
	}, "service notes: m1 is down, and may have the last replica of 3 slots")
}

func TestRemovedServiceKeepsItsData(t *testing.T) {
	in := appliedWith(t, allTables)
	in.Cluster.Services = []string{"default", "notes", "pages"}
	in.edit(t, "[node]\n"+notesTable+pagesTable)
	p := expectSteps(t, in, "m2: remove the settings and keys of assets; the data stays", "m3: remove the settings",
		"m2: restart the filter", "m3: restart the filter", "wait")
	if !slices.Equal(p.Changes, []string{"service assets: is removed"}) || strings.Contains(fmt.Sprint(p.Settings), "assets") {
		t.Errorf("the changes are %q, and the record has %v", p.Changes, p.Settings)
	}
}

func TestFirstServiceWithoutNodes(t *testing.T) {
	in := appliedWith(t, allTables)
	in.Cluster.NodeList.Nodes, in.Cluster.Settings.State, in.Cluster.Settings.Replicas = nil, api.StateNone, 1
	in.edit(t, notesTable+assetsTable+pagesTable)
	expectSteps(t, in, "m1: remove the node's settings", "m2: remove the node's settings", "m3: remove the node's settings")
}

func TestRecoveryOfOneService(t *testing.T) {
	in := appliedWith(t, allTables)
	in.dropFirst()
	in.edit(t, allTables)
	in.kill("m1")
	notes := in.Cluster.Added["notes"]
	in.Recovers, notes.Slots, notes.node("m1").Status, notes.Services = true, map[api.SlotHealth]int{api.SlotStranded: 1}, api.NodeDown, in.Cluster.Services
	expectSteps(t, in, "m2: check that m1 is off", "service notes: have the nodes report", "service notes: m2: restart", "service notes: m3: restart",
		"service notes: m2: give up all nodes except m2, m3")
}

// TestPlacesNeverChange: installed clusters have these users and ports.
func TestPlacesNeverChange(t *testing.T) {
	f := func(name, want string) {
		t.Helper()
		l := &Layout{Spec: &spec.Spec{Name: name}}
		if got := fmt.Sprint(l.User(), " ", l.nodeUnit(machine(1)), " ", l.nodePort()); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	f("", "stead stead-node@m1 7500")
	f("keys", "stead_keys stead-node@keys-m1 20544")
	long := strings.Repeat("a", 31)
	f(long+"b", "stead_aaaaaaaaaaaaaaaa_c206e078 stead-node@"+long+"b-m1 22708")
	f(long+"c", "stead_aaaaaaaaaaaaaaaa_425b5126 stead-node@"+long+"c-m1 29804")
}

func TestServicesShareNoFile(t *testing.T) {
	in := appliedWith(t, allTables+"[services.kv]\n[services.kv.archive]\nurl = 's3://kv'")
	files, _ := in.Files(machine(2), in.Machines)
	contents := map[string]string{}
	for _, file := range files {
		if _, isThere := contents[file.Path]; isThere {
			t.Errorf("%s is written twice", file.Path)
		}
		contents[file.Path] = file.Content
	}
	f := func(path string, wanted ...string) {
		t.Helper()
		for _, want := range wanted {
			if !strings.Contains(contents[path], want) {
				t.Errorf("%s lacks %q:\n%s", path, want, contents[path])
			}
		}
	}
	f("/etc/systemd/system/stead-program@notes-m2.service.d/10-setup.conf", "User=stead_notes\nGroup=stead_notes\n", "--id m2 ",
		"EnvironmentFile=\nEnvironmentFile=/etc/stead/services/notes/program.env\nEnvironmentFile=/etc/stead/services/notes/service.env\n",
		`"7512" "/var/lib/stead/service-notes-m2"`)
	f("/etc/stead/services/kv/node.env", `STEAD_SERVICE="kv"`, `STEAD_TLS_KEY="/etc/stead/services/kv/node-key.pem"`, `"/etc/stead/services/kv/archive.key"`)
	f(portsPath, fmt.Sprintf(portRule, "7512", "stead_notes"), "stead_assets")
}

func TestDocumentedRulesAreThoseOfSetup(t *testing.T) {
	documented, err := os.ReadFile("../../../../../docs/systemd/ports.nft")
	lines := slices.DeleteFunc(slices.Collect(strings.Lines(string(documented))), func(line string) bool { return strings.Contains(line, "# ") })
	if want := fmt.Sprintf(portRules, fmt.Sprintf(portRule, "8000", "stead_notes")); err != nil || strings.Join(lines, "") != want {
		t.Errorf("got %v\n%s\nwant\n%s", err, documented, want)
	}
}

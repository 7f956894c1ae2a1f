package plan

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// perKey returns the input for one machine whose programs are in sandboxes, with further facts.
func perKey(facts string) *Input {
	in := applied(1)
	in.Command, in.Cluster, in.WasFounded = []string{"app"}, nil, false
	in.set(spec.Node, "per-key", "true")
	in.set(spec.Node, "sandbox", "true")
	in.Facts["m1"] = emptyFacts("has namespaces\nhas bwrap\nhas landlock\nkernel 6.12\n" + facts)
	return in
}

func TestOlderFilesAsk(t *testing.T) {
	var settings Settings
	now := time.Unix(0, 0)
	// f applies files that were written some minutes ago. Each apply takes an hour.
	f := func(person, idle, variables string, age time.Duration, endsWell bool, want string) {
		t.Helper()
		in := perKey("")
		now = now.Add(time.Hour)
		in.Applied, in.Person, in.Now, in.Variables = settings, person, now, variables
		in.Modified = func(string) time.Time { return now.Add(-age * time.Minute) }
		if idle != "" {
			in.set(spec.Node, "idle", idle)
		}
		p := expectPlan(t, in)
		got, _, _ := strings.Cut(strings.Join(p.Changes, "|"), " applied at")
		if got != want || p.Undoes != strings.Contains(want, "UNDOES") || strings.Contains(fmt.Sprint(p.Settings, p), "horse") {
			t.Fatalf("got %q, want %q", got, want)
		}
		if !p.Undoes && endsWell {
			settings = p.Settings.Completed()
		} else if !p.Undoes {
			settings = p.Settings
		}
	}
	f("ann", "", "A=horse1", 1, true, "")
	f("ann", "1m", "A=horse1", 1, true, "[node] idle: not set becomes 1m")
	f("bob", "", "A=horse1", 1, true, "[node] idle: is removed; UNDOES what ann")
	f("bob", "2m", "A=horse1", 90+60, true, "[node] idle: 1m becomes 2m; UNDOES what ann")
	f("bob", "2m", "# B\nA=horse1\n", 1, false, "[node] idle: 1m becomes 2m")
	f("ann", "1m", "A=horse1", 1, true, "[node] idle: 2m becomes 1m; UNDOES what bob")
	f("bob", "1m", "A=horse1", 1, true, "[node] idle: 2m becomes 1m")
	f("bob", "2m", "A=horse2\nB=horse", 1, true, "[node] idle: 1m becomes 2m|variable A: changes|variable B: is added")
	f("bob", "2m", "A=horse1\nB=horse", 1, true, "variable A: changes; UNDOES what bob")
	f("ann", "2m", "A=horse2", 1, true, "variable B: is removed; UNDOES what bob")
}

func TestVariablesOfAnEarlierRelease(t *testing.T) {
	in := perKey("identity m1 at 10.0.0.1\nvariables-written 100\ncontent " + VariablesPath + " QT1uZXc=")
	in.Variables, in.Modified = "A=old", func(string) time.Time { return time.Unix(99, 0) }
	if p := expectPlan(t, in, "variable A: changes; UNDOES what someone", "gets these variables, unless you delete them: A"); !p.Exposes {
		t.Error("the plan does not ask")
	}
}

// TestClustersKeepTheirNetwork has a first machine with some facts, and a new one.
func TestClustersKeepTheirNetwork(t *testing.T) {
	f := func(facts, settings string, change func(*Input), want ...bool) {
		t.Helper()
		in := perKey(facts)
		in.add(2)
		in.Facts["m2"] = perKey("").Facts["m1"]
		for setting := range strings.FieldsSeq(settings) {
			name, value, _ := strings.Cut(setting, "=")
			in.set(spec.Node, name, value)
		}
		change(in)
		if in.confines(machine(1)) != want[0] || in.confines(machine(2)) != want[1] {
			t.Errorf("%s, %s: want %v", facts, settings, want)
		}
	}
	fresh, founded := func(*Input) {}, func(in *Input) { in.WasFounded = true }
	f("", "", fresh, false, false)
	f("", "allow-port=443", fresh, false, false)
	f("", "own-network=false", fresh, true, true)
	f("", "more-ports=true", fresh, true, true)
	f("confine true", "", founded, true, true)
	f("confine true", "allow-port=5432", founded, true, true)
	f("confine true", "own-network=true confine=false", founded, false, false)
	f("confine false", "", founded, false, false)
	f("confine false", "confine=true", founded, true, true)
	f("confine false", "allow-port=443", founded, false, false)
	f("", "", func(in *Input) { in.WasFounded, in.Applied = true, Settings{confineOn("m1"): {Value: "false"}} }, false, false)
	f("", "", func(in *Input) {
		in.WasFounded, in.Rebuilds, in.Applied = true, true, Settings{confineOn("m1"): {Value: "true"}}
	}, true, true)
	f("confine false", "allow-port=443", func(in *Input) { in.WasFounded, in.Cluster = true, applied(1).Cluster }, true, true) // without isolation
}

func TestProgramsGetTheirFilesAndVariables(t *testing.T) {
	in := perKey("named /srv/app/main.py\nnamed /srv/site.yml")
	in.Command = strings.Fields("python3 /srv/app/main.py --config=/srv/site.yml --prefix /api /usr/share/x /srv/shared/y /tmp / /dev/null /srv/{key} a/b")
	in.set(spec.Node, "shared", "/srv/shared/")
	in.Sections[spec.Node] = append(in.Sections[spec.Node], spec.Setting{Name: "env", Values: []string{"A", "B=1"}})
	in.Variables = "A=1\nB=2\nC='3\nD=4'\nSTEAD_TTL=5s\nAWS_SECRET_ACCESS_KEY=x"
	if got := NamedPaths(in.Spec); !slices.Equal(got, []string{"/srv/app/main.py", "/srv/site.yml", "/api"}) {
		t.Errorf("the command names %q", got)
	}
	files := fmt.Sprint(in.nodeFiles(machine(1), in.Machines, in.resolve(machine(1))))
	if want := `"--shared=/srv/shared/" "--shared=/srv/app/main.py" "--shared=/srv/site.yml" "--env=A" "--env=B=1" "--env=C" -- `; !strings.Contains(files, want) {
		t.Errorf("the unit lacks %s:\n%s", want, files)
	}
}

func TestParseVariables(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if variables, err := ParseVariables(text); fmt.Sprint(variables, err) != want {
			t.Errorf("%q: got %q, %v", text, variables, err)
		}
	}
	f("", "map[] <nil>")
	f(" # it's\r\n;x\n\r\n A = 1 \r\nB=\nA=it's", "map[A:it's B:] <nil>")
	f("A=\"1\\\"\nB=2\"\nC=3\\\nD=4\n", "map[A:\"1\\\"\nB=2\" C:3\\\nD=4] <nil>")
	f("A=1\nexport B=2\nC=3", "map[A:1 C:3] line 2 is not NAME=VALUE, without export")
}

func TestRemovingAnotherPersonsVariableAsks(t *testing.T) {
	f := func(person string, isClone, asks bool) {
		t.Helper()
		in := perKey("")
		in.Person, in.Now, in.Variables = "ann", time.Unix(1, 0), "A=1"
		founded := expectPlan(t, in).Settings.Completed()

		in = perKey("")
		in.Applied, in.Person, in.IsClone, in.Variables = founded, person, isClone, "B=2"
		in.Modified = func(string) time.Time { return time.Unix(2, 0) }
		if p := expectPlan(t, in, "variable A: is removed"); p.Undoes != asks {
			t.Errorf("%s, in a clone: %v: the plan is %v", person, isClone, p)
		}
	}
	f("ann", false, false)
	f("bob", false, true)
	f("ann", true, true)
}

func TestBuildThatIsNotNewerAsks(t *testing.T) {
	f := func(running, wanted, digest string, asks bool) {
		t.Helper()
		in := applied(1)
		in.Facts["m1"].lines["build"] = []string{running}
		in.Facts["m1"].lines["build-digest"] = []string{"same"}
		in.Packages["m1"] = Package{Digest: "new", Build: ParseBuild("build " + wanted + "\nbuild-digest " + digest)}
		if p := expectPlan(t, in, "m1: install"); (p.Question() != "") != asks {
			t.Errorf("from %s to %s: the question is %q", running, wanted, p.Question())
		}
	}
	const (
		released = `{"version":"0.1.0"}`
		undated  = `{"version":"0.1.0","level":14}`
		monday   = `{"version":"0.1.0","level":14,"time":"2027-01-04T10:00:00Z"}`
		tuesday  = `{"version":"0.1.0","level":14,"time":"2027-01-05T10:00:00Z"}`
	)
	f(released, undated, "other", false)
	f(monday, tuesday, "other", false)
	f(tuesday, `{"version":"0.2.0","level":14}`, "other", false)
	f(monday, monday, "same", false)
	f(monday, monday, "other", true)
	f(tuesday, monday, "other", true)
	f(undated, monday, "other", true)
	f(monday, released, "other", true)
}

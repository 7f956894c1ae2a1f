//go:build e2e && linux

package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// openTerminal returns both ends of a pseudo-terminal.
func openTerminal(t *testing.T) (keyboard, input *os.File) {
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err == nil {
		t.Cleanup(func() { _ = keyboard.Close() })
		err = unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0)
	}
	number, numberErr := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	if err == nil && numberErr == nil {
		input, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	if input == nil {
		t.Fatal(err, numberErr)
	}
	t.Cleanup(func() { _ = input.Close() })
	return keyboard, input
}

// confirms runs a command at a terminal. When it asks, confirms calls meanwhile, and then agrees.
func (c *releaseCluster) confirms(command string, code int, meanwhile func(), texts ...string) {
	c.t.Helper()
	keyboard, input := openTerminal(c.t)
	run := exec.CommandContext(c.t.Context(), cluster.Binary(c.t), strings.Fields(command)...)
	run.Env, run.Stdin = append(os.Environ(), c.Environment()...), input
	pipe, err := run.StdoutPipe()
	if run.Stderr = run.Stdout; err != nil || run.Start() != nil {
		c.t.Fatal("cannot start stead: ", err)
	}
	lines, output := bufio.NewReader(pipe), ""
	for !strings.HasSuffix(output, "[y/N]") {
		part, err := lines.ReadString(']')
		if output += part; err != nil {
			c.t.Fatalf("stead %s does not ask:\n%s", command, output)
		}
	}
	meanwhile()
	fmt.Fprintln(keyboard, "y")
	rest, _ := io.ReadAll(lines)
	output += string(rest)
	if _ = run.Wait(); run.ProcessState.ExitCode() != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(output, text) }) {
		c.t.Fatalf("stead %s: %v, want exit code %d and %q:\n%s", command, run.ProcessState, code, texts, output)
	}
}

// TestRollbackKeepsToItsPlan: keys change while the operator reads the plan. The job restores only the one that has not.
func TestRollbackKeepsToItsPlan(t *testing.T) {
	t.Parallel()
	c := startArchived(t, 2, "calm", "written", "pinned", "replaced", "late")
	c.run("deploy notes --env PLAN=leaked")
	c.run("deploy notes --env PLAN=new")
	for _, key := range []string{"calm", "written", "pinned", "replaced"} {
		c.want(key+"/add/b", "3|3|a b|new|")
	}
	c.run("programs rollback notes --dry-run", "older values of PLAN", "3 to 2", "as it is")
	c.run("programs rollback notes --with-data --dry-run", "older values of PLAN", "calm", "3 to 2", "from before", "1 write")
	c.confirms("programs rollback notes --with-data", 1, func() {
		c.want("written/add/c", "3|")
		c.run("keys set pinned --release 3")
		c.run("keys delete replaced --yes")
		c.run("keys create replaced --program notes")
		c.want("replaced/add/c", "3|3|c|")
		c.want("late/add/c", "3|")
	}, "skips pinned", "skips replaced", "written", "late", "changed since the plan")
	for key, want := range map[string]string{"calm": "2|2|a|", "written": "3|3|a b c|", "pinned": "3|3|a b|", "replaced": "3|3|c|", "late": "3|3|a c|"} {
		c.want(key+"/", want)
	}
	c.confirms("programs rollback notes --with-data", 0, func() {}, "2 keys to just before")
	c.want("written/add/d", "2|2|a d|")
	c.run("keys delete late --yes")
	c.run("keys create late --program notes")
	c.want("late/add/e", "2|2|e|")

	c.run("programs rollback notes --undo --yes", "2 keys to just before the rollback", "created again")
	for key, want := range map[string]string{"calm": "3|3|a b|", "written": "3|3|a b c|", "late": "3|3|e|"} {
		c.want(key+"/", want)
	}
}

// TestRollbackOfOneKey: the key leaves its release, and keeps its pin. Without one, it gets the next deploy.
func TestRollbackOfOneKey(t *testing.T) {
	t.Parallel()
	c := startArchived(t, 1, "ann", "pinned", "other")
	c.run("deploy notes")
	c.run("keys set pinned --release 2")
	c.want("other/", "2|")
	for _, key := range []string{"ann", "pinned"} {
		command := "programs rollback notes --yes --key " + key
		c.want(key+"/add/b", "2|2|a b|")
		c.run(command, "2 to 1")
		c.want(key+"/add/c", "1|2|a b c|")
		c.run(command, "already")
		c.run(command + " --undo")
		c.want(key+"/", "2|2|a b c|")
		c.run(command+" --with-data", "2 to 1")
		c.want(key+"/", "1|1|a|")
		c.run(command + " --undo")
		c.want(key+"/", "2|2|a b c|")
		c.run(command + " --with-data")
		c.run(command+" --with-data", "already")
	}
	c.run("keys show pinned", "pinned to 2", "rolled back from 2")
	c.want("other/", "2|2|a|")
	c.run("deploy notes")
	c.want("ann/", "3|3|a|")
	c.want("pinned/", "1|1|a|")
	c.refuses("programs rollback notes --yes --key missing", "key_unknown")
	c.refuses("programs rollback notes --yes --key other --undo", "not the last one")

	c.run("keys set ann --release 3")
	c.run("programs rollback notes --yes", "it is pinned")
	c.refuses("keys set ann --release 0", "--force")
}

// TestRollbackPastBrokenRelease: the release before the bad one has never started, but has not failed often enough to be stopped.
func TestRollbackPastBrokenRelease(t *testing.T) {
	t.Parallel()
	c := startArchived(t, 1, "ann")
	c.run("deploy notes --env FAULT=exit")
	c.want("ann/", "1|1|a|")
	wait.For(t, "the report of the failure", func() bool { return len(c.newest().Release.Failures) == 1 })
	c.run("deploy notes --unset FAULT")
	c.want("ann/", "3|3|a|")
	c.run("programs rollback notes --yes", "falls back", "3 to 2, or else 1")
	c.want("ann/", "1|3|a|")
}

// TestAlarmsOfUpgrades: what a release schedules at its start takes effect with its files, or not at all.
func TestAlarmsOfUpgrades(t *testing.T) {
	t.Parallel()
	c := startArchived(t, 1, "ann")
	want := func(names string) {
		t.Helper()
		var got []string
		for _, alarm := range steadCode[api.KeyDetail](t, c.Cluster, 0, "keys", "show", "ann").Alarms {
			got = append(got, fmt.Sprint(alarm.Name, " ", alarm.Status))
		}
		if strings.Join(got, ", ") != names {
			t.Fatalf("the alarms are %q, want %s", got, names)
		}
	}
	c.run("deploy notes --env ALARMS=on")
	c.want("ann/", "2|")
	want("of2 waiting")
	c.run("deploy notes --env FAULT=exit")
	c.want("ann/", "2|")
	want("of2 waiting")

	c.run("deploy notes --dir testdata/versioned --env FAULT=")
	must(t, http.MethodPut, c.url(".stead/alarms/due?key=ann"), []byte(`{"in": 0, "path": "/ann/add/sent"}`)) // it wakes and upgrades the key
	wait.For(t, "the alarm to be sent", func() bool {
		alarms := steadCode[api.KeyDetail](t, c.Cluster, 0, "keys", "show", "ann").Alarms
		return len(alarms) == 1 && alarms[0].Name == "of4"
	})
	c.want("ann/", "4|4|a sent|")
	c.run("programs rollback notes --with-data --yes", "paused")
	want("due paused, of2 waiting")
}

// TestUpgradeWithReleases: a cluster of level 12 has a canary, a pin and a finished rollback. It is stopped and upgraded while clients
// write, and the rollback is undone afterwards.
func TestUpgradeWithReleases(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a, released := newTestArchive(t), cluster.BinaryOf(t, cluster.FirstSetupRelease)
	c := startReleases(t, cluster.Options{Members: 3, Binary: released, NodeArgs: a.nodeArgs()}, 3)
	old := func(command string) {
		run := exec.CommandContext(t.Context(), released, strings.Fields(command)...)
		run.Env = append(os.Environ(), c.Environment()...)
		if output, err := run.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", command, err, output)
		}
	}
	a.enable(t, c.Cluster, "--every", "100ms")
	old(firstRelease)
	old(strings.Replace(firstRelease, "notes", "shop", 1))
	old("keys create ann pinned reused --program shop")
	secret := c.want("ann/add/a", "1|")
	c.want("pinned/add/a", "1|")
	c.want("reused/add/a", "1|")
	old("deploy shop")
	for _, key := range []string{"ann", "pinned", "reused"} {
		c.want(key+"/add/b", "2|2|a b|")
	}
	old("programs rollback shop --with-data --yes")
	old("keys set pinned --release 1")
	old("keys delete reused --yes")
	old("keys create reused --program shop")
	c.want("reused/add/new", "1|1|new|")
	old("keys copy ann copy")
	w := startReleaseWriters(c)
	w.awaitAllOn(1)
	old("deploy notes --canary 50%")

	upgradeAll(t, c.Cluster, c.sidecars)
	c.run("programs rollback shop --undo --dry-run", "1 key to just before", "it is pinned", "created again")
	c.run("programs rollback shop --undo --yes")
	c.run("programs promote notes")
	w.awaitAllOn(2)
	w.stop()
	for key, want := range map[string]string{"ann": "2|2|a b||" + secret, "pinned": "1|1|a|", "reused": "2|2|new|", "copy": "2|2|a|"} {
		if c.want(key+"/", want) == secret && key != "ann" {
			t.Errorf("%s has the secret of ann", key)
		}
	}
	for key, writes := range w.acknowledged {
		words := strings.Fields(strings.Split(string(must(t, http.MethodGet, c.url(key+"/"), nil).body), "|")[2])
		if i := slices.IndexFunc(writes, func(write releaseWrite) bool { return !slices.Contains(words, write.word) }); i >= 0 {
			t.Errorf("%s has lost %v", key, writes[i])
		}
	}
}

// TestOwnDirectories: a directory beside the code belongs to each key, and a link in its place leads nowhere.
func TestOwnDirectories(t *testing.T) {
	c := startEval(t, "{port}", strings.Fields("--sandbox --shared CODE --allow-deploy --allow-exec")...)
	if os.MkdirAll(c.code+"/web/uploads", 0o755) != nil || os.WriteFile(c.code+"/web/uploads/index", []byte("first"), 0o644) != nil {
		t.Fatal("cannot write the release")
	}
	deploy := "deploy eval --dir " + c.code + " --own %s -- /usr/bin/python3 tenant.py {port}"
	exits(t, c.Cluster, 2, fmt.Sprintf(deploy, "../outside"), "relative path")
	exits(t, c.Cluster, 1, fmt.Sprintf(deploy, "missing"), "has no directory")
	exits(t, c.Cluster, 0, fmt.Sprintf(deploy, "web/uploads/"))
	stead(t, c.Cluster, "keys", "set", "acme", "--program", "eval")
	stead(t, c.Cluster, "keys", "create", "other", "--program", "eval")
	c.want("acme", `os.write(os.open("web/uploads/index", os.O_WRONLY | os.O_APPEND), b" and mine")`, "9")
	stead(t, c.Cluster, "keys", "copy", "acme", "copy")
	stead(t, c.Cluster, "deploy", "eval")
	for key, want := range map[string]string{"acme": "first and mine.", "copy": "first and mine.", "other": "first."} {
		c.want(key, `open("web/uploads/index").read() + "."`, want)
	}
	c.want("other", `os.rename("/data/web", "/data/old"), os.mkdir("/data/web"), os.symlink("../old", "/data/web/uploads")`, "None")
	stead(t, c.Cluster, "keys", "restart", "other")
	if got := c.try("other", "1"); got.status == http.StatusOK {
		t.Error("a key has started with a link in place of its directory")
	}
	stead(t, c.Cluster, "keys", "exec", "other", "--", "rm", "web/uploads")
}

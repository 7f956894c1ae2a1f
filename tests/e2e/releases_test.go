//go:build e2e && linux

package e2e

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/browser"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// TestReleases follows a program through canary, rollbacks and pruning, beside the other operations on keys, and with TLS.
func TestReleases(t *testing.T) {
	t.Parallel()
	a := newTestArchive(t)
	c := startReleases(t, cluster.Options{ClientAlarms: true, TLS: true, NodeArgs: a.nodeArgs()}, 2)
	c.refuses("keys create ann --program notes", "no program")
	c.refuses("deploy notes --dir testdata/versioned -- ./typo", "no key has got", "typo")
	c.run(firstRelease, "release 1 of notes: current", "no archive")
	a.enable(t, c.Cluster)
	c.run("keys create plain")
	c.run("keys create ann bob pinned sleeps --program notes --env PLAN=hush")
	for _, key := range []string{"ann", "bob", "pinned", "sleeps"} {
		c.want(key+"/add/a", "1|1|a|hush|")
	}
	c.want("plain/add/a", "0||a||")
	c.run("keys set pinned --release 1")
	got := must(t, http.MethodPut, c.url(".stead/alarms/later?key=ann"), []byte(`{"in": 9000, "path": "/ann/"}`))
	if got.status != http.StatusCreated {
		t.Fatalf("%d %s", got.status, got.body)
	}
	c.upgradeAndRollBack()
	c.rollBackCode()
	c.hideValuesAndPieces(a)
	c.joinAndPrune()
}

func (c *releaseCluster) upgradeAndRollBack() {
	secret := c.want("ann/", "1|")
	c.run("deploy notes --canary 1%", "canary 1%")
	c.run("keys set bob --release 2")
	c.want("bob/add/b", "2|2|a b|")
	c.refuses("keys set bob --release 1", "--force")
	c.refuses("keys set bob --program=", "--force")
	c.run("keys set bob --release 0")
	c.want("bob/", "2|2|a b|")
	c.run("programs promote notes", "release 2 of notes: current")
	c.want("ann/add/b", "2|2|a b|")
	c.want("pinned/add/b", "1|1|a b|")
	c.run("keys exec pinned -- printenv STEAD_RELEASE", "using release 1\n1\n")
	c.run("keys copy ann copy")
	if other := c.want("copy/", "2|2|a b|hush|"); len(secret) != 64 || len(other) != 64 || other == secret {
		c.t.Errorf("a key has the secret %q, and its copy %q", secret, other)
	}
	must(c.t, http.MethodPost, c.url("ann/error"), nil)
	wait.For(c.t, "the error to be counted", func() bool { return c.newest().Errors == 1 })
	if row := c.newest(); row.Keys != 3 || row.Due != 1 || row.Upgraded != 2 {
		c.t.Errorf("%+v", row)
	}
	c.run("keys set ann --env PLAN=pro")
	exits(c.t, c.Cluster, 2, "programs rollback notes --with-data", "2 keys to just before", "4 later writes", "1 key without data", "--yes")
	c.run("programs rollback notes --with-data --yes", "keeps 1 key")
	c.run("programs rollback notes --with-data --yes", "no key is left")
	for key, want := range map[string]string{"ann": "1|1|a|pro|" + secret, "bob": "1|1|a|", "pinned": "1|1|a b|", "copy": "2|2|a b|"} {
		c.want(key+"/", want)
	}
	if counts := listAlarms(c.t, c.Cluster).Counts; counts != (api.AlarmCounts{Waiting: 1}) {
		c.t.Errorf("alarms: %+v", counts)
	}
	c.run("keys set bob --release 1") // the data of release 2 must not come back under this pin
	c.run("programs rollback notes --undo --yes", "it is pinned")
	c.want("ann/", "2|2|a b|pro|"+secret)
	c.want("bob/", "1|1|a|")
	c.run("keys set bob --release 0")
	c.want("bob/", "2|2|a|")
}

func (c *releaseCluster) rollBackCode() {
	c.run("programs rollback notes --yes", "3 keys to older code")
	c.want("ann/add/c", "1|2|a b c|")
	c.run("programs rollback notes --undo --yes")
	c.want("ann/", "2|2|a b c|")
	c.run("programs rollback notes --yes")
	c.want("ann/", "1|2|a b c|")
	c.run("programs rollback notes --with-data --yes")
	c.want("ann/", "1|1|a|")
	moment := restoreMomentNow()
	c.run("keys delete ann --yes")
	c.run("keys create ann")
	c.want("ann/", "0||||")
	c.run("archive restore ann --yes --at "+moment, "old passwords")
	c.want("ann/", "1|1|a|pro|")
}

func (c *releaseCluster) hideValuesAndPieces(a *testArchive) {
	c.run("deploy other --env PLAN=hush -- /usr/bin/python3 -S testdata/versioned/versioned.py {port}")
	c.run("keys set plain --program other")
	c.want("plain/", "1|1|a|hush|")
	c.run("keys each GET /{key}/")
	c.run("keys show bob", "notes, release 1", "PLAN")
	out, secret := c.t.TempDir(), c.want("bob/", "1|")
	c.run("export --directories " + out + "/live/{key}/")
	stead(c.t, c.Cluster, a.exportArgs(out+"/archived", "--all", "--from", a.url)...)
	exported, _ := filepath.Glob(out + "/*/*")
	seen := fmt.Sprint(exported, c.sidecars[0].Output(), c.sidecars[1].Output(), c.Members[0].Output())
	for _, command := range []string{"keys", "keys show bob", "programs", "ring history", "archive history bob"} {
		seen += c.run(command + " -o json")
	}
	for _, hidden := range []string{"hush", secret, "stead-release"} {
		if at := strings.Index(seen, hidden); at >= 0 {
			c.t.Errorf("operators see %s", seen[max(0, at-200):at+len(hidden)])
		}
	}
	c.refuses(fmt.Sprintf("keys delete --yes --hex %x", releasecall.PieceKey(c.newest().Release.Pieces[0])), "reserved")
}

// joinAndPrune has a new node get files of several pieces by itself, and all nodes lose them.
func (c *releaseCluster) joinAndPrune() {
	dir := c.t.TempDir()
	if err := errors.Join(os.CopyFS(dir, os.DirFS("testdata/versioned")), os.WriteFile(dir+"/large", randomKey(c.t, api.ReleasePieceSize), 0o644)); err != nil {
		c.t.Fatal(err)
	}
	c.run("deploy notes --dir " + dir)
	third := c.addSidecar("--allow-deploy=false")
	if third.Ended() == 0 || !strings.Contains(third.Output(), "--allow-deploy") {
		c.t.Fatal("a node that takes no releases has joined")
	}
	third.Start(slices.DeleteFunc(third.Args(), func(arg string) bool { return arg == "--allow-deploy=false" })...)
	awaitCopies := func(count int) {
		wait.For(c.t, fmt.Sprint(count, " nodes with the file"), func() bool {
			found, _ := filepath.Glob(c.Dir("n?") + "/releases/*/files/large")
			return len(found) == count
		})
	}
	awaitCopies(3)
	c.run("deploy notes --dir testdata/versioned")
	c.run("deploy notes")
	c.Settle()
	c.run("programs prune notes --yes", "removed 1 release") // the copy still has release 2
	awaitCopies(0)
	c.want("sleeps/", "5|5|a|")
	c.want("pinned/", "1|1|a b|")
	c.refuses("programs prune other --all --yes", "keys still have")
	c.run("keys delete plain --yes")
	c.run("programs prune other --all --yes", "removed 1 release")
}

// TestBadReleases: a release damages the data before it is ready. The former one responds to the request that has waited, with the data intact.
func TestBadReleases(t *testing.T) {
	t.Parallel()
	c := startReleases(t, cluster.Options{NodeArgs: []string{"--start-timeout", "15s"}}, 1)
	c.run(firstRelease)
	keys := strings.Fields("odd k1 k2 k3 k4 k5 last")
	c.run("keys create --program notes " + strings.Join(keys, " "))
	for _, key := range keys {
		c.want(key+"/add/a", "1|1|a|")
	}
	c.run("deploy notes --env FAULT=exit")
	for _, key := range keys[:6] {
		c.want(key+"/add/b", "1|1|a b|")
	}
	wait.For(t, "the rollout to stop", func() bool { return c.newest().Release.Status == api.ReleaseStopped })
	failed := c.newest().Failed
	if c.want("last/", "1|1|a|"); c.newest().Failed != failed {
		t.Error("a key has tried a release that was stopped")
	}
	c.run("programs", "stopped", "the migration has failed")
	c.refuses("deploy notes", "--dir")

	c.run("deploy notes --dir testdata/versioned --env FAULT=hang --env FAULTY=odd")
	c.want("k1/", "3|3|a b|")
	c.want("odd/add/c", "1|1|a b c|")
	c.run("keys show odd", "notes, release 1", "--start-timeout")
	c.run("keys set odd --env FAULT=")
	c.want("odd/", "3|3|a b c|")
	c.refuses("programs rollback notes --with-data --yes", "no archive")
	t.Run("console", func(t *testing.T) {
		browser.Open(t, "http://"+c.APIs[0]+"/ui/#/keys/show?key=odd").Await("Program", "notes", "Release", "FAULT")
	})
}

// TestFailedDeploys: operators see why a key has nothing to run, and the key recovers. A deploy that has failed leaves nothing to roll back.
func TestFailedDeploys(t *testing.T) {
	t.Parallel()
	c, dir := startReleases(t, cluster.Options{}, 1), t.TempDir()
	c.run("deploy notes -- ls /missing")
	c.run("keys create ann --program notes")
	must(t, http.MethodPost, c.url("ann/"), nil)
	c.run("programs", "Release 1 of notes has not started for ann", "ls: ")
	c.run("deploy notes -- /usr/bin/python3 -S " + dir + "/versioned.py {port}")
	must(t, http.MethodPost, c.url("ann/"), nil)
	if err := os.CopyFS(dir, os.DirFS("testdata/versioned")); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the key to try release 2 again", func() bool { return must(t, http.MethodPost, c.url("ann/"), nil).status == http.StatusOK })
	c.refuses("deploy notes -- ./typo", "no key has got")
	c.refuses("programs rollback notes --yes", "nothing was rolled back", "--release 2")
	c.run("programs rollback notes --release 2 --yes")
}

// TestRestoreWithReleases: a key that is always awake does not go on with replaced data, and a deploy does not rely on files that are gone.
func TestRestoreWithReleases(t *testing.T) {
	t.Parallel()
	c, saved := startReleases(t, cluster.Options{}, 1), t.TempDir()
	c.run("keys create worker --always-awake")
	c.run("backup --out " + saved)
	c.run(firstRelease)
	c.want("worker/add/a", "0||a|")
	pid := c.awaitProcess("worker", isAwake).Process.PID
	c.run("restore --replace --yes " + saved)
	c.awaitProcess("worker", func(d api.KeyDetail) bool { return isAwake(d) && d.Process.PID != pid })
	c.want("worker/", "0|||")
	c.refuses("deploy notes --env PLAN=pro", "lacks the files")
	c.run("deploy notes --dir testdata/versioned")
}

// TestAlwaysAwake: a key runs without requests, also after a deploy and a failover, but not while it is suspended.
func TestAlwaysAwake(t *testing.T) {
	t.Parallel()
	c := startReleases(t, cluster.Options{NodeArgs: []string{"--idle", "50ms"}}, 2)
	c.run("keys create worker --always-awake")
	c.run("keys create idle --env SECRET={secret}")
	pid := c.awaitProcess("worker", isAwake).Process.PID
	c.want("worker/", "0|")
	secret := c.want("idle/", "0|")
	c.awaitProcess("idle", func(d api.KeyDetail) bool { return !isAwake(d) })
	if c.want("idle/", "0||||"+secret); c.awaitProcess("worker", isAwake).Process.PID != pid {
		t.Error("the key has slept")
	}
	c.run("keys suspend worker")
	c.awaitProcess("worker", func(d api.KeyDetail) bool { return !isAwake(d) })
	c.run("keys resume worker")
	c.run(firstRelease)
	c.run("keys set worker --program notes")
	c.run("deploy notes")
	node := c.awaitProcess("worker", func(d api.KeyDetail) bool { return isAwake(d) && d.Process.Settings.Release == 2 }).Node
	c.sidecars[node[1]-'1'].Kill()
	c.awaitProcess("worker", func(d api.KeyDetail) bool { return isAwake(d) && d.Node != node })
}

// TestAlwaysAwakeRestsAfterKillForSize: a program that outgrows its limit whenever it runs is not started again and again.
func TestAlwaysAwakeRestsAfterKillForSize(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c, dir := startReleases(t, withoutIsolation, 1), t.TempDir()
	script := `#!/bin/sh
echo start >>"$MARKS/starts"
/usr/bin/python3 -S versioned.py $1 &
until test -e "$MARKS/grow"; do sleep 0.05; done
truncate --size 100M "$DATA/log"
wait
`
	c.run("keys limit --default --bytes 1MiB")
	c.run("deploy notes --env MARKS=" + dir + " --dir " + withFiles(t, "run.sh", script) + " -- ./run.sh {port}")
	c.run("keys create worker --program notes --always-awake")
	c.want("worker/", "1|")
	before, _ := os.ReadFile(dir + "/starts")
	if err := os.WriteFile(dir+"/grow", nil, 0o644); err != nil {
		t.Fatal(err)
	}
	c.awaitProcess("worker", func(d api.KeyDetail) bool { return !isAwake(d) })
	time.Sleep(4 * time.Second) // a node looks for such keys each second
	after, _ := os.ReadFile(dir + "/starts")
	if len(before) == 0 || len(after) != len(before) {
		t.Errorf("the program has noted %q before the kill, and %q by now", before, after)
	}
	if err := os.Remove(dir + "/grow"); err != nil {
		t.Fatal(err)
	}
	c.want("worker/", "1|")
}

// TestSettingsStayWithTheirKey: a key from a template has settings, an import keeps them, and a deletion or an erasure leaves none.
func TestSettingsStayWithTheirKey(t *testing.T) {
	t.Parallel()
	template, out, value := t.TempDir(), t.TempDir(), rand.Text()
	if err := os.WriteFile(template+"/words", []byte("a"), 0o644); err != nil {
		t.Fatal(err)
	}
	c := startReleases(t, cluster.Options{NodeArgs: []string{"--template", template}}, 1)
	c.run(firstRelease)
	c.refuses("keys set ann --env PLAN=pro", "key_unknown")
	c.run("keys create ann --program notes --env PLAN=" + value)
	secret := c.want("ann/", "1|1|a|"+value)
	c.run("export --directories " + out + "/{key}/")
	c.want("ann/add/b", "1|1|a b|")
	c.run("import --replace --directories " + out + "/{key}/")
	c.want("ann/", "1|1|a|"+value+"|"+secret)
	isOnDisk := func() bool { return exec.Command("grep", "-rq", value, c.Dir("n1"), c.Dir("c1")).Run() == nil }
	wasOnDisk := isOnDisk()
	if c.run("keys delete ann --erase --yes"); !wasOnDisk || isOnDisk() {
		t.Errorf("a disk had the value: %t, and has it after the erasure: %t", wasOnDisk, isOnDisk())
	}
	c.run("keys create ann --program notes")
	if c.want("ann/", "1|1|a||") == secret {
		t.Error("a new key has the secret of a former one")
	}
	args := c.sidecars[0].Args()
	must(t, http.MethodDelete, "http://"+args[slices.Index(args, "--listen")+1]+"/.stead/key?key=ann", nil, api.HeaderActor, "test")
	c.refuses("keys show ann", "key_unknown")

	exits(t, c.Cluster, 2, "deploy ../notes", "a name has")
	exits(t, c.Cluster, 2, "deploy notes --canary 0.5%", "whole number")
	exits(t, c.Cluster, 2, "keys set ann --env A=b C=d", "its own --env")
	c.refuses("deploy notes --dir "+t.TempDir(), "is empty")
	if err := os.Symlink("../outside", out+"/link"); err != nil {
		t.Fatal(err)
	}
	c.refuses("deploy notes --dir "+out, "outside")
}

// TestIsolatedReleases: a program reads the files of its release, and cannot change them.
func TestIsolatedReleases(t *testing.T) {
	t.Parallel()
	for _, flags := range []string{"--sandbox --confine", "--confine"} {
		t.Run(flags, func(t *testing.T) {
			c := startEval(t, "{port}", strings.Fields(flags+" --shared CODE --allow-deploy")...)
			if err := os.WriteFile(c.code+"/run", []byte("#!/bin/sh\nexec /usr/bin/python3 tenant.py $PORT\n"), 0o755); err != nil {
				t.Fatal(err)
			}
			stead(t, c.Cluster, "deploy", "eval", "--dir", c.code, "--env", "CODE={release}", "--", "./run")
			stead(t, c.Cluster, "keys", "set", "acme", "--program", "eval")
			c.want("acme", `os.path.samefile(".", os.environ["CODE"])`, "True")
			c.want("acme", `os.chmod("run", 0o755), open("run", "w")`, "Errno")
		})
	}
}

// TestRebuildWithReleases: a new cluster gets programs, releases and settings from the archive alone, or from a backup.
func TestRebuildWithReleases(t *testing.T) {
	t.Parallel()
	a, saved := newLostArchive(t, nil), t.TempDir()
	lost := startReleases(t, cluster.Options{NodeArgs: a.flags}, 1)
	a.enable(t, lost.Cluster)
	lost.run(firstRelease)
	lost.run("keys create ann --program notes --env PLAN=pro")
	lost.run("keys create bob --program notes --release 1 --always-awake")
	secret := lost.want("ann/add/a", "1|1|a|pro|")
	lost.want("bob/", "1|")
	lost.run("deploy notes")
	lost.want("ann/add/b", "2|2|a b|")
	lost.run("keys restart ann") // stores her usage
	lost.run("backup --out " + saved)
	a.awaitUploads(t, lost.Cluster)
	awaitArchivedRelease(t, a, 2)
	lost.sidecars[0].Kill()
	loseAll(lost.Cluster)

	succeed := func(fill func(*releaseCluster)) *releaseCluster {
		c := &releaseCluster{Cluster: startEmpty(t, 0, nil), t: t, options: lost.options}
		c.addSidecar()
		c.Settle()
		fill(c)
		addReadyProxy(c.Cluster)
		c.awaitProcess("bob", isAwake)
		c.want("bob/", "1|1|")
		c.want("ann/", "2|2|a b|pro|"+secret)
		if used := c.usage()["ann"]; used.Requests != 3 {
			t.Errorf("the usage is %+v, want 3 requests", used)
		}
		return c
	}
	c := succeed(func(c *releaseCluster) { a.rebuild(t, c.Cluster, nil, 0) })
	c.run("programs rollback notes --with-data --yes")
	c.want("ann/", "1|1|a|pro|"+secret)
	succeed(func(c *releaseCluster) { c.run("restore --new-cluster --yes " + saved) })
}

// awaitArchivedRelease waits until the archive's snapshot of the control plane has a release.
func awaitArchivedRelease(t *testing.T, a *lostArchive, number int) {
	opened := archive.Open(a.bucket, a.key, a.id)
	wait.For(t, "the archive to have the release", func() bool {
		reader, err := opened.Read(t.Context(), archive.ReadOptions{})
		if err != nil {
			return false
		}
		snapshot, _ := opened.Snapshot(t.Context(), reader.Catalog()) // the archiver may just have replaced it
		state, err := fsm.DecodeState(bytes.NewReader(snapshot))
		return err == nil && slices.ContainsFunc(state.Tenants().Programs().Programs, func(p api.Program) bool { return p.Newest == number })
	})
}

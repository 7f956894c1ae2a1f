//go:build e2e && linux

package install

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
)

// startForLosses writes the stead.toml of a cluster on the first machines, whose program is outside the directories that sandboxes show.
// It returns nil in the process that has only started the test's namespaces.
func startForLosses(t *testing.T, count int, flags func() string) *laptop {
	debian := debianRoot(t)
	cluster.Binary(t)
	if !hosts.IsolateParallelTest(t) {
		return nil
	}
	l := startMachines(t, debian)
	allowOnlySSHAndWeb(t)
	var logins []string
	for i, m := range l.machines {
		m.installNotesInSrv(t)
		logins = append(logins, "root@"+address(i+1))
	}
	l.run(t, fmt.Sprintf("stead setup init --machines %s --slots 256 --keys header:Tenant --per-key --create-on-request %s -- %s",
		strings.Join(logins[:count], ","), flags(), strings.Replace(notesCommand, "/opt/", "/srv/", 1)))
	return l
}

func (m machine) installNotesInSrv(t *testing.T) {
	m.installNotes(t)
	m.run(t, "mv /opt/notes /srv")
}

func (l *laptop) reinstall(t *testing.T, number int) {
	l.machines[number-1].destroy(t)
	l.machines[number-1] = l.boot(t, number)
	l.machines[number-1].installNotesInSrv(t)
}

// writeNotes gives new tenants two notes each.
func writeNotes(t *testing.T, machine int, prefix string) writers {
	t.Helper()
	w := writers{written: map[string]*int{}}
	for i := range 24 {
		tenant := fmt.Sprint(prefix, i)
		w.written[tenant] = new(int)
		w.addNote(t, machine, tenant)
		w.addNote(t, machine, tenant)
	}
	return w
}

func (w writers) addNote(t *testing.T, machine int, tenant string) {
	t.Helper()
	if got, err := askNotes(machine, tenant, fmt.Sprint(*w.written[tenant])); got != "saved" {
		t.Fatalf("%s: %s %v", tenant, got, err)
	}
	*w.written[tenant]++
}

// awaitArchive relies on the refusal to restore a moment whose changes are not uploaded yet.
func (l *laptop) awaitArchive(t *testing.T) {
	l.await(t, "stead archive restore --all --dry-run --at "+time.Now().UTC().Format(time.RFC3339Nano))
}

// TestSetupLosesTwoOfThree: a third of the tenants were only on the lost machines, and come back from the archive. With -setup-mishaps, the
// last machine is lost too, and only a copy of the secrets from before the first apply is left.
func TestSetupLosesTwoOfThree(t *testing.T) {
	var bucket string
	l := startForLosses(t, 3, func() string { bucket = startBucket(t); return bucket })
	if l == nil {
		return
	}
	l.run(t, "cp -r stead-secrets early-copy")
	l.apply(t, "three machines")
	notes := writeNotes(t, 1, "t")
	l.awaitArchive(t)
	if *mishaps { // the survivor is off for a while, and does not know what it has missed
		l.machines[2].run(t, "systemctl kill --signal KILL 'stead-*.service'; systemctl stop 'stead-*'")
		l.await(t, "stead nodes | grep '^m3 .*down'")
		for i := range 12 {
			notes.addNote(t, 1, fmt.Sprint("t", i))
			*notes.written[fmt.Sprint("t", 12+i/2)] = 0
		}
		l.run(t, "stead keys delete t12 t13 t14 t15 t16 t17 --yes")
		l.awaitArchive(t)
	}
	l.machines[0].destroy(t)
	l.machines[1].destroy(t)
	l.run(t, "stead members --consistency stale 2>said || true; grep 'through m1 at' said && grep 'through m2 at' said && ! grep 'no machine' said")
	l.edit(t, "\nm1 = ", "\n# ")
	l.edit(t, "\nm2 = ", "\n# ")
	l.apply(t, "recovering", "--recover", "--yes")
	notes.check(t, 3)
	notes.addNote(t, 3, "t0")
	if !*mishaps {
		return
	}

	l.awaitArchive(t)
	l.reinstall(t, 3)
	l.run(t, "rm -r stead-secrets && mv early-copy stead-secrets")
	l.refuses(t, "stead setup apply", "has the archive of a cluster", "--new-cluster")
	t.Log(l.run(t, "stead setup apply --new-cluster && stead archive rebuild --yes "+strings.TrimPrefix(bucket, "--archive ")+" && stead setup apply"))
	notes.check(t, 3)
}

// TestSetupLosesItsOnlyMember has two machines and no archive. Before the loss, their kernels become able to confine programs, and the
// second falls behind. Afterwards the one that is left gets another address.
func TestSetupLosesItsOnlyMember(t *testing.T) {
	l := startForLosses(t, 2, func() string { return "" })
	if l == nil {
		return
	}
	for _, m := range l.machines {
		m.run(t, `printf '#!/bin/sh\n[ "$1" = -r ] && echo 6.1.0 || exec /bin/uname "$@"\n' >/usr/local/bin/uname && chmod +x /usr/local/bin/uname`)
	}
	l.apply(t, "two machines")
	for _, m := range l.machines {
		m.run(t, "rm /usr/local/bin/uname")
	}
	l.isApplied(t)
	undo := l.edit(t, `"httpd"`, `"htpd"`)
	l.refuses(t, "stead setup apply", "[node] command: ", "try a scratch key", "htpd: applet not found")
	undo()
	l.apply(t, "repairing the command")

	notes := writeNotes(t, 1, "t")
	l.reinstall(t, 1)
	l.refuses(t, "stead setup apply --yes", "--recover")
	l.apply(t, "recovering on a reinstalled machine", "--recover", "--yes")
	notes.check(t, 1)
	l.machines[0].run(t, `grep 'STEAD_CONFINE="false"' /etc/stead/program.env`)

	l.machines[1].run(t, "systemctl stop stead-program@m2")
	l.await(t, "stead nodes | grep '^m2 .*down'")
	writeNotes(t, 1, "late") // only m1 has these
	l.machines[1].run(t, "systemctl start stead-snapshot")
	l.machines[0].destroy(t)
	l.edit(t, "\nm1 = ", "\n# ")
	if said := l.run(t, "stead setup apply --recover --yes"); !strings.Contains(said, "continue with an outdated replica") {
		t.Errorf("it does not say that writes are lost:\n%s", said)
	}
	notes.check(t, 2)

	network(t, l.machines[1].Machine, "address delete 10.0.0.2/24 dev eth0", "address add 10.0.0.9/24 dev eth0")
	l.edit(t, "root@10.0.0.2", "root@10.0.0.9")
	l.apply(t, "another address")
	notes.check(t, 9)
}

// TestSetupUpgrade goes from the last release's package and its own stead setup to today's, back, and forward again, all under load.
func TestSetupUpgrade(t *testing.T) {
	l := setUpRelease(t, cluster.LastRelease)
	if l == nil {
		return
	}
	first := startWriting(t, askAnyProxy, 1, 2, 3)
	goBack := l.edit(t, earlierPackage, todaysPackage)
	l.apply(t, "upgrading")
	load := startWriters(t, 1, 2, 3)
	goBack()
	l.refuses(t, "stead setup apply", "package for amd64: changes; UNDOES")
	l.apply(t, "going back", "--yes")
	l.machines[0].run(t, "cmp /proc/$(systemctl show --value -p MainPID stead-program@m1)/exe /usr/bin/stead && dpkg-query --show stead | grep 0.0.9")
	l.run(t, fmt.Sprintf("stead cluster show | grep -E '^level +%d'", api.LevelOldest))
	l.edit(t, earlierPackage, todaysPackage)
	l.apply(t, "upgrading again", "--yes")
	l.run(t, fmt.Sprint("stead cluster set level=", api.LevelSupported))
	load.stop()
	first.stop()
	load.check(t, 1)
	first.check(t, 1)
}

// TestSetupUpgradeWithStop goes from the first release that has stead setup to today's. That needs all processes to stop.
func TestSetupUpgradeWithStop(t *testing.T) {
	l := setUpRelease(t, cluster.FirstSetupRelease)
	if l == nil {
		return
	}
	before := startWriters(t, 1, 2, 3)
	l.edit(t, earlierPackage, todaysPackage)
	l.refuses(t, "stead setup apply", "older than the release 16ecb586", "systemctl stop 'stead-*.service'")
	before.stop()
	for _, m := range l.machines {
		m.run(t, "systemctl stop 'stead-*.service'")
	}
	l.apply(t, "upgrading")
	l.run(t, fmt.Sprintf("stead cluster show | grep -E '^level +%d'", api.LevelOldest))
	before.check(t, 1)
}

// setUpRelease installs a release on three machines with its own stead setup. It returns nil outside of the test's namespaces.
func setUpRelease(t *testing.T, release string) *laptop {
	debian := debianRoot(t)
	prepare := func(packages string) {
		copyFile(t, cluster.BinaryOf(t, release), filepath.Join(packages, "earlier"))
		pack(t, cluster.BinaryOf(t, release), filepath.Join(cluster.SourceOf(t, release, "docs/systemd"), "docs/systemd"), "0.0.9", filepath.Join(packages, earlierPackage))
		pack(t, cluster.Binary(t), "../../docs/systemd", "0.1.0", filepath.Join(packages, todaysPackage))
	}
	if !isolateWith(t, prepare) {
		return nil
	}
	l := startMachines(t, debian)
	allowOnlySSHAndWeb(t)
	for _, m := range l.machines {
		m.installNotes(t)
	}
	for _, name := range []string{"earlier", earlierPackage, todaysPackage} {
		l.fetch(t, name)
	}
	l.run(t, `chmod +x earlier && ./earlier setup init --machines root@10.0.0.1,root@10.0.0.2,root@10.0.0.3 --package `+earlierPackage+` `+startBucket(t)+` \
		--slots 256 --keys header:Tenant --per-key --create-on-request -- `+notesCommand+` && ./earlier setup apply`)
	return l
}

// askAnyProxy turns to the next machine if one refuses the connection, as clients do with the addresses of a name.
func askAnyProxy(machine int, tenant, query string) (got string, err error) {
	if got, err = askNotes(machine, tenant, query); errors.Is(err, syscall.ECONNREFUSED) {
		return askNotes((machine+1)%machinesCount+1, tenant, query)
	}
	return got, err
}

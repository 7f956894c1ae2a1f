//go:build e2e && linux

package install

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// TestInstall follows docs/reference/by-hand.md on three machines, and then removes the package from one of them.
func TestInstall(t *testing.T) {
	debian := debianRoot(t)
	prepare := func(packages string) {
		pack(t, cluster.Binary(t), "../../docs/systemd", "0.1.0", filepath.Join(packages, todaysPackage))
	}
	if !isolateWith(t, prepare) {
		return
	}
	l := startMachines(t, debian)
	l.fetch(t, todaysPackage)
	begun := time.Now()
	typed := l.install(t)
	t.Logf("three machines serve after %.0f s: %d lines typed or edited", time.Since(begun).Seconds(), typed)
	// The directories are open, so that sidecars can run as other users. The files are not.
	l.machines[2].run(t, `cd / && runuser -u nobody -- ls /etc/stead/tls
		! runuser -u nobody -- cat /etc/stead/control.env && ! runuser -u nobody -- cat /etc/stead/tls/member-c3-key.pem`)
	l.machines[2].run(t, `dpkg-query --show --showformat='${Depends}' stead | grep -x 'passwd, procps' &&
		zgrep -q '^stead (0.1.0-1) ' /usr/share/doc/stead/changelog.Debian.gz && test -e /usr/share/zsh/vendor-completions/_stead &&
		systemctl reload stead-proxy`)
	l.machines[2].removes(t)
}

// fetch copies a package to the laptop.
func (l *laptop) fetch(t *testing.T, name string) {
	t.Helper()
	writeFile(t, filepath.Join(l.dir, name), readFile(t, filepath.Join(os.Getenv(packagesVariable), name)))
}

// install follows the documentation. It returns the number of lines that a person types or edits.
func (l *laptop) install(t *testing.T) (typed int) {
	t.Helper()
	blocks := section(t, "reference/by-hand.md", "Packages")
	if len(blocks) != 4 {
		t.Fatalf("the section has %d blocks of code", len(blocks))
	}
	certificates, install, start, check := blocks[0], blocks[1], blocks[2], blocks[3]
	l.run(t, certificates)
	for i, m := range l.machines {
		own := strings.NewReplacer("machine1", fmt.Sprintf("machine%d", i+1), "@n1", fmt.Sprintf("@n%d", i+1))
		m.run(t, own.Replace(install))
		typed += lines(install) + m.edit(t, i+1)
		m.run(t, own.Replace(start))
		typed += lines(start)
	}
	l.awaitCluster(t)
	t.Log(l.run(t, check))
	return typed + lines(certificates) + lines(check)
}

// awaitCluster waits as long as a person needs to type the next command.
func (l *laptop) awaitCluster(t *testing.T) {
	t.Helper()
	hasBegun := func() bool {
		members := exec.Command(cluster.Binary(t), "members", "--control", "10.0.0.1:7400,10.0.0.2:7400,10.0.0.3:7400", "--tls-dir", "ann")
		members.Dir = l.dir
		return members.Run() == nil
	}
	if wait.Within(wait.Limit, hasBegun) {
		return
	}
	for _, m := range l.machines {
		t.Log(m.run(t, "journalctl --no-pager --output=cat --lines=20 --unit='stead-*'"))
	}
	t.Fatal("the cluster does not begin")
}

func lines(script string) int { return len(strings.Split(strings.TrimSpace(script), "\n")) }

// edit changes the package's settings, which are for the first machine, to those of another one. It returns how many lines have changed.
func (m machine) edit(t *testing.T, number int) (changed int) {
	t.Helper()
	own := strings.NewReplacer("=c1", fmt.Sprint("=c", number), "=p1", fmt.Sprint("=p", number), "LISTEN="+address(1), "LISTEN="+address(number))
	for _, name := range []string{"control.env", "node.env", "proxy.env"} {
		path := filepath.Join(m.root, "etc/stead", name)
		content := readFile(t, path)
		for line := range strings.Lines(content) {
			if own.Replace(line) != line {
				changed++
			}
		}
		writeFile(t, path, own.Replace(content))
	}
	return changed
}

// removes removes the package, and then purges it: data and certificates stay.
func (m machine) removes(t *testing.T) {
	t.Helper()
	f := func(command string, kept, deleted []string) {
		t.Helper()
		exist := func(when string, want bool, paths []string) {
			t.Helper()
			for _, path := range paths {
				if _, err := os.Lstat(filepath.Join(m.root, path)); (err == nil) != want {
					t.Errorf("%s %s, %s: %v", when, command, path, err)
				}
			}
		}
		exist("before", true, deleted)
		m.run(t, command)
		exist("after", true, kept)
		exist("after", false, deleted)
	}
	data := []string{"var/lib/stead/control", "var/lib/stead/node-n3", "etc/stead/tls/member-c3-key.pem"}
	f("apt-get remove --yes stead", append(data, "etc/stead/control.env"), []string{"usr/bin/stead", "usr/lib/systemd/system/stead-control.service",
		"usr/share/stead/stead-proxy.service.d/floating-addresses.conf", "usr/share/stead/stead-sidecar@.service.d/databases.conf",
		"usr/share/stead/archive.conf"})
	f("apt-get purge --yes stead", data, []string{"etc/stead/control.env", "etc/stead/proxy.env", "etc/stead/node.env"})
	if running := m.run(t, "systemctl list-units --plain --no-legend --state=active 'stead-*'"); strings.Contains(running, "loaded") {
		t.Errorf("after the removal: %s", running)
	}
}

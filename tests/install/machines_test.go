//go:build e2e && linux

package install

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
)

// machinesCount is the number of machines in the examples of the documentation. Their addresses are 10.0.0.1 and so on.
const machinesCount = 3

// machine has its own systemd and address. At first, it has nothing but Debian.
type machine struct {
	hosts.Machine
	root string // its root directory, as the test sees it
}

// laptop is the computer of the person who installs Stead: a directory, and a PATH with stead, ssh and scp.
type laptop struct {
	dir         string
	debian      string // the root of a new machine
	environment []string
	machines    []machine
}

// startMachines boots the machines and connects them with the test's namespaces, in which the laptop is.
func startMachines(t *testing.T, debian string) *laptop {
	t.Helper()
	if _, err := os.Stat("/usr/bin/ssh"); err != nil {
		t.Skipf("ssh is not installed: %v", err)
	}
	dir := t.TempDir()
	mount(t, "tmpfs", dir, "tmpfs", "")
	network(t, 0, "link add cluster address 02:00:00:00:00:fe type bridge", "address add 10.0.0.254/24 dev cluster",
		"address add 192.0.2.254/24 dev cluster", "link set cluster up", "link set lo up")
	l := &laptop{dir: filepath.Join(dir, "laptop"), debian: debian}
	makeDirs(t, l.dir)
	l.environment = []string{"HOME=" + l.dir,
		"PATH=" + strings.Join([]string{absolute(t, "testdata/bin"), filepath.Dir(cluster.Binary(t)), os.Getenv("PATH")}, ":")}
	l.run(t, "ssh-keygen -q -t ed25519 -N '' -f key")
	writeFile(t, filepath.Join(l.dir, "known_hosts"), "* "+readFile(t, filepath.Join(debian, "etc/ssh/ssh_host_ed25519_key.pub")))
	writeFile(t, filepath.Join(l.dir, "ssh_config"), fmt.Sprintf(sshConfiguration, l.dir))
	for number := 1; number <= machinesCount; number++ {
		l.machines = append(l.machines, l.boot(t, number))
	}
	return l
}

// sshConfiguration is for the laptop's directory. The machines share a host key.
const sshConfiguration = `IdentityFile %[1]s/key
UserKnownHostsFile %[1]s/known_hosts
UpdateHostKeys no
BatchMode yes
KexAlgorithms curve25519-sha256
Host web1
  HostName 10.0.0.1
  User ann
`

// boot starts a new machine, on which the laptop can log in as any user, also at port 2222. Its second address stands for a public one.
func (l *laptop) boot(t *testing.T, number int) machine {
	t.Helper()
	own, err := os.MkdirTemp(filepath.Dir(l.dir), "machine")
	if err != nil {
		t.Fatal(err)
	}
	m := machine{root: filepath.Join(own, "root")}
	makeDirs(t, m.root, filepath.Join(own, "changes"), filepath.Join(own, "work"))
	mount(t, "overlay", m.root, "overlay", fmt.Sprintf("lowerdir=%s,upperdir=%[2]s/changes,workdir=%[2]s/work", l.debian, own))
	writeFile(t, filepath.Join(m.root, "etc/ssh/laptop"), readFile(t, filepath.Join(l.dir, "key.pub")))
	writeFile(t, filepath.Join(m.root, "etc/ssh/sshd_config.d/test.conf"), "AuthorizedKeysFile /etc/ssh/laptop\nPort 22\nPort 2222\nDisableForwarding yes\n")
	writeFile(t, filepath.Join(m.root, "etc/hosts"), fmt.Sprintf("127.0.0.1 localhost machine%d\n", number))
	writeFile(t, filepath.Join(m.root, "etc/hostname"), fmt.Sprintf("machine%d\n", number))
	writeFile(t, filepath.Join(m.root, "etc/resolv.conf"), "")
	mount(t, "tmpfs", filepath.Join(m.root, "var/lib/apt/lists"), "tmpfs", "") // apt would take seconds to index what it cannot download
	m.Machine = hosts.Boot(t, absolute(t, "testdata/boot.sh"), m.root, fmt.Sprintf("machine%d", number))
	network(t, 0, fmt.Sprintf("link add port%d type veth peer name eth0 netns %[1]d", int(m.Machine)),
		fmt.Sprintf("link set port%d master cluster up", int(m.Machine)))
	network(t, m.Machine, fmt.Sprintf("link set eth0 address 02:00:00:00:00:%02x", number),
		fmt.Sprintf("address add %s/24 dev eth0", address(number)), fmt.Sprintf("address add 192.0.2.%d/24 dev eth0", number), "link set eth0 up")
	return m
}

// destroy ends a machine as a power failure would.
func (m machine) destroy(t *testing.T) {
	t.Helper()
	network(t, 0, fmt.Sprintf("link delete port%d", int(m.Machine)))
	if err := syscall.Kill(int(m.Machine), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
}

func address(number int) string { return fmt.Sprintf("10.0.0.%d", number) }

// run runs a script on the laptop and returns its output.
func (l *laptop) run(t *testing.T, script string) string {
	t.Helper()
	command := exec.Command("sh", "-exc", script)
	command.Dir, command.Env = l.dir, l.environment
	return output(t, command)
}

// run runs a script on the machine and returns its output.
func (m machine) run(t *testing.T, script string) string {
	t.Helper()
	return output(t, m.Command("sh", "-exc", "cd /root\n"+script))
}

func output(t *testing.T, command *exec.Cmd) string {
	t.Helper()
	var both bytes.Buffer
	command.Stdout, command.Stderr = &both, &both
	if err := command.Run(); err != nil {
		t.Fatalf("%v\n%s", err, both.String())
	}
	return both.String()
}

// network runs ip commands in the network of a machine; 0: in that of the test.
func network(t *testing.T, of hosts.Machine, lines ...string) {
	t.Helper()
	ip := []string{"ip", "-batch", "-"}
	if of != 0 {
		ip = append([]string{"nsenter", "--target", fmt.Sprint(int(of)), "--net"}, ip...)
	}
	command := exec.Command(ip[0], ip[1:]...)
	command.Stdin = strings.NewReader(strings.Join(lines, "\n") + "\n")
	output(t, command)
}

func mount(t *testing.T, source, target, kind, options string) {
	t.Helper()
	if err := syscall.Mount(source, target, kind, 0, options); err != nil {
		t.Skipf("cannot mount a %s: %v", kind, err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(target, syscall.MNT_DETACH) })
}

func makeDirs(t *testing.T, paths ...string) {
	t.Helper()
	for _, path := range paths {
		if err := os.MkdirAll(path, 0o755); err != nil {
			t.Fatal(err)
		}
	}
}

func writeFile(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func absolute(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

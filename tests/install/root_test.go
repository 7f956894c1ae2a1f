//go:build e2e && linux

package install

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/tests/internal/hosts"
)

// packagesVariable has the directory with the packages for the test in its own namespaces, where nothing can be downloaded.
const packagesVariable = "STEAD_TEST_PACKAGES"

// isolateWith lets prepare fill the directory of packages. Then it runs the test again in namespaces of its own, and returns true there.
func isolateWith(t *testing.T, prepare func(packages string)) bool {
	t.Helper()
	if hosts.Isolated() {
		return hosts.IsolateTest(t)
	}
	packages := t.TempDir()
	prepare(packages)
	return hosts.IsolateParallelTest(t, packagesVariable+"="+packages)
}

// cacheDir returns a directory that later runs find again.
func cacheDir(t *testing.T) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(cache, "stead-tests")
	makeDirs(t, dir)
	return dir
}

// debianRoot returns a directory with nothing but Debian, systemd, sshd, sudo, what the package needs, and BusyBox as a service. It is
// downloaded once.
func debianRoot(t *testing.T) string {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("root is required")
	}
	root := filepath.Join(cacheDir(t), "debian-bookworm-sshd")
	if _, err := os.Stat(root); err == nil {
		return root
	}
	if _, err := exec.LookPath("debootstrap"); err != nil {
		t.Skipf("debootstrap is not installed: %v", err)
	}
	incomplete, err := os.MkdirTemp(filepath.Dir(root), "incomplete-")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(incomplete) }() // it is empty or gone after a success
	install := exec.Command("debootstrap", "--variant=minbase", "--include=systemd,systemd-sysv,procps,openssh-server,sudo,bubblewrap,busybox", "bookworm", incomplete)
	if output, err := install.CombinedOutput(); err != nil {
		t.Skipf("cannot download Debian: %v\n%s", err, output[max(0, len(output)-1000):])
	}
	if err := os.Chmod(incomplete, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(incomplete, root); err != nil && !errors.Is(err, fs.ErrExist) { // another run may have downloaded it, too
		t.Fatal(err)
	}
	return root
}

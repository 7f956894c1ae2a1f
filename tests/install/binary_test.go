//go:build e2e && linux

package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
)

// TestBinaryNeedsOnlyDebian runs the binary where there is no Go, no /proc and no package.
func TestBinaryNeedsOnlyDebian(t *testing.T) {
	debian, binary := debianRoot(t), cluster.Binary(t)
	if !hosts.IsolateParallelTest(t) {
		return
	}
	root := t.TempDir()
	mount(t, "overlay", root, "overlay", "lowerdir="+filepath.Dir(binary)+":"+debian)
	if version := output(t, exec.Command("chroot", root, "/stead", "version")); !strings.HasPrefix(version, "stead 0.") {
		t.Errorf("the version is %q", version)
	}
}

func TestMain(m *testing.M) {
	code := m.Run()
	cluster.RemoveBinary()
	os.Exit(code)
}

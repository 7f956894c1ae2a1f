//go:build e2e && linux

package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stead-io/stead/tests/hosts"
)

// binaryVariable names the build for the test in its own namespaces. Package cluster uses it, too.
const binaryVariable = "STEAD_TEST_BINARY"

var (
	buildOnce sync.Once
	buildDir  string
)

// released builds stead as .ci/release/build does, once, and returns its path.
func released(t *testing.T) string {
	t.Helper()
	buildOnce.Do(func() {
		if hosts.Isolated() {
			return
		}
		var err error
		if buildDir, err = os.MkdirTemp("", "stead-install-"); err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(buildDir, "stead")
		build := exec.Command("go", "build", "-trimpath", "-tags", "grpcnotrace", "-ldflags=-s -w", "-o", path, "./cmd/stead")
		build.Dir, build.Env = absolute(t, "../.."), append(os.Environ(), "CGO_ENABLED=0")
		output(t, build)
		if err := os.Setenv(binaryVariable, path); err != nil {
			t.Fatal(err)
		}
	})
	return os.Getenv(binaryVariable)
}

// TestBinaryNeedsOnlyDebian runs the binary where there is no Go, no /proc and no package.
func TestBinaryNeedsOnlyDebian(t *testing.T) {
	debian, binary := debianRoot(t), released(t)
	if !hosts.IsolateTest(t) {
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
	if buildDir != "" {
		_ = os.RemoveAll(buildDir)
	}
	os.Exit(code)
}

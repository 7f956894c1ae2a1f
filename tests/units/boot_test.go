//go:build e2e && linux

package units

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
)

// bootedVariable is set in the test program that runs beside the units.
const bootedVariable = "STEAD_TEST_BOOTED"

// underSystemd boots systemd with the units, and runs the test again beside them. It returns true there. It skips the test if this
// machine cannot do that.
func underSystemd(t *testing.T) bool {
	t.Helper()
	if os.Getenv(bootedVariable) != "" {
		return true
	}
	t.Parallel()
	if _, err := os.Stat("/lib/systemd/systemd"); err != nil {
		t.Skipf("systemd is not installed: %v", err)
	}
	test, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	named := filepath.Join(t.TempDir(), "units.test")
	if err := os.Symlink(test, named); err != nil {
		t.Fatal(err)
	}
	machine := hosts.Boot(t, absolute(t, "testdata/boot.sh"), t.TempDir(), absolute(t, "../../docs/systemd"), cluster.Binary(t), named)
	inside := machine.Command("/usr/local/bin/units.test", "-test.run=^"+t.Name()+"$", "-test.parallel=3", fmt.Sprintf("-test.v=%v", testing.Verbose()))
	inside.Env = append(os.Environ(), bootedVariable+"=1", "STEAD_TEST_BINARY=/usr/local/bin/stead",
		"SYSTEMD_UNIT_PATH=/etc/systemd/system", "TMPDIR=/tmp")
	inside.Stdout, inside.Stderr = os.Stdout, os.Stderr
	inside.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := inside.Run(); err != nil {
		t.Errorf("the test beside the units: %v", err)
	}
	return false
}

func absolute(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

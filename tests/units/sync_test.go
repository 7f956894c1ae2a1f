//go:build e2e && linux

package units

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// TestSyncUnit: in its sandbox, the unit outlasts a missing file and a missing member, and then follows the file.
func TestSyncUnit(t *testing.T) {
	if !underSystemd(t) {
		return
	}
	const unit, list = "stead-sync", "/etc/stead/servers"
	control := cluster.FreeAddress(t)
	configure(t, "/etc/stead/sync.env", "STEAD_DNS=", "STEAD_FILE="+list, "STEAD_CONTROL="+control, "STEAD_INTERVAL=200ms")
	killOnDeniedCalls(t, unit)
	run(t, "systemctl", "daemon-reload")
	run(t, "systemctl", "enable", "--now", unit)
	awaitLog := func(words string) {
		t.Helper()
		wait.For(t, "the line "+words, func() bool { return strings.Contains(logOf(t, unit), words) })
	}
	awaitLog(control)
	cluster.Run(t, "c1", cluster.Binary(t), "control", "--name", "c1", "--data-dir", t.TempDir(), "--cache", "--expect", "1",
		"--listen", control, "--raft-listen", cluster.FreeAddress(t))
	awaitLog("no such file")
	write(t, list, "web1 "+cluster.FreeAddress(t)+"\n")
	awaitLog("added web1")
	restarts := property(t, unit, "NRestarts")
	run(t, "systemctl", "stop", unit)
	if result := property(t, unit, "Result"); result != "success" || restarts != "0" {
		t.Errorf("the unit has ended with %s after %s restarts:\n%s", result, restarts, logOf(t, unit))
	}
}

//go:build e2e

package e2e

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// TestArchiveOfDev: `stead dev --archive` uploads to its data directory, and a later start continues that archive, with the flag or without.
func TestArchiveOfDev(t *testing.T) {
	t.Parallel()
	dir, id := filepath.Join(t.TempDir(), "a 100% odd name"), ""
	args := []string{"--json", "--data-dir", dir, "--members=1", "--proxies=1", "--nodes=2", "--slots=256"}
	for _, flag := range []string{"--archive", "--archive", "--archive=false"} {
		dev(t, func(stdout *bufio.Reader, _ string) {
			summary := readSummary(t, stdout)
			control, err := client.New(client.Config{Members: []string{strings.TrimPrefix(summary.Control[0].API, "http://")}})
			if err != nil {
				t.Fatal(err)
			}
			defer control.Close()
			var status api.ArchiveStatus
			wait.For(t, "both nodes to take part", func() bool {
				status, _ = control.ArchiveStatus(t.Context())
				return len(status.Nodes) == 2 && status.Nodes[0].State == api.ArchiveNodeOK && status.Nodes[1].State == api.ArchiveNodeOK
			})
			if id != "" && id != status.Settings.ID {
				t.Errorf("%s: archive %s has replaced %s", flag, status.Settings.ID, id)
			}
			id = status.Settings.ID
			bundles := func() int {
				entries, _ := os.ReadDir(filepath.Join(dir, "archive", id, "in"))
				return len(entries)
			}
			before := bundles()
			must(t, "PUT", summary.Proxies[0].URL+"/kv/acme", []byte(flag))
			wait.For(t, "an upload", func() bool { return bundles() > before })
		}, append(args, flag)...)
	}
	if err := os.Remove(filepath.Join(dir, "archive.key")); err != nil {
		t.Fatal(err)
	}
	output, err := exec.CommandContext(t.Context(), cluster.Binary(t), append([]string{"dev", "--ports=free", "--archive"}, args...)...).CombinedOutput()
	if err == nil || !strings.Contains(string(output), "but not its key") {
		t.Errorf("without the key: %v, %s", err, output)
	}
}

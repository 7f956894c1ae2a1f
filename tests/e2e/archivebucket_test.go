//go:build e2e

package e2e

import (
	"bufio"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// TestArchiveOfDev: `stead dev --archive` uploads to its data directory, and a later start continues that archive, with the flag or without.
func TestArchiveOfDev(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	dir, id := filepath.Join(t.TempDir(), "a 100% odd name"), ""
	own := url.URL{Scheme: "file", Path: filepath.Join(dir, "archive")}
	args := []string{"--output=json", "--data-dir", dir, "--members=1", "--proxies=1", "--nodes=2", "--slots=256"}
	for start, flag := range []string{"--archive", "--archive", "--archive=false"} {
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
			value, out := fmt.Sprint("start ", start), t.TempDir()
			must(t, "PUT", summary.Proxies[0].URL+"/kv/acme", []byte(value))
			wait.NoError(t, func() error {
				output, err := exec.CommandContext(t.Context(), cluster.Binary(t), "archive", "export", "acme", "--replace", "--out", out,
					"--from", own.String(), "--archive-key-file", filepath.Join(dir, "archive.key")).CombinedOutput()
				if got, _ := os.ReadFile(filepath.Join(out, "acme", "acme")); err != nil || string(got) != value {
					return fmt.Errorf("the archive has %q, want %q: %v, %s", got, value, err, output)
				}
				return nil
			})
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

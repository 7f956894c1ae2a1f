//go:build e2e && linux

package e2e

import (
	"bufio"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
)

// TestDevWithoutCommand: nodes that take releases need no command of their own.
func TestDevWithoutCommand(t *testing.T) {
	t.Parallel()
	dev(t, func(stdout *bufio.Reader, _ string) {
		summary := readSummary(t, stdout)
		for _, line := range []string{firstRelease, "keys create ann --program notes"} {
			command := exec.Command(cluster.Binary(t), strings.Fields(line)...)
			command.Env = append(command.Environ(), "STEAD_CONTROL="+strings.TrimPrefix(summary.Control[0].API, "http://"))
			if output, err := command.CombinedOutput(); err != nil {
				t.Fatalf("%s: %v\n%s", line, err, output)
			}
		}
		got := must(t, http.MethodPost, summary.Proxies[0].URL+"/ann/add/word", nil)
		if got.status != http.StatusOK || !strings.HasPrefix(string(got.body), "1|1|word|") {
			t.Errorf("%d %s", got.status, got.body)
		}
	}, "--output=json", "--nodes", "1", "--keys", "path:/{key}/", "--per-key", "--allow-deploy")
}

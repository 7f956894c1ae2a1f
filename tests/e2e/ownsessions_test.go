//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/api/client"
)

// TestSessionsPage: the page about sessions works as it is, and prints what it shows.
func TestSessionsPage(t *testing.T) {
	t.Parallel()
	steps := blocks(t, "docs/services/sessions.md")[:2]
	needProgramsOf(t, steps...)
	patient := strings.NewReplacer("--directory docs", "--directory ../../docs", `"http":"/"`, `"http":"/","interval":"3s"`)
	steps[1].script = pythonServer.ReplaceAllString(patient.Replace(steps[1].script), untilPythonServes)
	followPage(t, steps, func(t *testing.T, control *client.Client) {
		if node, err := control.Node(t.Context(), "web1"); err != nil || !node.Draining {
			t.Errorf("got %+v, %v", node, err)
		}
	})
}

//go:build e2e

package e2e

import (
	"bufio"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stead-io/stead/tests/wait"
)

// TestNotesExample runs the service of docs/services/sqlite.md with the command there. Its notes survive kill -9 of the service's process.
func TestNotesExample(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/services/sqlite.md")
	if err != nil {
		t.Fatal(err)
	}
	_, example, found := strings.Cut(string(page), "```python\n# notes.py\n")
	program, rest, _ := strings.Cut(example, "```")
	_, command, foundCommand := strings.Cut(rest, "\nstead dev ")
	command, _, _ = strings.Cut(command, "\n")
	if !found || !foundCommand {
		t.Fatal("the page does not have the program and the command")
	}
	file := filepath.Join(t.TempDir(), "notes.py")
	if err := os.WriteFile(file, []byte(program), 0o600); err != nil {
		t.Fatal(err)
	}
	arguments := strings.Fields(strings.NewReplacer("'", "", "notes.py", file).Replace(command))
	dev(t, func(stdout *bufio.Reader, logs string) {
		summary := readSummary(t, stdout)
		post := func(note, want string) (node string) {
			t.Helper()
			got := must(t, "POST", summary.Proxies[0].URL+"/ann", []byte(note), "Stead-Show", "node")
			if got.status != http.StatusOK || string(got.body) != want+"\n" {
				t.Fatalf("%d %s, want %s", got.status, got.body, want)
			}
			return got.header.Get("Stead-Node")
		}
		owner := post("buy milk", "['buy milk']")
		for _, node := range summary.Nodes {
			if node.ID == owner {
				if err := syscall.Kill(node.Service.PID, syscall.SIGKILL); err != nil {
					t.Fatal(err)
				}
			}
		}
		wait.For(t, "the sidecar to notice", func() bool { // it would blame a request that it is just sending
			logged, _ := os.ReadFile(logs)
			return strings.Contains(string(logged), "signal: killed")
		})
		if next := post("call Bob", "['buy milk', 'call Bob']"); next == owner {
			t.Errorf("%s still serves ann", owner)
		}
	}, append([]string{"--output=json"}, arguments...)...)
}

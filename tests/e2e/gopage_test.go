//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/tests/cluster"
)

// TestGoPage: the program and the test of docs/services/go.md work in a module outside of the repository, and so do the page's commands.
func TestGoPage(t *testing.T) {
	t.Parallel()
	steps := blocks(t, "docs/services/go.md")
	needProgramsOf(t, steps...)
	dir := writeGoPage(t)
	for _, args := range [][]string{{"build"}, {"test", "-vet=off"}} {
		command := exec.Command("go", args...)
		command.Dir = dir
		if output, err := command.CombinedOutput(); err != nil {
			t.Fatalf("go %s: %v\n%s", args[0], err, output)
		}
	}
	bank := filepath.Join(dir, "bank")
	t.Run("stead dev", func(t *testing.T) {
		steps[0].script = "bin/" + strings.Replace(steps[0].script, "./bank", bank, 1)
		followPage(t, steps, func(*testing.T, *client.Client) {})
	})
	t.Run("process", func(t *testing.T) { checkGoProcess(t, bank) })
}

// writeGoPage returns the directory of a module with the page's two files.
func writeGoPage(t *testing.T) string {
	root, dir := cluster.Root(t), t.TempDir()
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	sources := regexp.MustCompile("(?s)```go\n(package main.*?)```").FindAllStringSubmatch(read("docs/services/go.md"), -1)
	if len(sources) != 2 {
		t.Fatalf("the page has %d files", len(sources))
	}
	goLine := regexp.MustCompile(`(?m)^go .*\n`).FindString(read("go.mod"))
	for name, text := range map[string]string{
		"main.go": sources[0][1], "main_test.go": sources[1][1],
		"go.mod": "module bank\n" + goLine, "go.work": fmt.Sprintf("%suse .\nuse %q\n", goLine, root),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// checkGoProcess checks what nodemain.Run promises: variables, probes, the handover and the exit codes.
func checkGoProcess(t *testing.T, bank string) {
	c := cluster.Start(t, cluster.Options{
		Members: 1, Proxies: 1, State: api.StateManaged, Replicas: 2,
		ControlArgs: []string{"--keys", "path:/accounts/{key}", "--slots", "256", "--plan-delay", "100ms"},
	})
	arguments := func(id string, more ...string) []string {
		return append([]string{"--id", id, "--listen", cluster.FreeAddress(t), "--control", c.APIs[0], "--data-dir", t.TempDir()}, more...)
	}
	probes := cluster.FreeAddress(t)
	first := c.RunNode(t, "n1", bank, arguments("n1", "--health-listen", probes)...)
	second := c.RunNode(t, "n2", bank, arguments("n2")...)
	c.Settle()
	if status, body := sendTo(t, "GET", "http://"+probes+"/readyz", ""); status != http.StatusOK {
		t.Errorf("the probe gets %d %s", status, body)
	}

	f := func(variable string, args []string, wantCode int, want string) {
		t.Helper()
		command := exec.CommandContext(t.Context(), bank, args...)
		command.Env = append(os.Environ(), variable)
		output, _ := command.CombinedOutput()
		if code := command.ProcessState.ExitCode(); code != wantCode || !strings.Contains(string(output), want) {
			t.Errorf("%s %v ends with %d, want %d and %q:\n%s", variable, args, code, wantCode, want, output)
		}
	}
	f("", []string{"--help"}, 0, "--data-dir directory")
	f("", []string{"--idd", "n3"}, 2, "bank: unknown flag: --idd")
	f("", []string{"serve"}, 2, "only flags")
	f("", []string{"--id", "n3"}, 2, "--store memory")
	f("STEAD_WEIGHT=0", arguments("n3"), 2, "weight")
	f("", arguments("n1"), 1, "bank: ")
	f("STEAD_SERVICE=shop", arguments("n3"), 78, string(api.CodeServiceUnknown))

	payAll := func(want string) {
		t.Helper()
		for i := range 16 {
			if status, body := sendTo(t, "POST", fmt.Sprintf("http://%s/accounts/a%d?amount=1", c.ProxyAddrs[0], i), ""); strings.TrimSpace(body) != want {
				t.Fatalf("account %d: %d %s, want %s", i, status, body, want)
			}
		}
	}
	payAll("1")
	first.ExpectEnd()
	first.Signal(syscall.SIGTERM)
	if code := first.Ended(); code != 0 {
		t.Errorf("a clean stop ends with %d", code)
	}
	view, err := c.Client.Ring(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for slot := range view.Table.Epochs {
		if owner, _ := view.Table.Node(view.Table.Primary(api.Slot(slot))); owner.ID != "n2" {
			t.Fatalf("after the stop of n1, slot %d is on %q", slot, owner.ID)
		}
	}
	payAll("2")
	second.Kill()
	second.Start(second.Args()...)
	c.Settle()
	payAll("3")
}

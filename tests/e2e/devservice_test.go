//go:build e2e

package e2e

import (
	"bufio"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// TestDevService: one command runs a service on three nodes, each with its own port and directory. The command that is printed when
// one is killed starts it again, with its data.
func TestDevService(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	dev(t, func(stdout *bufio.Reader, logs string) {
		summary := readSummary(t, stdout)
		url := func(key int) string { return fmt.Sprintf("%s/names/key-%d", summary.Proxies[key%2].URL, key) }
		holders := map[string]int{}
		for key := range 30 {
			got := must(t, "PUT", url(key), keyNumber(key))
			if got.status != http.StatusOK {
				t.Fatalf("PUT: %d %s", got.status, got.body)
			}
			holders[string(got.body)] = key
		}
		if len(summary.Nodes) != 3 || len(holders) != 3 {
			t.Fatalf("the keys are on %v of %+v", holders, summary.Nodes)
		}
		for _, node := range summary.Nodes {
			if _, err := os.Stat(filepath.Join(node.Service.Data, fmt.Sprintf("key-%d", holders[node.ID]))); err != nil {
				t.Errorf("%s: %v", node.ID, err)
			}
		}

		killed := summary.Nodes[1]
		if err := syscall.Kill(killed.Service.PID, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		restart := awaitLine(t, logs, `(?m)^to restart it: (cd .* sidecar --id `+killed.ID+` .*)$`)
		command := exec.Command("sh", "-c", restart)
		command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		if err := command.Start(); err != nil {
			t.Fatal(err)
		}
		defer func() {
			_ = syscall.Kill(-command.Process.Pid, syscall.SIGTERM)
			_ = command.Wait()
		}()
		key := holders[killed.ID]
		wait.NoError(t, func() error {
			got, err := try(t.Context(), "GET", url(key), nil)
			if err != nil || got.status != http.StatusOK || string(got.body) != string(keyNumber(key)) {
				return fmt.Errorf("after a restart with %s\n%d %s, %v", restart, got.status, got.body, err)
			}
			return nil
		})
	}, "--output=json", "--data-dir", dir, "--keys", "path:/names/{key}", "--", "python3", "testdata/names.py")
}

// awaitLine waits until a file has a line, and returns the first group of the pattern.
func awaitLine(t *testing.T, path, pattern string) string {
	t.Helper()
	line := regexp.MustCompile(pattern)
	var found [][]byte
	wait.For(t, "a line that matches "+pattern, func() bool {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		found = line.FindSubmatch(text)
		return found != nil
	})
	return string(found[1])
}

// TestDevServiceLines: the curl lines that are printed reach the service, wherever the key is.
func TestDevServiceLines(t *testing.T) {
	t.Parallel()
	dev(t, func(stdout *bufio.Reader, _ string) {
		tried := 0
		for line := ""; !strings.HasPrefix(line, "export STEAD_CONTROL="); {
			var err error
			if line, err = stdout.ReadString('\n'); err != nil {
				t.Fatal(err)
			}
			if options, isCurl := strings.CutPrefix(line, "curl "); isCurl {
				tried++
				output, err := exec.Command("sh", "-c", "curl -sS -X PUT -d hello "+options).CombinedOutput()
				if err != nil || !strings.HasSuffix(string(output), "n1") {
					t.Errorf("%s: %v\n%s", line, err, output)
				}
			}
		}
		if tried != 2 {
			t.Errorf("%d curl lines, want 2", tried)
		}
	}, "--members", "1", "--nodes", "1", "--keys", "cookie:name", "--", "python3", "testdata/names.py", "{port}", "{data}")
}

// TestDevServiceFails: the message says why, with the last output of the service.
func TestDevServiceFails(t *testing.T) {
	t.Parallel()
	output, err := exec.Command(cluster.Binary(t), "dev", "--ports=free", "--members=1", "--", "python3", "testdata/names.py", "{port}").CombinedOutput()
	if err == nil || !strings.Contains(string(output), "ValueError: not enough values to unpack") || !strings.Contains(string(output), "cannot start the cluster: n") {
		t.Errorf("%v\n%s", err, output)
	}
}

// TestDevSQLite: the databases of an unchanged service are replicated. When it is killed on one node, requests wait until another
// node has taken over: none fails, and all notes are there.
func TestDevSQLite(t *testing.T) {
	t.Parallel()
	dev(t, func(stdout *bufio.Reader, logs string) {
		summary := readSummary(t, stdout)
		const tenants = 40
		note := func(number int) {
			t.Helper()
			for tenant := range tenants {
				url := fmt.Sprintf("%s/notes/tenant-%d", summary.Proxies[tenant%2].URL, tenant)
				got := must(t, "POST", url, fmt.Appendf(nil, "note %d", number))
				var want strings.Builder
				for i := range number + 1 {
					fmt.Fprintf(&want, "note %d\n", i)
				}
				if got.status != http.StatusOK || string(got.body) != want.String() {
					t.Fatalf("note %d of tenant %d: %d %s", number, tenant, got.status, got.body)
				}
			}
		}
		note(0)
		service := summary.Nodes[0].Service.PID
		if err := syscall.Kill(service, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		for syscall.Kill(service, 0) == nil { // it may still receive requests
			time.Sleep(time.Millisecond)
		}
		start := time.Now()
		note(1)
		logTime(t, "a note for each tenant, with a node that leaves", time.Since(start))
		awaitLine(t, logs, `(?m)^to restart it: (cd .* --sqlite .*)$`)
		note(2)
	}, "--output=json", "--keys", "path:/notes/{key}", "--sqlite", "{key}.db", "--", "python3", "../../examples/notes-python/app.py", "{port}", "{data}")
}

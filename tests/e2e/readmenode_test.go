//go:build e2e

package e2e

import (
	"io"
	"net/http"
	"net/http/cookiejar"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// TestReadmeOfNodePackage compiles the examples of api/js/README.md with tsc --strict, and runs them with the packed tarball.
func TestReadmeOfNodePackage(t *testing.T) {
	t.Parallel()
	readme, err := os.ReadFile("../../api/js/README.md")
	if err != nil {
		t.Fatal(err)
	}
	keys := regexp.MustCompile(`stead dev --memory-state --keys '(.*)' --no-key sticky -- node app.mts {port}`).FindSubmatch(readme)
	if keys == nil {
		t.Fatal("the README starts its service in another way than this test")
	}
	c := cluster.Start(t, cluster.Options{
		Members: 1, Proxies: 1, State: api.StateManaged, Replicas: 2,
		ControlArgs: []string{"--keys", string(keys[1]), "--no-key", "sticky", "--slots", "256", "--plan-delay", "100ms"},
	})
	dir := installNodePackage(t)
	writeNodeExamples(t, dir, string(readme), c.APIs[0])
	runInDirectory(t, dir, "node", "node_modules/typescript/bin/tsc",
		"--strict", "--noEmit", "--module", "nodenext", "--types", "node", "app.mts", "client.mts")
	startStateful(t, c, "n1", "node", filepath.Join(dir, "app.mts"))
	startStateful(t, c, "n2", "node", filepath.Join(dir, "app.mts"))
	c.Settle()

	jar, _ := cookiejar.New(nil)
	send := func(method, path, body string) (int, string) {
		t.Helper()
		return sendToExample(t, &http.Client{Jar: jar}, method, "http://"+c.ProxyAddrs[0]+path, body)
	}
	f := func(method, path, body string, wantStatus int, want string) {
		t.Helper()
		status, got := send(method, path, body)
		if status != wantStatus || !strings.Contains(got, want) {
			t.Errorf("%s %s: %d %.300q, want %d %q", method, path, status, got, wantStatus, want)
		}
	}
	f("POST", "/carts/ann", `{"item": "tea"}`, 200, `{"items":["tea"]}`)
	f("GET", "/carts/ann", "", 200, `{"items":["tea"]}`)
	f("POST", "/rooms/lobby", `{"from": "ann", "text": "hello"}`, 200, `{"count":1}`)
	f("POST", "/rooms/lobby", `{"from": "ann", "text": "hello"}`, 409, "that was just said")
	f("POST", "/rooms/lobby", `{"from": "bob", "text": "hi"}`, 200, `{"count":2}`)
	f("GET", "/visits", "", 200, "1")
	f("GET", "/visits", "", 200, "2")
	f("PUT", "/carts/ann/expiry", `{"seconds": 900}`, 200, "")
	f("DELETE", "/carts/ann/expiry", "", 200, "true")
	f("PUT", "/carts/ann/expiry", `{"seconds": 0}`, 200, "")
	wait.For(t, "the alarm to empty the cart", func() bool {
		_, cart := send("GET", "/carts/ann", "")
		return cart == "{}"
	})
	runInDirectory(t, dir, "node", "client.mts")
	f("GET", "/carts/acme", "", 200, `{"items":["tea"]}`)
}

// writeNodeExamples writes the README's service to app.mts, and its client to client.mts. The client gets the address of a member.
func writeNodeExamples(t *testing.T, dir, readme, member string) {
	t.Helper()
	programs := map[string]string{}
	for _, block := range regexp.MustCompile("(?s)```(\\w*)\n(.*?)```").FindAllStringSubmatch(readme, -1) {
		switch language, text := block[1], block[2]; {
		case language == "sh", language == "text":
		case language != "ts":
			t.Fatalf("an example is not in TypeScript:\n%s", text)
		case strings.Contains(text, "'stead/client'"):
			programs["client.mts"] += regexp.MustCompile(`members: \[.*?\]`).ReplaceAllString(text, "members: ['"+member+"']")
		default:
			programs["app.mts"] += text
		}
	}
	for name, text := range programs {
		if regexp.MustCompile(`\bfetch\b`).MatchString(text) {
			t.Fatalf("%s uses or hides the global fetch, so a request can reach a host that it is not meant for", name)
		}
		err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)
		if err != nil {
			t.Fatal(err)
		}
	}
}

// installNodePackage returns a new directory with the packed package, and with what the examples need besides.
func installNodePackage(t *testing.T) (dir string) {
	t.Helper()
	dir, modules := t.TempDir(), nodeModules(t)
	tarball := runInDirectory(t, "../../api/js", "npm", "pack", "--silent", "--pack-destination", dir)
	runInDirectory(t, dir, "npm", "install", "--prefix", ".", "--offline", "--no-audit", "--no-fund", "./"+strings.TrimSpace(tarball))
	for _, name := range []string{"@types", "express", "express-session", "typescript"} {
		err := os.Symlink(filepath.Join(modules, name), filepath.Join(dir, "node_modules", name))
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

var installNodeModules = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("make", "-s", "-C", "../..", "api/js/node_modules").CombinedOutput()
})

// nodeModules installs the packages that the tests of api/js need, and returns their directory.
func nodeModules(t *testing.T) string {
	t.Helper()
	output, err := installNodeModules()
	if err != nil {
		t.Fatalf("cannot install the packages of api/js: %v\n%s", err, output)
	}
	dir, err := filepath.Abs("../../api/js/node_modules")
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func runInDirectory(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), program, args...)
	command.Dir = dir
	output, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s", program, args, err, output)
	}
	return string(output)
}

func sendToExample(t *testing.T, client *http.Client, method, url, body string) (status int, text string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(data)
}

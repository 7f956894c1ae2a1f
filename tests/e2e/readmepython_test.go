//go:build e2e

package e2e

import (
	"context"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

// onlyLoopback is a sitecustomize.py. It ends a program before the program looks up another host, or connects to one.
const onlyLoopback = `
import os, sys
def audit(event, args):
    host = args[0] if event == "socket.getaddrinfo" else args[1][0] if event == "socket.connect" else None
    if host not in (None, "127.0.0.1", b"127.0.0.1"):
        print("the example has tried to reach", host, file=sys.stderr, flush=True)
        os._exit(1)
sys.addaudithook(audit)
`

// afterPythonClient follows the example of the direct client. It sends nothing to the other host: it asks which transport would.
const afterPythonClient = `
import asyncio
print(asyncio.run(async_client.get("http://shop/acme/cart")).json())
other = "http://shopping.example/pay"
for transport in session.get_adapter(other), *(each._transport_for_url(httpx.URL(other)) for each in (client, async_client)):
    assert not type(transport).__module__.startswith("stead"), transport
assert ".whl" in stead.__file__, stead.__file__
`

// TestPythonReadme runs each example of the README of the package for Python, with the built wheel.
func TestPythonReadme(t *testing.T) {
	t.Parallel()
	readme, err := os.ReadFile("../../api/python/README.md")
	if err != nil {
		t.Fatal(err)
	}
	programs := regexp.MustCompile("(?s)```python\n(.*?)```").FindAllStringSubmatch(string(readme), -1)
	commands := regexp.MustCompile(`(?m)^stead dev --memory-state --keys 'path:/\{key\}/' -- python3 (.*)$`).FindAllStringSubmatch(string(readme), -1)
	if len(programs) != 4 || len(commands) != 2 {
		t.Fatalf("the README has %d programs and %d commands; this test knows 4 and 2", len(programs), len(commands))
	}
	carts, rooms, alarms, client := programs[0][1], programs[1][1], programs[2][1], programs[3][1]
	python := pythonWithWheel(t)

	t.Run("Flask", func(t *testing.T) {
		t.Parallel()
		c, expect := startPythonExample(t, python, carts+"\n"+alarms, commands[0][1])
		for _, want := range []string{`["tea"]`, `["tea","tea"]`, `["tea","tea","tea"]`} {
			expect("POST /ann/cart", `{"item":"tea"}`, http.StatusOK, want)
		}
		expect("POST /ann/cart", `{"item":"tea"}`, http.StatusConflict, "")
		expect("GET /ann/cart", "", http.StatusOK, `["tea","tea","tea"]`)
		expect("PUT /ann/expiry", `{"seconds":0}`, http.StatusNoContent, "")
		c.Await("the alarm to empty the cart", func(context.Context) bool {
			_, body := sendTo(t, http.MethodGet, "http://"+c.ProxyAddrs[0]+"/ann/cart", "")
			return body == "{}\n"
		})

		source := regexp.MustCompile(`10\.0\.0\.\d:7400`).ReplaceAllString(client, c.APIs[0]) + afterPythonClient
		output, err := exec.CommandContext(t.Context(), python[0], append(python[1:], "-c", source)...).CombinedOutput()
		if want := strings.Repeat("{'items': ['tea']}\n", 2); err != nil || string(output) != want {
			t.Errorf("the direct client: %v\n%s", err, output)
		}
	})
	t.Run("FastAPI", func(t *testing.T) {
		t.Parallel()
		_, expect := startPythonExample(t, python, rooms, commands[1][1])
		expect("POST /lobby/messages?text=hello", "", http.StatusOK, `[{"text":"hello"}]`)
		expect("POST /lobby/messages?text=", "", http.StatusUnprocessableEntity, "the message is empty")
		expect("POST /lobby/messages?text=bye", "", http.StatusOK, `[{"text":"hello"},{"text":"bye"}]`)
	})
}

// pythonWithWheel builds the wheel, and returns the command for a Python that imports the package from it.
func pythonWithWheel(t *testing.T) []string {
	source, site := t.TempDir(), t.TempDir()
	if err := os.CopyFS(source, os.DirFS("../../api/python")); err != nil {
		t.Fatal(err)
	}
	build := exec.Command("flit", "build", "--format", "wheel")
	build.Dir, build.Env = source, append(os.Environ(), "FLIT_NO_NETWORK=1")
	output, err := build.CombinedOutput()
	wheels, _ := filepath.Glob(filepath.Join(source, "dist", "*.whl"))
	if err != nil || len(wheels) != 1 {
		t.Fatalf("flit build: %v\n%s", err, output)
	}
	if err := os.WriteFile(filepath.Join(site, "sitecustomize.py"), []byte(onlyLoopback), 0o644); err != nil {
		t.Fatal(err)
	}
	return []string{"env", "PYTHONPATH=" + wheels[0] + ":" + site, packagesPython()}
}

// startPythonExample runs a program as app.py behind a sidecar. expect sends a request, and looks for a text in the response's body.
func startPythonExample(t *testing.T, python []string, program, arguments string) (
	c *cluster.Cluster, expect func(request, body string, status int, text string),
) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "app.py"), []byte(program), 0o644); err != nil {
		t.Fatal(err)
	}
	c = cluster.Start(t, cluster.Options{
		Members: 1, Proxies: 1, State: api.StateManaged, ControlArgs: []string{"--keys", "path:/{key}/", "--slots", "256", "--plan-delay", "100ms"},
	})
	startStateful(t, c, "p1", "sh", "-c", "cd "+dir+" && exec "+strings.Join(python, " ")+" "+strings.ReplaceAll(arguments, "{port}", "$0"))
	c.Settle()
	return c, func(request, body string, status int, text string) {
		t.Helper()
		method, target, _ := strings.Cut(request, " ")
		got := must(t, method, "http://"+c.ProxyAddrs[0]+target, []byte(body), "Content-Type", "application/json")
		if got.status != status || !strings.Contains(string(got.body), text) {
			t.Errorf("%s: %d %s, want %d with %s", request, got.status, got.body, status, text)
		}
	}
}

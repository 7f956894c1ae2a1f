//go:build linux

package sidecar

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
	"github.com/stead-io/stead/tests/solo"
	"github.com/stead-io/stead/tests/wait"
)

// perKey is a sidecar that runs programMain for each key.
type perKey struct {
	*gated
	t *testing.T
}

func openPerKey(t *testing.T, change func(*Config), keys ...string) perKey {
	t.Helper()
	p, config := perKey{new(gated), t}, testConfig(solo.NewStateful(api.StateManaged), "")
	config.PerKey, config.HealthPath, config.Node.DataDir = new(NewPerKey()), "", t.TempDir()
	config.Command, config.PerKey.Env = []string{os.Args[0], "127.0.0.1:{port}"}, []string{role + "=program", "GORACE=atexit_sleep_ms=0"}
	config.MoveGrace = 0 // most requests of these tests are a POST that changes no file
	if change != nil {
		change(&config)
	}
	p.control = config.Node.ControlPlane.(*solo.Stateful)
	p.sidecar = openSidecar(t, config)
	awaitSlots(t, p.sidecar)
	for _, key := range keys {
		p.want(p.operate("PUT", nodecall.KeyPath, key, ""), http.StatusOK, "created")
	}
	return p
}

func (p perKey) send(key, path, body string, header ...string) response {
	p.t.Helper()
	got, err := try(http.MethodPost, p.sidecar.Addr(), path, strings.NewReader(body), append(header, api.HeaderKey+": "+key)...)
	if err != nil {
		p.t.Fatal(err)
	}
	return got
}

func (p perKey) operate(method, path, key, body string) response {
	p.t.Helper()
	got, err := try(method, p.sidecar.Addr(), path+"?key="+key, strings.NewReader(body), api.HeaderKey+": ", api.HeaderActor+": ann")
	if err != nil {
		p.t.Fatal(err)
	}
	return got
}

func (p perKey) want(got response, status int, text string) string {
	p.t.Helper()
	if got.status != status || !strings.Contains(got.body, text) {
		p.t.Fatalf("got %d %s, want %d %s", got.status, got.body, status, text)
	}
	return got.body
}

func (p perKey) succeed(key, path, body string) string {
	p.t.Helper()
	return p.want(p.send(key, path, body), http.StatusOK, "")
}

// stored returns the files that are replicated of a key.
func (p perKey) stored(key string) map[string]string {
	p.t.Helper()
	files := make(map[string]string)
	for archive := tar.NewReader(strings.NewReader(p.want(p.operate("GET", nodecall.KeyFilesPath, key, ""), http.StatusOK, ""))); ; {
		header, err := archive.Next()
		if err != nil {
			return files
		}
		content, _ := io.ReadAll(archive)
		files[header.Name] = string(content)
	}
}

func (p perKey) sendAs(method, key, path string, body io.Reader) response {
	p.t.Helper()
	got, err := try(method, p.sidecar.Addr(), path, body, api.HeaderKey+": "+key)
	if err != nil {
		p.t.Fatal(err)
	}
	return got
}

func hasEnded(pid string) bool {
	stat, err := os.ReadFile("/proc/" + pid + "/stat")
	return err != nil || bytes.Contains(stat, []byte(") Z "))
}

// TestProgramLives: a key exists on purpose, wakes, has its writes replicated, and sleeps.
func TestProgramLives(t *testing.T) {
	for _, address := range []string{"127.0.0.1:{port}", "{socket}"} {
		t.Setenv("STEAD_TOKEN", "secret")
		template := t.TempDir()
		if err := os.WriteFile(filepath.Join(template, ".seed"), []byte("sown"), 0o600); err != nil {
			t.Fatal(err)
		}
		p := openPerKey(t, func(c *Config) {
			c.Command[1], c.PerKey.Idle, c.PerKey.Template = address, 2*time.Second, template
			c.PerKey.Env = append(c.PerKey.Env, "NAME={key}")
		}, "acme")
		p.want(p.send("other", "/", ""), http.StatusNotFound, string(api.CodeKeyUnknown))
		p.want(p.operate("PUT", nodecall.KeyPath, "acme", ""), http.StatusPreconditionFailed, "exists")
		p.want(p.operate("PUT", nodecall.KeyPath, "a%3Brm", ""), http.StatusBadRequest, "{key}")
		if name, token := p.succeed("acme", "/env/NAME", ""), p.succeed("acme", "/env/STEAD_TOKEN", ""); name != "acme" || token != "" {
			t.Errorf("the variables are %q and %q", name, token)
		}
		pid, daemon := p.succeed("acme", "/", ""), p.succeed("acme", "/daemon", "")
		p.succeed("acme", "/write/page", "text")
		if files := p.stored("acme"); files["page"] != "text" || files["started"] != pid || files[".seed"] != "sown" {
			t.Fatal(files)
		}
		p.succeed("acme", "/later/job", "done")
		wait.For(t, "a job's write", func() bool { return p.stored("acme")["job"] == "done" })
		wait.For(t, "the last write", func() bool { return p.stored("acme")["saved"] == "at SIGTERM" })
		if !hasEnded(pid) || !hasEnded(daemon) || p.succeed("acme", "/read/page", "") != "text" {
			t.Error("a process is left, or the page is gone")
		}
		dir := p.succeed("acme", "/env/DATA", "")
		p.want(p.operate("DELETE", nodecall.KeyPath, "acme", ""), http.StatusOK, "deleted")
		p.want(p.send("acme", "/", ""), http.StatusNotFound, string(api.CodeKeyUnknown))
		if _, err := os.Stat(filepath.Dir(dir)); err == nil {
			t.Error("the directory is left")
		}
	}
}

// TestProgramFails: half a write is undone, and the key backs off alone.
func TestProgramFails(t *testing.T) {
	p := openPerKey(t, nil, "acme", "bob")
	p.succeed("acme", "/write/page", "text")
	p.want(p.send("acme", "/crash/page", "", "X-Request-Id: first"), http.StatusServiceUnavailable, string(api.CodeWriteUndone))
	log, err := p.sidecar.programs().Logs.Lines(p.slot("acme"), []byte("acme"), time.Time{}, "", api.KeyLogLinesMax)
	if !strings.Contains(fmt.Sprint(log.Lines), "request first") {
		t.Errorf("the key's log has %v: %v", log.Lines, err)
	}
	if page := p.succeed("acme", "/read/page", ""); page != "text" {
		t.Fatalf("the page is %q", page)
	}
	p.want(p.send("acme", "/link/out", "/etc"), http.StatusInternalServerError, "out cannot be replicated")
	p.succeed("acme", "/write/fails", "")
	p.want(p.operate("POST", nodecall.KeyRestartPath, "acme", ""), http.StatusOK, "restarted")
	for range 3 {
		p.want(p.send("acme", "/", ""), http.StatusServiceUnavailable, string(api.CodeKeySuspended))
	}
	p.succeed("bob", "/", "")
	if report := p.sidecar.programs().Report(); report.Crashes < 2 || report.Awake != 1 || p.sidecar.Ready() != nil {
		t.Errorf("%+v, %v", report, p.sidecar.Ready())
	}
	if kept, _ := os.ReadDir(filepath.Join(p.sidecar.env.config.Node.DataDir, asideDir)); len(kept) > 0 {
		t.Errorf("writes of requests that failed were set aside: %v", kept)
	}
}

// TestProgramActsForItsKey: an alarm wakes a key. No program can set one for another key, and a deleted key has none.
func TestProgramActsForItsKey(t *testing.T) {
	p := openPerKey(t, nil, "acme", "bob")
	local, token, _ := strings.Cut(strings.TrimPrefix(p.succeed("acme", "/env/STEAD_SIDECAR", ""), "http://"), "/")
	f := func(path, key string, seconds, status int) {
		t.Helper()
		alarm := fmt.Sprintf(`{"path": "/write/woken", "body": "yes", "in": %d}`, seconds)
		got, err := try(http.MethodPut, local, path, strings.NewReader(alarm), api.HeaderKey+": "+key)
		if err != nil || got.status != status {
			t.Fatalf("%s: %+v, %v", path, got, err)
		}
	}
	f("/alarms/x", "bob", 1, http.StatusForbidden)
	f("/"+token+"/alarms/x", "bob", 1, http.StatusForbidden)
	f("/"+token+"/alarms/never", "acme", 3600, http.StatusCreated)
	f("/"+token+"/alarms/soon", "", 1, http.StatusCreated)
	p.want(p.operate("POST", nodecall.KeyRestartPath, "acme", ""), http.StatusOK, "restarted")
	wait.For(t, "the alarm", func() bool { return p.stored("acme")["woken"] == "yes" })
	p.want(p.operate("DELETE", nodecall.KeyPath, "acme", ""), http.StatusOK, "deleted")
	if _, found, err := p.sidecar.node.Alarms.Scheduled(t.Context(), []byte("acme"), "never"); found || err != nil {
		t.Error(found, err)
	}
}

func TestExec(t *testing.T) {
	command := func(script string) string {
		body, _ := json.Marshal(api.Exec{Command: []string{"sh", "-c", script}, Stdin: []byte("input")})
		return string(body)
	}
	p := openPerKey(t, nil, "acme")
	p.want(p.operate("POST", nodecall.KeyExecPath, "acme", command("touch x")), http.StatusOK, "--allow-exec")
	p = openPerKey(t, func(c *Config) { c.PerKey.AllowExec = true }, "acme")
	before := p.succeed("acme", "/", "")
	p.want(p.operate("POST", nodecall.KeyExecPath, "acme", command("cat > {key}; exit 4")), http.StatusOK, `{"status":4}`)
	p.want(p.operate("POST", nodecall.KeyExecPath, "acme", command("echo half > acme; kill -9 $$")), http.StatusOK, string(api.CodeWriteUndone))
	p.want(p.operate("POST", nodecall.KeyExecPath, "bob", command("true")), http.StatusOK, string(api.CodeKeyUnknown))
	if p.stored("acme")["acme"] != "input" || p.succeed("acme", "/read/acme", "") != "input" || !hasEnded(before) {
		t.Error(p.stored("acme"))
	}
}

// TestConfine: a program reaches its own files and port, and none of another key or of the sidecar.
func TestConfine(t *testing.T) {
	if err := process.CheckConfinement(); err != nil {
		t.Skip(err)
	}
	shared := t.TempDir()
	for _, name := range []string{"code", "secret"} {
		if err := os.WriteFile(filepath.Join(shared, name), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, isConfined := range []bool{false, true} {
		p := openPerKey(t, func(c *Config) {
			if c.PerKey.Confine = isConfined; isConfined {
				c.PerKey.Shared, c.PerKey.Hidden = []string{filepath.Dir(shared)}, []string{shared + "/secret"}
			}
		}, "acme", "bob")
		pid, dir, port := p.succeed("bob", "/", ""), p.succeed("bob", "/env/DATA", ""), p.succeed("bob", "/env/PORT", "")
		for _, path := range []string{"/write/own", "/read/" + shared + "/code", "/connect/127.0.0.1:" + p.succeed("acme", "/env/PORT", "")} {
			p.succeed("acme", path, "")
		}
		for _, path := range []string{
			"/read/" + dir + "/started", "/read//proc/" + pid + "/environ", "/read//proc/" + pid + "/root" + dir + "/started",
			"/read/" + shared + "/secret", fmt.Sprint("/read//proc/", os.Getpid(), "/environ"),
			"/connect/127.0.0.1:" + port, "/connect/" + p.sidecar.Addr(), "/signal/" + pid,
		} {
			if got := p.send("acme", path, ""); (got.status != http.StatusOK) != isConfined {
				t.Errorf("confined %v: %s: %d %.100s", isConfined, path, got.status, got.body)
			}
		}
	}
}

// TestSecretNeedsAllowDeploy: otherwise all keys would share the placeholder's text as their secret.
func TestSecretNeedsAllowDeploy(t *testing.T) {
	f := func(word, variable string, isAllowed bool, want string) {
		t.Helper()
		config, settings := testConfig(newTestControl(), ""), NewPerKey()
		settings.Env, settings.AllowDeploy = []string{variable}, isAllowed
		config.PerKey, config.Command, config.Node.DataDir = &settings, []string{"app", word}, t.TempDir()
		if got := fmt.Sprint(config.Validate()); !strings.Contains(got, want) {
			t.Errorf("%s, %s: %s", word, variable, got)
		}
	}
	f("{secret}", "A=b", false, "needs --allow-deploy")
	f("{port}", "A={secret}", false, "needs --allow-deploy")
	f("{{secret}}", "A=b", false, "<nil>")
	f("{secret}", "A={secret}", true, "<nil>")
}

// TestFailedStartNamesStatus of the program's health check.
func TestFailedStartNamesStatus(t *testing.T) {
	refuses := filepath.Join(t.TempDir(), "refuses")
	p := openPerKey(t, func(c *Config) { c.HealthPath, c.PerKey.StartTimeout = "/up/"+refuses, time.Second }, "acme")
	if err := os.WriteFile(refuses, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "a failed start with its status", func() bool {
		p.send("acme", "/", "")
		failed := p.sidecar.programs().Report().Failed
		return failed != nil && strings.Contains(failed.Examples[0].Reason, "returned 403")
	})
	_ = os.Remove(refuses)
	p.want(p.operate("POST", nodecall.KeyRestartPath, "acme", ""), http.StatusOK, "restarted")
	wait.For(t, "a start", func() bool { return p.send("acme", "/", "").status == http.StatusOK })
}

// TestKilledProgramFailsTheStop: what a program has not saved in time is lost, so the stop was not clean.
func TestKilledProgramFailsTheStop(t *testing.T) {
	p := openPerKey(t, func(c *Config) { c.StopTimeout = 100 * time.Millisecond }, "acme")
	p.succeed("acme", "/write/stubborn", "")
	if err := p.sidecar.Close(t.Context()); err == nil || !strings.Contains(err.Error(), "was killed") {
		t.Error(err)
	}
	p.sidecar.closeErr = nil // the test closes it once more
}

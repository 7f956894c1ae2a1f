//go:build linux

package sidecar

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
	"github.com/stead-io/stead/tests/wait"
)

// live returns the events of a command beside a key's program.
func (p perKey) live(key, script string) response {
	p.t.Helper()
	body, _ := json.Marshal(api.Exec{Command: []string{"sh", "-c", script}, Stdin: []byte("input"), Live: true})
	return p.operate("POST", nodecall.KeyExecPath, key, string(body))
}

// liveShell returns when a command beside the program of acme has written a file, and goes on with the rest of a script.
func (p perKey) liveShell(size *api.WindowSize, file, rest string) openShell {
	p.t.Helper()
	s := p.attach(api.Shell{Command: []string{"sh", "-c", "echo x > " + file + "; echo ready; " + rest}, Size: size, Live: true})
	s.await("ready")
	return s
}

func allowLive(c *Config) {
	c.PerKey.AllowExec, c.PerKey.Confine = true, process.CheckConfinement() == nil
}

// TestLiveCommands: the same program serves throughout, and no end of a command undoes a write.
func TestLiveCommands(t *testing.T) {
	forbidden := openPerKey(t, nil, "acme")
	forbidden.want(forbidden.live("acme", "true"), http.StatusOK, "--allow-exec")
	p := openPerKey(t, allowLive, "acme")
	p.want(p.live("bob", "true"), http.StatusOK, string(api.CodeKeyUnknown))
	wantStored := func(name, want string) {
		t.Helper()
		if got := p.stored("acme")[name]; got != want {
			t.Errorf("%s has %q, want %q", name, got, want)
		}
	}

	p.want(p.live("acme", "cat > {key}; cp started seen"), http.StatusOK, `{"status":0}`)
	wantStored("acme", "input")
	pid := p.stored("acme")["seen"]
	p.want(p.live("acme", "sleep 1000 & echo $! > background; exit 4"), http.StatusOK, `{"status":4}`)
	wait.For(t, "the end of the background process", func() bool { return hasEnded(strings.TrimSpace(p.stored("acme")["background"])) })
	p.want(p.live("acme", "echo x > killed; kill -9 $$"), http.StatusOK, `{"status":137}`)
	wantStored("killed", "x\n")

	piped, terminal := p.liveShell(nil, "piped", "cat"), p.liveShell(new(api.WindowSize), "terminal", "echo mine > /dev/tty && exec cat")
	p.succeed("acme", "/write/page", "text")
	piped.input.Close()
	piped.await("the operator has gone; what it has written is kept")
	wantStored("piped", "x\n")
	terminal.send(api.ShellInput{Stdin: []byte{3}})
	terminal.await(`{"status":130}`)
	wantStored("terminal", "x\n")
	if now := p.succeed("acme", "/", ""); now != pid {
		t.Errorf("the program was %s, and is %s", pid, now)
	}

	s := p.liveShell(nil, "restarted", "cat")
	p.want(p.operate("POST", nodecall.KeyRestartPath, "acme", ""), http.StatusOK, "restarted")
	s.await("the command was killed, because an operator changes or restarts the key")
	wantStored("restarted", "x\n")
	wantStored("saved", "at SIGTERM")
}

// TestLiveCommandFails: a command whose writes are not replicated gets no status, and no error that would have it run again.
func TestLiveCommandFails(t *testing.T) {
	p := openPerKey(t, func(c *Config) { c.PerKey.AllowExec = true }, "acme", "bob")
	p.want(p.operate("POST", nodecall.KeyExecPath, "acme", `{"command":["no-such-program"],"live":true}`), http.StatusOK, "not found")
	p.want(p.live("acme", "ln -s /etc/hostname link"), http.StatusOK, string(api.CodeStateUnusable))
	if _, isStored := p.stored("acme")["link"]; isStored {
		t.Error("the link is replicated")
	}
	p.want(p.live("bob", "kill -9 $(cat started); sleep 1000"), http.StatusOK, string(api.CodeOutcomeUnknown))
}

// TestLiveCommandKeepsKeyAwake: a key that was used later falls asleep first.
func TestLiveCommandKeepsKeyAwake(t *testing.T) {
	p := openPerKey(t, func(c *Config) { c.PerKey.AllowExec, c.PerKey.Idle = true, 200*time.Millisecond }, "acme", "bob")
	hasSlept := func(key string) func() bool { return func() bool { return p.stored(key)["saved"] != "" } }
	s := p.liveShell(nil, "file", "cat")
	p.succeed("bob", "/", "")
	wait.For(t, "bob to sleep", hasSlept("bob"))
	if hasSlept("acme")() {
		t.Error("the key has slept during the command")
	}
	s.send(api.ShellInput{EOF: true})
	s.await(`{"status":0}`)
	wait.For(t, "acme to sleep", hasSlept("acme"))
}

//go:build linux

package sidecar

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
	"github.com/stead-io/stead/tests/wait"
)

// openShell is a client's end of a shell in the key acme.
type openShell struct {
	t      *testing.T
	input  *io.PipeWriter
	events *json.Decoder
}

func (p perKey) shell(size *api.WindowSize, script string) openShell {
	p.t.Helper()
	return p.attach(api.Shell{Command: []string{"sh", "-c", script}, Size: size})
}

func (p perKey) attach(shell api.Shell) openShell {
	p.t.Helper()
	body, input := io.Pipe()
	p.t.Cleanup(func() { input.Close() })
	go json.NewEncoder(input).Encode(shell)
	request, _ := http.NewRequest("POST", "http://"+p.sidecar.Addr()+nodecall.KeyShellPath+"?key=acme", body)
	request.Header.Set(api.HeaderActor, "ann")
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { response.Body.Close() })
	return openShell{p.t, input, json.NewDecoder(response.Body)}
}

func (s openShell) send(input api.ShellInput) { _ = json.NewEncoder(s.input).Encode(input) }

// await reads until the output, or the last event in JSON, has a text.
func (s openShell) await(text string) {
	s.t.Helper()
	for got := ""; !strings.Contains(got, text); {
		var event api.ExecEvent
		if err := s.events.Decode(&event); err != nil {
			s.t.Fatalf("got %q and %v, want %q", got, err, text)
		}
		if got += string(event.Stdout) + string(event.Stderr); event.Status != nil || event.Problem != nil {
			last, _ := json.Marshal(event)
			got += string(last)
			s.input.Close()
		}
	}
}

// TestShellKeepsAllOrNothing: only a command that exits has its writes kept, and nothing but the key's requests and alarms waits for it.
func TestShellKeepsAllOrNothing(t *testing.T) {
	openPerKey(t, nil, "acme").shell(nil, "true").await("--allow-exec")
	p := openPerKey(t, func(c *Config) { c.PerKey.AllowExec, c.PerKey.Confine = true, process.CheckConfinement() == nil }, "acme", "bob")
	begin := func(rest string) openShell {
		s := p.shell(nil, "echo x > lost; echo ready; "+rest)
		s.await("ready")
		return s
	}
	s := begin("cat")
	s.input.Close() // this is not the end of the input
	s.await("the operator has gone")

	s = p.shell(new(api.WindowSize), "echo x > lost; echo mine > /dev/tty && exec cat")
	s.await("mine")
	s.send(api.ShellInput{Stdin: []byte{3}})
	s.await(`"status":130,"problem"`)

	begin("ln -s /etc/hostname link").await("all writes of the command are undone")

	begin("yes") // its client reads no more
	p.succeed("bob", "/", "")
	p.want(p.operate("POST", nodecall.KeyExecPath, "acme", `{"command":["true"]}`), http.StatusOK, "has a shell")
	p.want(p.operate("POST", releasecall.StartPath, "acme", ""), http.StatusConflict, "has a shell")
	p.want(p.operate("POST", nodecall.KeyRestartPath, "acme", ""), http.StatusOK, "restarted")

	s = begin(`sleep 1000 & cat > kept; exit 4`)
	if _, isThere := p.stored("acme")["lost"]; isThere {
		t.Error("a write is replicated, although no command has exited")
	}
	alarm := func(method, body string) string {
		got, _ := try(method, p.sidecar.Addr(), "/.stead/alarms/x", strings.NewReader(body), api.HeaderKey+": acme")
		return got.body
	}
	if got := alarm("PUT", `{"path": "/", "attempts": 1}`); !strings.Contains(got, `"name":"x"`) {
		t.Fatal(got)
	}
	s.send(api.ShellInput{Stdin: []byte("input"), EOF: true})
	s.await(`{"status":4}`)
	if got := p.stored("acme"); got["kept"] != "input" {
		t.Error(got)
	}
	wait.For(t, "the alarm", func() bool { return strings.Contains(alarm("GET", ""), `"status":404`) })

	s = begin("cat")
	p.want(p.operate("DELETE", nodecall.KeyPath, "acme", ""), http.StatusOK, "deleted")
	s.await("restarted, replaced or deleted")
}

// TestShellInLog: a key's log explains why its program has not run, and has neither arguments nor output of the command.
func TestShellInLog(t *testing.T) {
	p := openPerKey(t, func(c *Config) {
		c.PerKey.AllowExec = true
	}, "acme")
	f := func(script, end string) {
		t.Helper()
		p.shell(nil, script).await(`"status"`)
		got, err := p.sidecar.programs().Logs.Lines(p.slot("acme"), []byte("acme"), time.Time{}, "", 2)
		if err != nil || len(got.Lines) != 2 {
			t.Fatal(got, err)
		}
		first, last := got.Lines[0].Text, got.Lines[1].Text
		if !strings.Contains(first, `runs "sh"`) || !strings.Contains(last, end) || strings.Contains(first+last, "password") {
			t.Errorf("the log ends with %q and %q", first, last)
		}
	}
	f("echo password; exit 4", "has ended with status 4")
	f("echo password; kill -9 $$", "has failed")
}

func TestBackspaceRemovesWholeCharacter(t *testing.T) {
	p := openPerKey(t, func(c *Config) { c.PerKey.AllowExec = true }, "acme")
	s := p.shell(new(api.WindowSize), `echo ready; read word; test "$word" = u`)
	s.await("ready")
	s.send(api.ShellInput{Stdin: []byte("ü\x7fu\n")})
	s.await(`{"status":0}`)
}

// TestShellOfBackgroundSidecar: a script that starts a sidecar with & has it ignore SIGINT. Ctrl-C must work all the same.
func TestShellOfBackgroundSidecar(t *testing.T) {
	if !signal.Ignored(os.Interrupt) {
		if output, err := exec.Command("sh", "-c", `trap "" INT; exec "$0" -test.run "$1"`, os.Args[0], t.Name()).CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, output)
		}
		return
	}
	p := openPerKey(t, func(c *Config) { c.PerKey.AllowExec = true }, "acme")
	p.shell(new(api.WindowSize), "kill -INT $$").await(`"status":130`)
}

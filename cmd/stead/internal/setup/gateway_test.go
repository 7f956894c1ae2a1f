package setup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
	"github.com/stead-io/stead/cmd/stead/internal/tunnel"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

func TestMain(m *testing.M) {
	if os.Getenv("SERVES_TUNNEL") == "" {
		m.Run()
		return
	}
	_ = tunnel.Serve(struct {
		io.ReadCloser
		io.Writer
	}{os.Stdin, os.Stdout})
}

// computer has testdata/ssh in its PATH, and a cluster of the machines m1 to m3.
type computer struct {
	*Directory
	t *testing.T
}

func newComputer(t *testing.T) computer {
	home, errHome := os.MkdirTemp("/tmp", "") // the path of a socket must be short
	testdata, errData := filepath.Abs("testdata")
	binary, errBinary := os.Executable()
	if err := errors.Join(errHome, errData, errBinary); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(home) })
	t.Setenv("HOME", home)
	t.Setenv("XDG_CACHE_HOME", "")
	t.Setenv("PATH", testdata+":"+os.Getenv("PATH"))
	t.Setenv("TEST_BINARY", binary)
	c := computer{&Directory{Spec: &spec.Spec{}, path: home}, t}
	for _, number := range []string{"1", "2", "3"} {
		c.Machines = append(c.Machines, spec.Machine{Name: "m" + number, SSH: "ssh://root@m" + number + ":2222", Address: "127.0.0." + number})
		c.greets(greeting{Machine: "m" + number})
	}
	return c
}

func (c computer) write(name, content string) {
	if err := os.WriteFile(c.Path(name), []byte(content), 0o600); err != nil {
		c.t.Fatal(err)
	}
}

func (c computer) greets(greeted greeting) {
	text, _ := json.Marshal(greeted)
	c.write(greeted.Machine, "\n"+greetingPrefix+string(text)+"\n")
}

// logins returns the arguments of ssh since the last call.
func (c computer) logins() string {
	lines, _ := os.ReadFile(c.Path("logins"))
	c.write("logins", "")
	return string(lines)
}

func (c computer) gateway() *Gateway {
	c.t.Helper()
	g := newGateway(c.Directory, Caller{Name: "ann", Say: c.t.Logf})
	if _, err := g.open(c.t.Context(), false); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(g.Close)
	return g
}

func (c computer) surveyor() *surveyor {
	return newSurveyor(c.Directory, &Options{Timeout: time.Minute, Stderr: io.Discard})
}

func TestUsersSSHSettingsWin(t *testing.T) {
	c := newComputer(t)
	c.write("failure", "")
	f := func(config, want, unwanted string) {
		t.Helper()
		c.write("config", "connecttimeout none\nserveraliveinterval 0\ncontrolpersist no\n"+config)
		_, _ = newGateway(c.Directory, Caller{Say: func(string, ...any) {}}).open(t.Context(), false)
		ofCommand := c.logins()
		_ = c.surveyor().connectAll(t.Context())
		for _, got := range []string{ofCommand, c.logins()} {
			if !strings.Contains(got, want) || strings.Contains(got, unwanted) {
				t.Errorf("%s: got %s", config, got)
			}
		}
	}
	f("", "ConnectTimeout=8 -o ServerAliveInterval=40", "ServerAliveCountMax")
	f("connecttimeout 60", "ServerAlive", "ConnectTimeout")
	f("proxyjump bastion", "ConnectTimeout=150 -o ServerAlive", "ConnectTimeout=8")
	f("proxycommand cloud connect %h", "ConnectTimeout=150 -o ServerAlive", "ConnectTimeout=8")
	f("serveraliveinterval 60", "ConnectTimeout", "ServerAlive")
	f("controlpersist 10", "ConnectTimeout", "ControlPersist")
	f("controlpath /a\ncontrolpersist 10", "ConnectTimeout", "Control")
	f("controlpath /a", "ControlMaster=no", "ControlPath")
}

func TestTerminalsShareNoProxy(t *testing.T) {
	c := newComputer(t)
	l := newGateway(c.Directory, Caller{}).loginOf(Caller{})
	f := func(config sshConfig, terminal int, isShared bool) {
		t.Helper()
		first, second := l.socket(c.Machines[0], config, 1), l.socket(c.Machines[0], config, terminal)
		if first == "" || (first == second) != isShared {
			t.Errorf("%v: got %q and %q", config, first, second)
		}
	}
	f(nil, 2, true)
	f(sshConfig{"proxyjump": "bastion"}, 1, true)
	f(sshConfig{"proxyjump": "bastion"}, 2, false)
	f(sshConfig{"proxycommand": "cloud"}, 2, false)
}

func TestCommandPassesOverASilentConnection(t *testing.T) {
	tier.Long(t)
	c := newComputer(t)
	c.write("stalled", "")
	if got := c.gateway().current.name; got != "m1" {
		t.Errorf("it goes through %s", got)
	}
}

func TestCommandsAvoidAMachineThatIsCutOff(t *testing.T) {
	c := newComputer(t)
	f := func(cutOff, want string, wantLogins int) {
		t.Helper()
		for _, m := range c.Machines {
			c.greets(greeting{Machine: m.Name, Control: c.Control(), IsCutOff: strings.Contains(cutOff, m.Name)})
		}
		got := c.gateway().current
		if logins := strings.Count(c.logins(), "\n"); got.name != want || got.IsClosed() || logins != wantLogins {
			t.Errorf("without %q: %s after %d logins", cutOff, got.name, logins)
		}
	}
	f("", "m1", 1)
	f("m1", "m2", 2)
	f("m1", "m2", 1)
	f("m1 m2 m3", "m1", 3)
}

func TestRunningCommandLeavesAMachineThatIsCutOff(t *testing.T) {
	const nowhere = "127.0.0.1:0"
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	member := server.Listener.Addr().String()
	c := newComputer(t)
	c.greets(greeting{Machine: "m1", Control: member + "," + nowhere + "," + nowhere})
	c.greets(greeting{Machine: "m2", Control: member + "," + member + "," + nowhere})
	g := c.gateway()
	earlier, err := g.DialContext(t.Context(), "tcp", member)
	if err != nil {
		t.Fatal(err)
	}
	c.write("config", "proxyjump bastion")
	g.review()
	if got := c.logins(); strings.Contains(got, "@m2") {
		t.Errorf("a jump host could have asked a question: %s", got)
	}
	c.write("config", "")
	usesSecond := func() bool {
		current, err := g.openLink()
		return err == nil && current.name == "m2"
	}
	_, _ = g.DialContext(t.Context(), "tcp", nowhere)
	wait.For(t, "the next machine", usesSecond)
	g.review()
	if !usesSecond() {
		t.Error("it has left a machine that reaches a majority")
	}
	_, _ = io.WriteString(earlier, "GET / HTTP/1.0\r\n\r\n")
	if got, err := io.ReadAll(earlier); !strings.Contains(string(got), "404") {
		t.Errorf("the earlier connection has %q, %v", got, err)
	}
}

func TestRefusedLoginIsNoLostMachine(t *testing.T) {
	c := newComputer(t)
	f := func(said, advice string) {
		t.Helper()
		c.write("failure", said+"\r\n")
		mayBeLost := advice == ""
		a := c.surveyor()
		if got := fmt.Sprint(a.connectAll(t.Context())); !strings.Contains(got, said+"\n"+advice) || strings.Contains(got, "is lost") != mayBeLost {
			t.Errorf("apply says: %s", got)
		}
		a.input.Leaving = []spec.Machine{{Name: "m4", SSH: "m4"}}
		a.options.Confirm = errors.New
		if err := a.connectLeaving(t.Context()); (err == nil) != mayBeLost {
			t.Errorf("%s: the question about a leaving machine is %v", said, err)
		}
		a.options.Confirm = func(string) error { return nil }
		if err := a.connectLeaving(t.Context()); err != nil {
			t.Errorf("%s: with --yes: %v", said, err)
		}
		if _, err := newGateway(c.Directory, Caller{Say: t.Logf}).open(t.Context(), false); Advice(err) != advice {
			t.Errorf("%s: a command advises %q", said, Advice(err))
		}
	}
	f("root@m1: Permission denied (publickey).", loginAdvice)
	f("Host key verification failed.", hostKeyAdvice)
	f("ssh: connect to host m1 port 22: Connection timed out", "")
}

func TestOwnLogin(t *testing.T) {
	c := newComputer(t)
	for _, user := range []string{"-v", "a b", strings.Repeat("a", 65)} {
		if c.LogInAs(user) == nil {
			t.Errorf("%q is accepted", user)
		}
	}
	if err := c.LogInAs("bob"); err != nil {
		t.Fatal(err)
	}
	c.gateway()
	c.write("failure", "")
	_ = c.surveyor().connectAll(t.Context())
	if got := c.logins(); strings.Count(got, "-p 2222 -- bob@m1 ") != 2 || c.Machines[0].SSH != "ssh://root@m1:2222" {
		t.Errorf("the machine is %v after %s", c.Machines[0], got)
	}
}

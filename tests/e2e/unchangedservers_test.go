//go:build e2e && linux

package e2e

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/creack/pty"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// serveProtocol starts a server without TLS that responds with the version of HTTP, and returns its address.
func serveProtocol(t *testing.T) string {
	listener, err := net.Listen("tcp", cluster.FreeAddress(t))
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Protocols: new(http.Protocols), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Proto) })}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return listener.Addr().String()
}

func expectOutput(t *testing.T, output string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(output, want) {
			t.Errorf("the output lacks %q:\n%s", want, output)
		}
	}
}

// remarksOfDoctor returns what the doctor says. Its only warning must be that there is one member.
func remarksOfDoctor(t *testing.T, c *cluster.Cluster) string {
	t.Helper()
	output, _ := steadTry(t, c, "doctor")
	for line := range strings.Lines(output) {
		if isWarning := strings.HasPrefix(line, "warn ") || strings.HasPrefix(line, "fail "); isWarning && !strings.Contains(line, "only one member") {
			t.Error(line)
		}
	}
	return output
}

// TestStateStaysBehindOnlyIfSaid follows the slots of two servers through a weight, a rebalance, a drain and a rollback.
func TestStateStaysBehindOnlyIfSaid(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, ControlArgs: append([]string{"--slots", "256"}, planAtOnce...)})
	c.Static("web1", serveProtocol(t))
	awaitServing(c, 1)
	c.Static("web2", serveProtocol(t))
	c.Settle()
	first, version := primaries(t, c), strings.Fields(stead(t, c, "ring", "history", "--versions", "--limit", "1"))[6]
	expectOutput(t, steadOnTerminal(t, c, "", "nodes", "weight", "web2", "3"), "stead ring rebalance moves 192 of them")
	expectOutput(t, stead(t, c, "ring", "rebalance", "--dry-run"), "the state of 192 slots stays on the old nodes")
	expectOutput(t, steadOnTerminal(t, c, "n\n", "ring", "rebalance"), "192 slots of 256 would move without their state", "nothing was done")
	if !slices.Equal(primaries(t, c), first) {
		t.Fatal("slots have moved")
	}
	expectOutput(t, steadOnTerminal(t, c, "y\n", "ring", "rebalance"), "192 slots moved")
	stead(t, c, "nodes", "drain", "web1")
	c.Settle()
	expectOutput(t, remarksOfDoctor(t, c), "(rebalance) has left state behind: that of 192 slots on web1", "stead nodes undrain web1; then stead ring rollback")
	expectOutput(t, stead(t, c, "ring", "history", "--node", "web2"), "rebalance", "drain web1")

	output, err := steadTry(t, c, "ring", "rollback", version)
	if expectOutput(t, output, "256 of 256 slots cannot return", "web1 is drained"); err == nil {
		t.Error("the rollback has succeeded")
	}
	stead(t, c, "nodes", "undrain", "web1")
	stead(t, c, "ring", "rollback", version)
	if !slices.Equal(primaries(t, c), first) {
		t.Error("the slots have not returned")
	}
	expectOutput(t, stead(t, c, "ring", "diff", version), "256 slots differ only in their epochs")
}

// steadOnTerminal runs a command on a terminal, and returns what that shows.
func steadOnTerminal(t *testing.T, c *cluster.Cluster, typed string, args ...string) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), cluster.Binary(t), args...)
	command.Env = append(os.Environ(), c.Environment()...)
	terminal, err := pty.Start(command)
	if err != nil {
		t.Skipf("there is no terminal: %v", err)
	}
	defer terminal.Close()
	if _, err := io.WriteString(terminal, typed); err != nil {
		t.Fatal(err)
	}
	shown, _ := io.ReadAll(terminal) // it ends with an error when the command has ended
	_ = command.Wait()               // the output says how
	return string(shown)
}

func TestHistoryHasSettings(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, ControlArgs: []string{"--keys", "url", "--slots", "256"}})
	const page = "https://example.com/a"
	keyLine := func(args ...string) string {
		line, _, _ := strings.Cut(stead(t, c, append([]string{"ring", "locate", page}, args...)...), "\n")
		return strings.Join(strings.Fields(line), " ")
	}
	ofURL := keyLine()
	stead(t, c, "cluster", "set", "keys=header:X-Tenant")
	expectOutput(t, stead(t, c, "ring", "history"), "keys: url -> header:X-Tenant")
	expectOutput(t, stead(t, c, "ring", "history", "-o", "json"), `"header:X-Tenant"`)
	expectOutput(t, stead(t, c, "ring", "diff", "c2"), "1 setting changed", "header:X-Tenant")
	expectOutput(t, stead(t, c, "ring", "show", "--at", "c1"), "url")
	expectOutput(t, steadOnTerminal(t, c, "", "ring", "blame", page), "the key rules changed from url to header:X-Tenant")
	if then := keyLine("--at", "c1"); then != ofURL || keyLine() == ofURL {
		t.Errorf("the URL was %s, and was looked up as %s", ofURL, then)
	}
}

// TestDrainWaitsForSilentProxy: a paused proxy has the old ring, and its address accepts connections.
func TestDrainWaitsForSilentProxy(t *testing.T) {
	t.Parallel()
	c := startStatic(t, 3, func(http.ResponseWriter, *http.Request) {})
	c.Proxies[0].Signal(syscall.SIGSTOP)
	drain := cluster.Run(t, "drain", cluster.Binary(t), "nodes", "drain", "n1", "--control", c.APIs[0])
	wait.For(t, "the drain to wait", func() bool { return strings.Contains(drain.Output(), "waiting for the last requests at n1: proxy p1") })
	wait.NoError(t, func() error { return c.Client.DismissProxy(t.Context(), "p1") })
	wait.For(t, "the drain to end", func() bool { return strings.Contains(drain.Output(), "n1 holds no slots") })

	c.Proxies[0].Signal(syscall.SIGCONT)
	c.AwaitProxy(0)
	c.Await("the proxy to be listed again", func(ctx context.Context) bool {
		list, err := c.Client.Proxies(ctx)
		return err == nil && len(list.Proxies) == 1
	})
	c.Proxies[0].Kill()
	expectOutput(t, stead(t, c.Cluster, "nodes", "drain", "n2")+stead(t, c.Cluster, "proxies"), "down, ended")
}

func TestPlainServersInClusterWithTLS(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, TLS: true, ControlArgs: append([]string{"--keys", "path:/kv/{key}"}, planAtOnce...)})
	address, list := serveProtocol(t), t.TempDir()+"/servers"
	if err := os.WriteFile(list, []byte("web "+address+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	sync := []string{"nodes", "sync", "--file", list, "--check", `{"http":"/","interval":"200ms","timeout":"5s"}`}
	stead(t, c, sync...)
	wait.For(t, "the check to name both ways", func() bool { return strings.Contains(stead(t, c, "nodes"), api.LacksTLS) })
	advice, _ := steadTry(t, c, "doctor")
	expectOutput(t, advice, "stead pki issue node web", "register it again at http://"+address)

	direct, err := client.NewTransport(client.TransportConfig{Members: c.APIs, Security: c.Security(transport.RoleOperator, "ann")})
	if err != nil {
		t.Fatal(err)
	}
	defer direct.Close()
	for flag, protocol := range map[string]string{"--h2c=false": "HTTP/1.1", "--h2c": "HTTP/2.0"} {
		stead(t, c, append(sync, "--plain-http", flag)...)
		for _, via := range []http.RoundTripper{http.DefaultTransport, direct} {
			wait.NoError(t, func() error { return expectBody(via, "http://"+c.ProxyAddrs[0]+"/kv/acme", protocol) })
		}
	}
	stead(t, c, "nodes", "wait", "web")
	remarksOfDoctor(t, c)

	itself, err := client.New(client.Config{Members: c.APIs, Security: c.Security(transport.RoleNode, "other")})
	if err != nil {
		t.Fatal(err)
	}
	defer itself.Close()
	_, err = itself.Register(t.Context(), api.Registration{ID: "other", Address: api.SchemePlain + serveProtocol(t), Lease: api.LeaseNone})
	if api.CodeOf(err) != api.CodeForbidden {
		t.Errorf("a node has registered itself without TLS: %v", err)
	}
}

func expectBody(via http.RoundTripper, url, want string) error {
	response, err := (&http.Client{Transport: via}).Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if body, err := io.ReadAll(response.Body); err != nil || string(body) != want {
		return fmt.Errorf("got %q and %v, want %q", body, err, want)
	}
	return nil
}

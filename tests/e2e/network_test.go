//go:build e2e && linux

package e2e

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	landlock "github.com/landlock-lsm/go-landlock/landlock/syscall"

	"github.com/stead-io/stead/internal/testkit/nameserver"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
	"github.com/stead-io/stead/tests/wait"
)

// The addresses of TestOwnNetwork. They exist only in the test's namespaces, from which no route leads out.
const (
	publicHost    = "11.0.0.2"
	proxyHost     = "11.0.0.3" // a proxy says that it has this one
	deadHost      = "11.0.0.4" // its packets vanish
	nodeHost      = "11.0.1.1" // a public address of the node's own machine
	privateHost   = "10.92.0.2"
	linkLocalHost = "169.254.7.7"
)

// talk is the client in testdata/talk, as an expression of Python.
const talk = `__import__("talk").talk`

// TestOwnNetwork: with --own-network, programs reach DNS, the sidecar, public hosts and what --allow-net says, and nothing else.
func TestOwnNetwork(t *testing.T) {
	if _, err := exec.LookPath("bwrap"); err != nil {
		t.Skip("bubblewrap is not installed")
	}
	t.Parallel()
	cluster.Binary(t) // the isolated run uses it, too
	if !hosts.IsolateTest(t) {
		return
	}
	code := cluster.Share(t, "testdata/talk")
	startOtherHosts(t, code)
	c := newEvalCluster(t)
	hosts.UseNameServer(t)
	nameserver.StartOn(t, 53).Set("public.test", publicHost)
	c.AddProxy("--advertise", proxyHost+":7000")
	c.AwaitProxy(1)
	c.Await("the second proxy to be listed", func(ctx context.Context) bool {
		list, err := c.Client.Proxies(ctx)
		return err == nil && len(list.Proxies) == 2
	})
	flags := []string{"--sandbox", "--shared", "CODE", "--shared", code, "--env", "PYTHONPATH=" + code, "--idle", "10m",
		"--own-network", "--allow-net", privateHost + ":7001"}
	c.sidecar = c.RunUnprivileged(t, c.Dir("n1"), "n1", cluster.Binary(t), c.sidecarArgs("{port}", flags)...)
	c.await("acme", "1", "1")

	c.checkTenantsAreApart()
	c.checkReach()
	c.checkStreams()
	c.checkClosedConnections()
	c.checkConnectionLimit()
	c.checkNetworksEnd()

	c.restart("--allow-port", "7001")
	c.checkPortList("listed")
	if version, _ := landlock.LandlockGetABIVersion(); version >= 6 { // `make debian-kernel` has none
		c.restart("--confine")
		c.checkPortList("confined")
	}
}

// checkPortList: only the listed port of other hosts is open, but all of the program's own.
func (c *evalCluster) checkPortList(key string) {
	c.await(key, "1", "1")
	c.wantTalk(key, publicHost, 7001)
	c.wantRefusal(key, publicHost, 7000, "--allow-port 7000")
	c.want(key, `socket.create_server(("", 9000)).getsockname()`, "9000")
}

// startOtherHosts serves testdata/talk on the ports 7000 and 7001 of each address. The node's machine reaches them all.
func startOtherHosts(t *testing.T, code string) {
	segment, err := hosts.NewSegment("other")
	if err != nil {
		t.Skip(err)
	}
	lines := []string{"addr add " + nodeHost + " dev lo", "route add " + deadHost + " via " + segment.Address("other")}
	for _, host := range []string{publicHost, proxyHost, linkLocalHost} {
		lines = append(lines, "route add "+host+" via "+segment.Address("other"))
		if err := hosts.IP("other", "addr add "+host+" dev lo"); err != nil {
			t.Fatal(err)
		}
	}
	if err := hosts.IP("", lines...); err != nil {
		t.Fatal(err)
	}
	server := []string{"/usr/bin/python3", code + "/talk.py", "0.0.0.0:7000", "0.0.0.0:7001"}
	path, args := segment.Command("other", server...)
	cluster.Run(t, "other host", path, args...)
	cluster.Run(t, "own host", server[0], server[1:]...)
	for _, host := range []string{publicHost, proxyHost, nodeHost, privateHost, linkLocalHost, "127.0.0.1"} {
		for _, port := range []string{"7000", "7001"} {
			wait.For(t, "a server on "+host, func() bool {
				conn, err := net.Dial("tcp", net.JoinHostPort(host, port))
				return err == nil && conn.Close() == nil
			})
		}
	}
}

func (c *evalCluster) wantTalk(key, host string, port int) {
	c.t.Helper()
	c.want(key, fmt.Sprintf("%s(%q, %d)", talk, host, port), "got 5")
}

func (c *evalCluster) wantRefusal(key, host string, port int, reason string) {
	c.t.Helper()
	c.want(key, fmt.Sprintf("%s(%q, %d)", talk, host, port), "failed: ")
	c.awaitLogLine(key, fmt.Sprintf("a connection to %s:%d was refused", host, port), reason)
}

func (c *evalCluster) awaitLogLine(key string, parts ...string) {
	c.t.Helper()
	wait.For(c.t, fmt.Sprintf("a line with %q", parts), func() bool {
		return slices.ContainsFunc(strings.Split(stead(c.t, c.Cluster, "keys", "logs", key), "\n"), func(line string) bool {
			return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) })
		})
	})
}

func (c *evalCluster) checkTenantsAreApart() {
	for _, key := range []string{"acme", "bob"} {
		c.want(key, `os.environ["PORT"], os.environ["STEAD_KEY"], socket.if_nameindex()`, "('80', '"+key+"', [(1, 'lo')])")
	}
	c.eval("bob", `kept.append(socket.create_server(("", 9000)))`)
	for _, host := range []string{"127.0.0.1", "192.0.0.2"} {
		c.want("bob", `socket.create_connection(("`+host+`", 9000)).getpeername()`, "9000")
		c.want("acme", talk+`("`+host+`", 9000)`, "Connection refused")
	}
	c.want("acme", talk+`("127.0.0.1", 7000)`, "Connection refused")
	c.want("acme", `subprocess.run("ip link set lo down", shell=True, stderr=-1).stderr`, "not permitted")
	c.want("acme", `[name for name in os.listdir("/proc/self/fd") if name == "7"]`, "[]")
}

func (c *evalCluster) checkReach() {
	c.wantTalk("acme", "public.test", 7000)
	c.want("acme", `socket.getaddrinfo("public.test", 80, flags=socket.AI_ADDRCONFIG)`, publicHost)
	c.want("acme", `subprocess.getoutput("dig +short @`+privateHost+` public.test")`, publicHost)
	c.want("acme", `subprocess.getoutput("curl -sw %{http_code} $STEAD_SIDECAR/alarms")`, "200")
	c.wantTalk("acme", privateHost, 7001)
	c.wantTalk("acme", proxyHost, 7000)
	c.wantRefusal("acme", privateHost, 7000, "private; the nodes' flag --allow-net "+privateHost+":7000")
	c.wantRefusal("acme", linkLocalHost, 7000, "link-local")
	c.wantRefusal("acme", nodeHost, 7000, "a machine of the cluster")
	c.wantRefusal("acme", proxyHost, 7001, "a machine of the cluster")
	c.wantRefusal("acme", "127.0.0.1", 1, "loopback")
	c.want("acme", talk+`("`+publicHost+`", 7002)`, "failed: ")
	c.awaitLogLine("acme", publicHost+":7002", "connection refused")

	command := fmt.Sprintf("import talk; print(talk.talk(%q, 7000), talk.talk(%q, 7000))", publicHost, privateHost)
	output := stead(c.t, c.Cluster, "keys", "exec", "bob", "--", "/usr/bin/python3", "-c", command)
	if !strings.HasPrefix(output, "got 5 failed") {
		c.t.Errorf("an operator's command has printed %q", output)
	}
}

// checkStreams: a long stream arrives whole, and one that its sender breaks off does not look complete.
func (c *evalCluster) checkStreams() {
	c.want("acme", talk+`("`+publicHost+`", 7000, bytes(20_000_000))`, "got 20000000")
	c.want("acme", talk+`("`+publicHost+`", 7000, b"break off")`, "reset by peer")
}

// checkClosedConnections: a host that hangs does not use up the connections of a program that closes them. A program that has only ended
// its own direction gets a late reply.
func (c *evalCluster) checkClosedConnections() {
	c.eval("patient", `kept.extend(socket.create_connection(("`+publicHost+`", 7000)) for _ in range(256))`)
	c.eval("patient", `[connection.sendall(b"hang") for connection in kept[-256:]]`)
	c.wantRefusal("patient", publicHost, 7001, "has 256 connections already")
	c.eval("patient", `[kept.pop().close() for _ in range(256)]`)
	c.await("patient", talk+`("`+publicHost+`", 7000)`, "got 5")
	c.want("patient", talk+`("`+publicHost+`", 7000, b"later")`, "got 5")

	c.eval("hasty", `[socket.create_connection(("`+deadHost+`", 7000)).close() for _ in range(300)]`)
	c.wantTalk("hasty", publicHost, 7000)
}

func (c *evalCluster) checkConnectionLimit() {
	c.eval("greedy", `kept.extend(socket.create_connection(("`+publicHost+`", 7000)) for _ in range(256))`)
	c.wantRefusal("greedy", publicHost, 7001, "has 256 connections already")
	c.wantTalk("acme", publicHost, 7000)
	c.eval("greedy", `kept.pop().close()`)
	c.await("greedy", talk+`("`+publicHost+`", 7000)`, "got 5")
}

// checkNetworksEnd: the sidecar keeps no socket of a program that has stopped, so that the kernel can remove its network.
func (c *evalCluster) checkNetworksEnd() {
	sockets := strings.Fields(c.eval("greedy", `" ".join(line.split()[9] for table in ("tcp", "udp") for line in open("/proc/net/" + table))`))
	held := func() (count int) {
		dir := fmt.Sprintf("/proc/%d/fd/", c.sidecar.PID())
		entries, _ := os.ReadDir(dir)
		for _, entry := range entries {
			target, _ := os.Readlink(dir + entry.Name())
			if slices.Contains(sockets, strings.Trim(target, "socket:[]")) {
				count++
			}
		}
		return count
	}
	if held() < 255 {
		c.t.Errorf("the sidecar has %d sockets of the program's network", held())
	}
	stead(c.t, c.Cluster, "keys", "restart", "greedy")
	wait.For(c.t, "the sidecar to close the network's sockets", func() bool { return held() == 0 })
}

//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// tcpProgram is a server that does not speak HTTP, and its own clients. The scripts have the variables PORT, KEY and VALUE.
type tcpProgram struct {
	tcpKey    string
	keyFormat string // of a number
	serve     func(port string) []string
	put, get  string // put also tells the followers
	follow    string // connects again when its connection ends
}

func TestRedisByServerName(t *testing.T) {
	t.Parallel()
	needPrograms(t, "redis-server", "redis-cli")
	certificate, key := authority.SelfSigned(t, time.Hour, "*.example.com")
	certificateFile, keyFile := tempFileWith(t, certificate), tempFileWith(t, key)
	cli := "redis-cli -e -p $PORT --tls --insecure --sni $KEY.example.com "
	shardTCP(t, tcpProgram{
		tcpKey: "sni", keyFormat: "tenant%d",
		serve: func(port string) []string {
			return []string{"redis-server", "--bind", "127.0.0.1", "--port", "0", "--tls-port", port, "--tls-auth-clients", "no",
				"--tls-cert-file", certificateFile, "--tls-key-file", keyFile, "--save", "", "--dir", t.TempDir()}
		},
		put: cli + "set $KEY $VALUE && " + cli + "publish $KEY $VALUE", get: cli + "get $KEY",
		follow: "while sleep 0.1; do " + cli + "subscribe $KEY; done",
	})
}

func TestMosquittoByClientAddress(t *testing.T) {
	t.Parallel()
	needPrograms(t, "mosquitto", "mosquitto_pub", "mosquitto_sub")
	const flags = " -h 127.0.0.1 -p $PORT -A $KEY -t $KEY -q 1"
	shardTCP(t, tcpProgram{
		tcpKey: "client-ip", keyFormat: "127.0.0.%d",
		serve: func(port string) []string {
			return []string{"mosquitto", "-c", tempFileWith(t, []byte("listener "+port+" 127.0.0.1\nallow_anonymous true\n"))}
		},
		put: "mosquitto_pub -r -m $VALUE" + flags, get: "mosquitto_sub -C 1 -W 30" + flags,
		follow: "while sleep 0.1; do mosquitto_sub" + flags + "; done",
	})
}

func tempFileWith(t *testing.T, content []byte) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// tcpSite is a cluster whose nodes run a tcpProgram.
type tcpSite struct {
	*cluster.Cluster
	t       *testing.T
	program tcpProgram
	ports   [2]string // of the proxies
	writes  int
}

// shardTCP takes three servers behind two proxies through SIGUSR2, a kill and a drain. Each server has a key that a client follows.
func shardTCP(t *testing.T, program tcpProgram) {
	c := cluster.Start(t, cluster.Options{Members: 1, ControlArgs: append([]string{"--keys", "host:{key}.example.com"}, planAtOnce...)})
	s := &tcpSite{Cluster: c, t: t, program: program, ports: [2]string{port(cluster.FreeAddress(t)), port(cluster.FreeAddress(t))}}
	servers := map[api.NodeID]*cluster.Process{}
	for _, id := range []api.NodeID{"n1", "n2", "n3"} {
		address := cluster.FreeAddress(t)
		command := program.serve(port(address))
		servers[id] = cluster.Run(t, string(id), command[0], command[1:]...)
		registerStatic(t, c, id, address, api.Check{TCP: true})
	}
	replaced := startReplacedProxy(t, c, "--tcp-listen", "127.0.0.1:"+s.ports[0], "--tcp-key", program.tcpKey)
	c.AddProxy("--tcp-listen", "127.0.0.1:"+s.ports[1], "--tcp-key", program.tcpKey)
	awaitServing(c, 3)
	followers := map[string]*cluster.Process{}
	for id := range servers {
		key := s.keyOn(id)
		followers[key] = cluster.Run(t, "follower of "+key, "env", "PORT="+s.ports[1], "KEY="+key, "sh", "-c", program.follow)
		t.Cleanup(func() { _ = syscall.Kill(-followers[key].PID(), syscall.SIGKILL) }) // with the shell's child
	}
	checkAll := func() {
		t.Helper()
		for key, follower := range followers {
			s.check(key, follower)
		}
	}
	checkAll()

	replaced.signal(syscall.SIGUSR2)
	replaced.awaitSuccessor(t)
	checkAll()

	stead(t, c, "nodes", "drain", "n2")
	awaitServing(c, 2)
	checkAll()
	if metrics := string(must(t, "GET", "http://"+c.AdminAddrs[1]+"/metrics", nil).body); !strings.Contains(metrics, "\nstead_proxy_tunnels_moved_total 1\n") {
		t.Errorf("the drain has not closed exactly the connection of n2's follower:\n%s", metrics)
	}

	servers["n1"].Kill()
	awaitServing(c, 1)
	checkAll()
}

// locate returns the node of a key, and its port.
func (s *tcpSite) locate(key string) (api.NodeID, string) {
	view, err := s.Client.Ring(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	_, _, node, _ := view.Locate([]byte(key))
	return node.ID, port(node.Address)
}

func (s *tcpSite) keyOn(id api.NodeID) string {
	for i := 1; i < 255; i++ {
		key := fmt.Sprintf(s.program.keyFormat, i)
		if holder, _ := s.locate(key); holder == id {
			return key
		}
	}
	s.t.Fatalf("%s has none of the keys", id)
	return ""
}

// check writes through the first proxy, until the follower has the value through the second one. Then it reads there, and at the key's node.
func (s *tcpSite) check(key string, follower *cluster.Process) {
	s.t.Helper()
	s.writes++
	value := fmt.Sprintf("value-%d.", s.writes)
	wait.For(s.t, "the follower of "+key+" to get "+value, func() bool {
		s.run(s.program.put, s.ports[0], key, value)
		return strings.Contains(follower.Output(), value)
	})
	_, nodePort := s.locate(key)
	for _, port := range []string{s.ports[1], nodePort} {
		if got := s.run(s.program.get, port, key, ""); got != value {
			s.t.Errorf("at port %s, %s has %q, want %q", port, key, got, value)
		}
	}
}

func (s *tcpSite) run(script, port, key, value string) string {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), wait.Limit)
	defer cancel()
	shell := exec.CommandContext(ctx, "sh", "-c", script)
	shell.Env, shell.WaitDelay = append(os.Environ(), "PORT="+port, "KEY="+key, "VALUE="+value), time.Second
	output, err := shell.CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s for %s: %v: %s", script, key, err, output)
	}
	return strings.TrimSpace(string(output))
}

// TestTCPPage: the page about other protocols works as it is, and prints what it shows.
func TestTCPPage(t *testing.T) {
	t.Parallel()
	needPrograms(t, "redis-server", "redis-cli", "openssl")
	steps := blocks(t, "docs/services/tcp.md")
	patient := strings.NewReplacer("6380", port(cluster.FreeAddress(t)), "bin/redis", t.TempDir()+"/redis", `"tcp":true`, `"tcp":true,"interval":"3s"`,
		"proxy --tcp-listen", "proxy --listen 127.0.0.1:0 --admin-listen 127.0.0.1:0 --tcp-listen")
	for i, step := range steps {
		steps[i].script = patient.Replace(step.script)
	}
	last := &steps[len(steps)-1]
	last.script = "until " + strings.TrimSpace(last.script) + "; do sleep 0.1; done" // a reader is slower than the proxy's start
	followPage(t, steps, func(*testing.T, *client.Client) {})
}

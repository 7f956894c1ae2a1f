//go:build e2e && linux

package baddays

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
)

const (
	controlPort = "7400-7402" // of the three members
	nodePort    = "7500"
	slotCount   = 256
)

var (
	nodeHosts  = []string{"n1", "n2", "n3"}
	proxyHosts = []string{"p1", "p2", "p3"}
	// newHost has no process until a test adds a node.
	newHost = "n4"
)

// network is a cluster in which each node and proxy has a host. Its members run beside the test.
type network struct {
	t         *testing.T
	segment   *hosts.Segment
	dir       string
	isPerKey  bool
	members   []*cluster.Process
	processes map[string]*cluster.Process // by host
	control   *client.Client
}

func startNetwork(t *testing.T, segment *hosts.Segment, isPerKey bool, flags ...string) *network {
	n := startControlPlane(t, segment, flags...)
	n.isPerKey = isPerKey
	for _, host := range nodeHosts {
		n.startNode(host)
	}
	n.await("a whole cluster", n.checkWhole)
	return n
}

// startControlPlane starts the members, with more flags, and the proxies.
func startControlPlane(t *testing.T, segment *hosts.Segment, flags ...string) *network {
	n := &network{t: t, segment: segment, dir: t.TempDir(), processes: make(map[string]*cluster.Process)}
	for i, address := range n.controlAddresses() {
		name := fmt.Sprint("c", i+1)
		args := []string{"control", "--name", name, "--data-dir", n.dir + "/" + name, "--insecure", "--listen", address,
			"--raft-listen", fmt.Sprint(segment.Address(""), ":741", i), "--join", n.controlAddress(), "--expect", "3",
			"--keys", "path:/kv/{key}", "--slots", fmt.Sprint(slotCount), "--plan-delay", "1s"}
		n.members = append(n.members, cluster.Run(t, name, cluster.Binary(t), append(args, flags...)...))
	}
	var err error
	n.control, err = client.New(client.Config{Members: n.controlAddresses()})
	must(t, err)
	t.Cleanup(n.control.Close)
	for _, host := range proxyHosts {
		n.start(host, "proxy", "--listen", segment.Address(host)+":8080", "--admin-listen", segment.Address(host)+":8081")
	}
	return n
}

func (n *network) controlAddresses() []string {
	host := n.segment.Address("")
	return []string{host + ":7400", host + ":7401", host + ":7402"}
}

// controlAddress is the value of --control.
func (n *network) controlAddress() string { return strings.Join(n.controlAddresses(), ",") }

func (n *network) startNode(host string, flags ...string) {
	flags = append(flags, "--listen", net.JoinHostPort(n.segment.Address(host), nodePort))
	if !n.isPerKey {
		n.start(host, "node", flags...)
		return
	}
	self, err := os.Executable()
	must(n.t, err)
	n.start(host, "sidecar", append(flags, "--per-key", "--create-on-request", "--", self, programArgument, "127.0.0.1:{port}", "{data}")...)
}

func (n *network) start(host, command string, flags ...string) {
	common := []string{cluster.Binary(n.t), command, "--id", host, "--data-dir", n.dir + "/" + host, "--control", n.controlAddress(), "--insecure"}
	path, args := n.segment.Command(host, append(common, flags...)...)
	n.processes[host] = cluster.Run(n.t, host, path, args...)
}

// startLoad starts clients of one proxy, with keys of their own.
func (n *network) startLoad(proxy string) *load {
	write := http.MethodPut
	if n.isPerKey {
		write = http.MethodPost
	}
	return startLoad(n.t, write, "http://"+n.segment.Address(proxy)+":8080/kv/", spreadKeys(n.t, n.control, proxy+"-"))
}

// rule blocks the packets that arrive at a host.
type rule struct {
	from, to string // hosts; "" is that of the member
	port     string // "" is every port
}

// block adds the rules to the hosts' firewalls. The verdict is that of nftables.
func (n *network) block(verdict string, rules []rule) {
	n.t.Cleanup(n.repair)
	scripts := make(map[string]string)
	for _, r := range rules {
		match := "ip protocol tcp"
		if r.port != "" {
			match = "tcp dport " + r.port
		}
		scripts[r.to] += fmt.Sprintf("ip saddr %s %s %s; ", n.segment.Address(r.from), match, verdict)
	}
	for host, script := range scripts {
		n.nft(host, "table ip wall { chain incoming { type filter hook input priority 0; "+script+"}; }")
	}
}

func (n *network) repair() {
	for _, host := range slices.Concat([]string{""}, nodeHosts, proxyHosts) {
		n.nft(host, "add table ip wall; delete table ip wall")
	}
}

func (n *network) nft(host, script string) {
	if !hosts.Isolated() {
		n.t.Fatal("this would change the machine's own firewall")
	}
	path, args := "nft", []string{script}
	if host != "" {
		path, args = n.segment.Command(host, "nft", script)
	}
	output, err := exec.Command(path, args...).CombinedOutput()
	if err != nil {
		n.t.Fatalf("nft %s: %v\n%s", script, err, output)
	}
}

func (n *network) command(args ...string) *exec.Cmd {
	return exec.CommandContext(n.t.Context(), cluster.Binary(n.t), append(args, "--control", n.controlAddress())...)
}

// checkNamed returns a check that a finding of the doctor has a text.
func (n *network) checkNamed(text string) func() error {
	return func() error {
		findings := findingsOf(n.t, n.command("doctor", "--output", "json"))
		if slices.ContainsFunc(findings, func(f api.Finding) bool { return strings.Contains(f.What, text) }) {
			return nil
		}
		return fmt.Errorf("the doctor finds %+v", findings)
	}
}

// checkWhole returns nil if every slot is where it belongs, nothing is cut off, and every proxy is ready.
func (n *network) checkWhole() error {
	summary, err := n.control.Cluster(n.t.Context())
	if err != nil || summary.Slots[api.SlotSettled] != slotCount {
		return errors.Join(fmt.Errorf("the slots are %v", summary.Slots), err)
	}
	list, err := n.control.Nodes(n.t.Context())
	if err != nil || len(list.Nodes) < len(nodeHosts) {
		return errors.Join(errors.New("nodes are missing"), err)
	}
	for _, node := range list.Nodes {
		if node.Slots == 0 || node.CutOff != "" || !node.BrokenFrom.IsZero() {
			return fmt.Errorf("node %s has %d slots; %s %v", node.ID, node.Slots, node.CutOff, node.BrokenFrom.Names())
		}
	}
	for _, proxy := range proxyHosts {
		err = errors.Join(err, n.checkReady(proxy))
	}
	return err
}

func (n *network) checkReady(proxy string) error {
	_, err := exchange(n.t.Context(), http.MethodGet, "http://"+n.segment.Address(proxy)+":8081/readyz", "")
	return err
}

// await waits until a check passes.
func (n *network) await(what string, check func() error) {
	n.t.Helper()
	deadline := time.Now().Add(patience)
	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			n.t.Fatalf("waited %v for %s: %v", patience, what, err)
		}
		time.Sleep(pollInterval)
	}
}

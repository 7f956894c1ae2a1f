//go:build e2e && linux

package baddays

import (
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
)

var chosenCuts = flag.String("cuts", "", "run the rows of TestCuts that match this `regexp`; by default, the variants take turns")

// cut is a row of the manual's table. Its victims have the same number, such as n1 and p1. The clients that must be served use p2.
type cut struct {
	name  string
	rules func(node, proxy string) []rule
	// named is what the doctor must say. NODE and PROXY stand for the victims.
	named string
	// isOfLowest says that the cut has no effect on the highest id, which dials no node.
	isOfLowest bool
}

var cutTable = []cut{
	{name: "peers", named: "node NODE is cut off", rules: func(node, _ string) []rule { return between(node, nodeHosts...) }},
	{name: "port", named: "node NODE is cut off", rules: func(node, _ string) (rules []rule) {
		for _, from := range slices.Concat(nodeHosts, proxyHosts) {
			rules = append(rules, rule{from, node, nodePort})
		}
		return rules
	}},
	{name: "most-proxies", named: "node NODE is cut off", rules: func(node, proxy string) []rule { return between(node, proxy, "p2") }},
	{name: "proxy", named: "proxy PROXY is cut off", rules: func(node, proxy string) []rule { return between(proxy, node, "n2") }},
	{name: "leader", named: "NODE is down although it runs", rules: func(node, _ string) []rule { return []rule{{node, "", controlPort}} }},
	{name: "dials", named: "node NODE is cut off", isOfLowest: true, rules: func(node, _ string) []rule {
		return []rule{{node, "n2", nodePort}, {node, "n3", nodePort}}
	}},
	{name: "one-peer", named: "cannot connect to node n", rules: func(node, _ string) []rule { return between(node, "n2") }},
	{name: "one-proxy", named: "proxy PROXY cannot connect to node NODE", rules: func(node, proxy string) []rule { return between(node, proxy) }},
}

// between returns the rules for both directions between a host and others.
func between(host string, others ...string) (rules []rule) {
	for _, other := range others {
		if other != host {
			rules = append(rules, rule{from: host, to: other}, rule{from: other, to: host})
		}
	}
	return rules
}

// variant is how a cut is made.
type variant struct {
	number  string // of the victims
	packets string
	service string
}

// variants are in pairs of opposites, so that two in a row have each choice.
var variants = []variant{
	{"1", "dropped", "kv"}, {"3", "refused", "per-key"},
	{"1", "dropped", "per-key"}, {"3", "refused", "kv"},
	{"1", "refused", "kv"}, {"3", "dropped", "per-key"},
	{"1", "refused", "per-key"}, {"3", "dropped", "kv"},
}

// verdicts are in the words of nftables. A refusal is a packet with the flag rst, which must pass the firewall at the other end.
var verdicts = map[string]string{"dropped": "drop", "refused": "tcp flags & rst == 0 reject with tcp reset"}

func isChosen(name string, isInTurn bool) bool {
	if *chosenCuts == "" {
		return isInTurn
	}
	return regexp.MustCompile(*chosenCuts).MatchString(name)
}

func TestCuts(t *testing.T) {
	_, err := exec.LookPath("nft")
	if err != nil {
		t.Skip("nft is not installed")
	}
	cluster.Binary(t) // the isolated run uses it, too
	if !hosts.IsolateTest(t) {
		return
	}
	segment, err := hosts.NewSegment(slices.Concat(nodeHosts, proxyHosts, []string{newHost})...)
	must(t, err)
	table := tabwriter.NewWriter(t.Output(), 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "cut/id/packets/service\tseconds until named\tlongest wait of a key\trequests\tfailed writes\tfailed reads")
	for i, c := range cutTable {
		for j, v := range variants {
			name := strings.Join([]string{c.name, v.number, v.packets, v.service}, "/")
			hasEffect := v.number == "1" || !c.isOfLowest
			if !hasEffect || !isChosen(name, j/2 == i%(len(variants)/2)) {
				continue
			}
			t.Run(name, func(t *testing.T) {
				named, o := c.run(startNetwork(t, segment, v.service == "per-key"), v)
				fmt.Fprintf(table, "%s\t%.1f\t%.1f\t%d\t%d\t%d\n", name, named.Seconds(), o.longestWait.Seconds(), o.requests, o.failedWrites, o.failedReads)
			})
		}
	}
	disturbCuts(t, segment, table)
	for _, service := range []string{"kv", "per-key"} {
		name := "wrong-address/" + service
		if isChosen(name, true) {
			t.Run(name, func(t *testing.T) {
				fmt.Fprintf(table, "%s\t%.1f\n", name, joinAtWrongAddress(startNetwork(t, segment, service == "per-key")).Seconds())
			})
		}
	}
	_ = table.Flush()
}

// run makes the cut and repairs it. It returns when the leader has noticed it, and what the clients of p2 have seen.
func (c cut) run(n *network, v variant) (noticed time.Duration, seen outcome) {
	node, proxy := "n"+v.number, "p"+v.number
	served, others := n.startLoad("p2"), n.startLoad(proxy)
	n.await("all keys to respond", served.allRespondAfter(time.Now()))
	n.await("all keys to respond", others.allRespondAfter(time.Now()))

	served.beginCounting()
	n.block(verdicts[v.packets], c.rules(node, proxy))
	began := time.Now()
	n.await("the leader to notice the cut", func() error { return n.checkNoticed(c.named) })
	noticed = time.Since(began)
	n.await("the doctor to name the cut", n.checkNamed(strings.NewReplacer("NODE", node, "PROXY", proxy).Replace(c.named)))
	n.await("all keys to respond during the cut", served.allRespondAfter(time.Now()))
	if strings.HasPrefix(c.named, "proxy PROXY is cut off") && n.checkReady(proxy) == nil {
		n.t.Errorf("%s is still ready", proxy)
	}

	isLogged := slices.ContainsFunc(n.members, func(member *cluster.Process) bool { return member.CutOff() != "" })
	if strings.HasSuffix(c.named, "is cut off") && !isLogged {
		n.t.Error("the leader has not logged the mark, so other tests would not notice a false one")
	}
	if strings.HasSuffix(c.named, "is cut off") {
		n.await("the mark to be in the history", n.checkCutInHistory)
	}

	n.repair()
	n.await("a whole cluster", n.checkWhole)
	n.await("all keys to respond at the end", served.allRespondAfter(time.Now()))
	n.await("all keys to respond at the end", others.allRespondAfter(time.Now()))
	others.finish()
	seen = served.finish()
	if seen.failedWrites+seen.failedReads > 0 {
		n.t.Logf("the last request that has failed: %v", served.lastFailure)
	}
	output, err := n.command("slots", "check").CombinedOutput()
	if err != nil {
		n.t.Errorf("stead slots check: %v\n%s", err, output)
	}
	return noticed, seen
}

// checkNoticed returns nil if the leader knows of a cut: of a mark, if the doctor is to name one. The doctor itself can take seconds.
func (n *network) checkNoticed(named string) error {
	nodes, nodesErr := n.control.Nodes(n.t.Context())
	proxies, proxiesErr := n.control.Proxies(n.t.Context())
	needsMark := strings.HasSuffix(named, "is cut off")
	isNoticed := func(node api.Node) bool {
		isBroken := !needsMark && !node.BrokenFrom.IsZero()
		return isBroken || node.CutOff != "" || node.Status == api.NodeDown
	}
	if slices.ContainsFunc(nodes.Nodes, isNoticed) || slices.ContainsFunc(proxies.Proxies, func(p api.Proxy) bool { return p.CutOff != "" }) {
		return nil
	}
	return errors.Join(errors.New("it has not"), nodesErr, proxiesErr)
}

func (n *network) checkCutInHistory() error {
	history, err := n.command("ring", "history", "--kind", api.ChangeKindCutOff).CombinedOutput()
	if err != nil || !strings.Contains(string(history), "cutoff ") {
		return errors.Join(fmt.Errorf("the history is %s", history), err)
	}
	return nil
}

// joinAtWrongAddress starts a node that no process reaches, and returns when the leader has noticed that.
func joinAtWrongAddress(n *network) (noticed time.Duration) {
	address := n.segment.Address(newHost) + ":7599"
	began := time.Now()
	n.startNode(newHost, "--advertise", address)
	wait := n.command("nodes", "wait", newHost, "--timeout", "10s")
	var waited strings.Builder
	wait.Stderr = &waited
	must(n.t, wait.Start())
	n.await("the leader to notice the node", func() error { return n.checkNoticed("is cut off") })
	noticed = time.Since(began)

	if wait.Wait() == nil || !strings.Contains(waited.String(), address) {
		n.t.Errorf("stead nodes wait ends with %v: %s", wait.ProcessState, &waited)
	}
	history, err := n.command("ring", "history").CombinedOutput()
	if err != nil || !strings.Contains(string(history), "it waits while n4 is cut off") {
		n.t.Errorf("stead ring history: %v\n%s", err, history)
	}
	return noticed
}

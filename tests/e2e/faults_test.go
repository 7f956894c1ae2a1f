//go:build e2e && linux

package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// TestFaultsAreNamed kills, freezes and cuts off a process of each kind. Each time, an alert, a line of `stead doctor` and a log line of another
// process must name the process, and no alert may name a healthy one, nor a proxy that was stopped as intended.
func TestFaultsAreNamed(t *testing.T) {
	tier.Long(t)
	cluster.Binary(t) // the isolated run uses it, too
	if !hosts.IsolateTest(t) {
		return
	}
	c := startFaultsCluster(t)
	c.issue(transport.RoleReader, "prometheus", "")
	prometheus := startPrometheus(t, prometheusAccess{members: strings.Split(c.members(), ","), certificates: c.pki()})
	table := &strings.Builder{}
	columns := tabwriter.NewWriter(table, 0, 0, 2, ' ', 0)
	fmt.Fprintln(columns, "FAULT\tPROCESS\tALERT\tDOCTOR\tLOG")
	for _, fault := range faults {
		c.awaitHealthy()
		prometheus.awaitTargets(faultTargets()...)
		prometheus.awaitSilence()
		for _, found := range c.cause(fault, prometheus) {
			fmt.Fprintf(columns, "%s\t%s\t%s\t%s\t%s\n", fault.name, found.what, cmp.Or(found.alert, "-"), cmp.Or(found.doctor, "-"), cmp.Or(found.log, "-"))
		}
	}
	_ = columns.Flush()
	t.Logf("\n%s", table)
}

// faultTargets returns the targets of Prometheus while all processes run.
func faultTargets() (targets []string) {
	for role, names := range map[string][]string{"member": faultMembers, "proxy": faultProxies, "node": slices.Concat(faultNodes, faultSidecars)} {
		for _, name := range names {
			targets = append(targets, role+" "+name+" up")
		}
	}
	return targets
}

// fault is a way in which a process can fail.
type fault struct {
	name       string
	begin, end func(c *faultsCluster, process string)
}

var faults = []fault{
	{"kill",
		func(c *faultsCluster, process string) { c.processes[process].Kill() },
		func(c *faultsCluster, process string) { c.processes[process].Start() }},
	{"freeze",
		func(c *faultsCluster, process string) { c.processes[process].Pause() },
		func(c *faultsCluster, process string) { c.processes[process].Signal(syscall.SIGCONT) }},
	{"cut",
		func(c *faultsCluster, process string) { c.network.Cut(process) },
		func(c *faultsCluster, process string) { c.network.Heal(process) }},
}

// victim is a process that fails, the name by which it must be found, and what must name it. NAME stands for the name.
type victim struct {
	what, process, name        string
	wantAlert, wantDoctor, log string
}

// victims returns a process of each kind.
func (c *faultsCluster) victims() []victim {
	c.Helper()
	known, err := c.client.Cluster(c.Context())
	if err != nil {
		c.Fatal(err)
	}
	leader := ""
	for _, member := range known.Members {
		if member.Leader {
			leader = member.Name
		}
	}
	follower := faultMembers[(slices.Index(faultMembers, leader)+1)%len(faultMembers)]
	const (
		noMember, noNode   = `SteadMemberDown: Member NAME does not respond`, `SteadNodeDown: Node NAME is down`
		logMember, logNode = `a member does not respond" .*id=NAME-`, `node is down" .*node=NAME .*reason="no beat`
	)
	return []victim{
		{"member that leads", leader, leader, noMember, `members: NAME at .* does not respond`, logMember},
		{"member that follows", follower, follower, noMember, `members: NAME at .* does not respond`, logMember},
		{"node", "n2", "n2", noNode, `nodes: NAME is down and holds`, logNode},
		{"proxy", "p2", "p2", `SteadProxyDown: Proxy NAME is down`, `proxies: proxy NAME has sent no beats`, `proxy is down" .*proxy=NAME `},
		{"sidecar", "s1", "s1", noNode, `nodes: NAME is down`, logNode},
		{"service of a sidecar", "w2", "s2", `SteadNodeUnhealthy: Node NAME`, `nodes: NAME is down, because it cannot serve`, `node is down" .*node=NAME .*it is unhealthy`},
	}
}

// evidence is what named a victim.
type evidence struct{ what, alert, doctor, log string }

// cause makes a process of each kind fail at the same time, and returns what names them.
func (c *faultsCluster) cause(fault fault, prometheus *prometheusServer) (found []evidence) {
	c.Helper()
	victims, earlier := c.victims(), make(map[string]string)
	for name, process := range c.processes {
		earlier[name] = process.Output()
	}
	c.processes[stoppedProxy].Stop()
	begin := time.Now()
	for _, victim := range victims {
		fault.begin(c, victim.process)
		found = append(found, evidence{what: victim.what})
	}
	c.find(victims, "an alert", prometheus.alerts, func(i int, v victim) (*string, string) { return &found[i].alert, v.wantAlert })
	c.Logf("%s: alerts name all processes after %v", fault.name, time.Since(begin).Round(time.Second))
	c.find(victims, "a log line", func() []string { return c.newLines(earlier, victims) }, func(i int, v victim) (*string, string) { return &found[i].log, v.log })
	c.find(victims, "stead doctor", c.diagnose, func(i int, v victim) (*string, string) { return &found[i].doctor, v.wantDoctor })
	c.checkNames(prometheus.alerts(), victims)
	for _, victim := range victims {
		fault.end(c, victim.process)
	}
	c.processes[stoppedProxy].Start()
	return found
}

// find reads lines until each victim is named as it should be.
func (c *faultsCluster) find(victims []victim, where string, read func() []string, field func(int, victim) (found *string, want string)) {
	c.Helper()
	var missing, lines []string
	namesAll := func() bool {
		missing, lines = nil, read()
		for i, victim := range victims {
			found, want := field(i, victim)
			pattern := regexp.MustCompile(strings.ReplaceAll(want, "NAME", victim.name))
			if at := slices.IndexFunc(lines, pattern.MatchString); at >= 0 && *found == "" {
				*found = lines[at]
			}
			if *found == "" {
				missing = append(missing, victim.what+" "+victim.name)
			}
		}
		return len(missing) == 0
	}
	if !wait.Within(wait.Limit, namesAll) {
		c.Errorf("%s does not name %v:\n%s", where, missing, strings.Join(lines, "\n"))
	}
}

// checkNames checks that alerts about processes that are down name only those that have failed.
func (c *faultsCluster) checkNames(alerts []string, victims []victim) {
	c.Helper()
	named := regexp.MustCompile(`^Stead\w+(?:Down|Unhealthy|Stranded): .*\b([cnps][1-9])\b`)
	for _, alert := range alerts {
		match := named.FindStringSubmatch(alert)
		if match != nil && !slices.ContainsFunc(victims, func(v victim) bool { return v.name == match[1] }) {
			c.Errorf("%s has not failed: %s", match[1], alert)
		}
	}
}

// newLines returns what processes that have not failed have written to their logs since.
func (c *faultsCluster) newLines(earlier map[string]string, victims []victim) (lines []string) {
	for name, process := range c.processes {
		if slices.ContainsFunc(victims, func(v victim) bool { return v.process == name }) {
			continue
		}
		for line := range strings.Lines(strings.TrimPrefix(process.Output(), earlier[name])) {
			_, message, _ := strings.Cut(strings.TrimSpace(line), "level=") // without the time
			lines = append(lines, name+": "+message)
		}
	}
	return lines
}

// diagnose returns the findings of stead doctor.
func (c *faultsCluster) diagnose() (lines []string) {
	c.Helper()
	files := c.files(transport.RoleOperator, faultsOperator)
	output, err := exec.CommandContext(c.Context(), cluster.Binary(c.T), "doctor", "-o", "json", "--control", c.members(),
		"--tls-cert", files.Cert, "--tls-key", files.Key, "--tls-ca", files.CA).Output()
	var d diagnosis
	if parseErr := json.Unmarshal(output, &d); parseErr != nil {
		c.Fatalf("%v, %v in %s", err, parseErr, output)
	}
	for _, finding := range d.Findings {
		if finding.Level != "ok" {
			lines = append(lines, fmt.Sprintf("%s %s: %s", finding.Level, finding.Check, finding.What))
		}
	}
	return lines
}

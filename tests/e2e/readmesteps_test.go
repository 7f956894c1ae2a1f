//go:build e2e

package e2e

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

const readmeStepTimeout = time.Minute // ends a step that hangs

// readmeSessions returns the blocks of README that are run, by cluster. The first block of each session starts the cluster.
func readmeSessions(t *testing.T) (sessions [][]block) {
	t.Helper()
	for _, step := range blocks(t, "README.md") {
		switch _, starts := devArguments(step); {
		case step.reason != "":
		case starts:
			sessions = append(sessions, []block{step})
		case len(sessions) == 0:
			t.Fatalf("README.md:%d: no cluster runs yet", step.line)
		default:
			sessions[len(sessions)-1] = append(sessions[len(sessions)-1], step)
		}
	}
	return sessions
}

// devArguments returns the arguments for dev, if a block starts stead dev. `make run` starts it without any.
func devArguments(b block) (arguments []string, found bool) {
	if strings.HasPrefix(b.script, "make run ") {
		return []string{"--output=json"}, true
	}
	rest, found := strings.CutPrefix(b.script, "bin/stead dev ")
	return strings.Fields("--output json " + strings.NewReplacer("'", "", "examples/", "../../examples/").Replace(rest)), found
}

// devPorts returns pairs of an address that stead dev has by default, and the one that it has in this test.
func devPorts(summary devSummary) []string {
	address := func(url string) string { return strings.TrimPrefix(url, "http://") }
	return []string{
		"127.0.0.11:8080", address(summary.Proxies[0].URL), "127.0.0.12:8080", address(summary.Proxies[1].URL),
		"localhost:8080", "localhost:" + port(address(summary.Proxies[0].URL)),
		"127.0.0.1:7400", address(summary.Control[0].API), "-p 7453", "-p " + port(summary.Control[0].DNS),
	}
}

// primaryLine matches the line of `stead ring locate` that tells the reader which node to kill.
var primaryLine = regexp.MustCompile(`(?m)^primary +(\S+)`)

// followPage starts the cluster of a session, runs the other blocks, and then calls check.
func followPage(t *testing.T, session []block, check func(*testing.T, *client.Client)) {
	arguments, _ := devArguments(session[0])
	dev(t, func(stdout *bufio.Reader, _ string) {
		summary := readSummary(t, stdout)
		member := strings.TrimPrefix(summary.Control[0].API, "http://")
		control, err := client.New(client.Config{Members: []string{member}})
		if err != nil {
			t.Fatal(err)
		}
		defer control.Close()
		pids := map[string]string{}
		for _, node := range summary.Nodes {
			pids[node.ID] = strconv.Itoa(node.PID)
		}
		replacements := append(devPorts(summary), "bin/stead", cluster.Binary(t))
		for _, shown := range []string{"7503", "8001", "8002"} {
			replacements = append(replacements, shown, port(cluster.FreeAddress(t)))
		}
		replacements = append(replacements, inBackground(t)...)
		for _, step := range session[1:] {
			isPassed := t.Run(fmt.Sprint("line ", step.line), func(t *testing.T) {
				needProgramsOf(t, step)
				output := runStep(t, step, strings.NewReplacer(replacements...), member)
				if primary := primaryLine.FindStringSubmatch(output); primary != nil {
					replacements = append(replacements, "PID", pids[primary[1]])
				}
			})
			if !isPassed {
				return
			}
			if changesRing.MatchString(step.script) {
				awaitChanges(t, control) // they end while the reader reads on
			}
		}
		check(t, control)
	}, arguments...)
}

// changesRing matches the steps that add a node or take one out.
var changesRing = regexp.MustCompile(` &\n|nodes drain`)

// outsidePrograms matches the programs in the pages that a fresh Debian machine lacks.
var outsidePrograms = regexp.MustCompile(`\b(curl|dig|python3)\b`)

// needProgramsOf leaves a test out unless this machine has the programs of all steps.
func needProgramsOf(t *testing.T, steps ...block) {
	t.Helper()
	for _, step := range steps {
		needPrograms(t, outsidePrograms.FindAllString(step.script, -1)...)
	}
}

func needPrograms(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			t.Skip(name, "is not installed")
		}
	}
}

// inBackground returns replacements for the processes that a page starts with &. They keep a node's files in the test's directory, and
// have the processes killed when the test ends.
func inBackground(t *testing.T) []string {
	dir := t.TempDir()
	t.Cleanup(func() {
		written, _ := os.ReadFile(dir + "/pids") // the session may have no such process
		for word := range strings.FieldsSeq(string(written)) {
			if pid, err := strconv.Atoi(word); err == nil {
				_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
			}
		}
		if _, err := os.Stat(dir + "/data"); err == nil {
			wait.For(t, "the node to let go of its directory", func() bool { return isUnlocked(dir + "/data") })
		}
	})
	return []string{"$(mktemp -d)", dir + "/data", "bin/n4.log", dir + "/log", " &\n", " & echo $! >>" + dir + "/pids\n"}
}

func isUnlocked(dir string) bool {
	lock, err := durable.LockDir(dir)
	return err == nil && lock.Unlock() == nil
}

// runStep runs a block and returns its standard output. The page must show all of that in order, and otherwise only lines of the
// standard error. It need not show all of those: they include progress, which a terminal erases.
func runStep(t *testing.T, step block, replacer *strings.Replacer, member string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), readmeStepTimeout)
	defer cancel()
	shell := exec.CommandContext(ctx, "sh", "-ec", replacer.Replace(step.script))
	shell.Env, shell.WaitDelay = append(os.Environ(), "STEAD_CONTROL="+member), time.Second
	var stdout, stderr strings.Builder
	shell.Stdout, shell.Stderr = &stdout, &stderr
	if err := shell.Run(); err != nil {
		t.Fatalf("%s:%d: %v\n%s\n%s%s", step.page, step.line, err, step.script, &stdout, &stderr)
	}
	notes := maskedLines(stderr.String())
	shown := slices.DeleteFunc(maskedLines(step.shown), func(line string) bool { return slices.Contains(notes, line) })
	if !slices.Equal(maskedLines(stdout.String()), shown) {
		t.Fatalf("%s:%d: the output is\n%s\nthe standard error is\n%s\nand the page shows\n%s", step.page, step.line, &stdout, &stderr, step.shown)
	}
	return stdout.String()
}

// varying matches what differs between runs. Its group is the text before that, which stays.
var varying = []*regexp.Regexp{
	regexp.MustCompile(`()\d{4}-\d\d-\d\dT[\d:.]+Z`),                                 // a time
	regexp.MustCompile(`( )\d[\d.m]*s\b`),                                            // how long a change took
	regexp.MustCompile(`(127\.0\.0\.1:)\d+`),                                         // a port
	regexp.MustCompile(`(primary +)n\d`),                                             // the hash key is random
	regexp.MustCompile(`(slot )\d+ is now on n\d`),                                   // the same
	regexp.MustCompile(`(?:n\d|-) +n\d +c\d+ +(expire|register) n\d(?: +node n\d)?`), // the same, and nodes register in any order
	regexp.MustCompile(`(restore-|write |request )[0-9a-f]{24,}`),                    // the id of a request
	regexp.MustCompile(`(stays is )[\d.]+`),                                          // the id of a key's change
	regexp.MustCompile(`( 1-)\d+`),                                                   // a version of the ring
}

// maskedLines returns the lines of an output without what varies, and without the widths of its columns.
func maskedLines(output string) (lines []string) {
	for _, pattern := range varying {
		output = pattern.ReplaceAllString(output, "$1")
	}
	for line := range strings.Lines(output) {
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	return lines
}

// awaitChanges returns when no change of the ring is unfinished, and the proxies have that ring.
func awaitChanges(t *testing.T, control *client.Client) {
	wait.For(t, "all changes to end", func() bool {
		changes, err := control.Changes(t.Context(), 0, 100)
		return err == nil && !slices.ContainsFunc(changes.Changes, func(c api.Change) bool { return c.Finished == nil })
	})
	wait.For(t, "the proxies to have the ring", func() bool {
		list, err := control.Proxies(t.Context())
		return err == nil && !slices.ContainsFunc(list.Proxies, func(p api.Proxy) bool { return p.Version != list.Version })
	})
}

// expectFourNodesUp makes sure that the steps have added a node.
func expectFourNodesUp(t *testing.T, control *client.Client) {
	wait.For(t, "four nodes that are up", func() bool {
		return slices.Equal(nodeStatuses(t, control), slices.Repeat([]api.NodeStatus{api.NodeUp}, 4))
	})
}

// expectOneNodeDown makes sure that the steps have killed a node.
func expectOneNodeDown(t *testing.T, control *client.Client) {
	wait.For(t, "one node to be down", func() bool {
		return slices.Equal(nodeStatuses(t, control), []api.NodeStatus{api.NodeDown, api.NodeUp, api.NodeUp})
	})
}

// nodeStatuses returns the sorted statuses of all nodes, or none after an error.
func nodeStatuses(t *testing.T, control *client.Client) (statuses []api.NodeStatus) {
	list, err := control.Nodes(t.Context())
	if err != nil {
		return nil
	}
	for _, node := range list.Nodes {
		statuses = append(statuses, node.Status)
	}
	slices.Sort(statuses)
	return statuses
}

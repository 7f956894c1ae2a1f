//go:build e2e && linux

package e2e

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

const tutorialTimeout = 4 * time.Minute // ends a step that hangs

// tutorialPage returns the page that a test follows.
func tutorialPage(t *testing.T) string {
	switch t.Name() {
	case "TestTutorial":
		return "docs/three-machines.md"
	case "TestOneToMany", "TestSlotColumn":
		return "docs/one-to-many.md"
	default:
		return "docs/tutorial.md"
	}
}

// TestTutorialPerKey runs the first two sections of the tutorial: stead dev in one terminal, and a restore and a rollback in another.
func TestTutorialPerKey(t *testing.T) { followTutorialWithDev(t) }

// TestTutorialSQLite runs the third section in the same way.
func TestTutorialSQLite(t *testing.T) { followTutorialWithDev(t) }

func followTutorialWithDev(t *testing.T) {
	t.Parallel()
	steps := tutorialSteps(t)
	arguments, found := devArguments(steps[0])
	if !found {
		t.Fatalf("the section does not begin with stead dev: %+v", steps[0])
	}
	dev(t, func(stdout *bufio.Reader, _ string) {
		summary := readSummary(t, stdout)
		command := "STEAD_CONTROL=" + strings.TrimPrefix(summary.Control[0].API, "http://") + " bin/stead"
		followTutorial(t, steps[1:], append(devPorts(summary),
			"bin/stead", command, "REQUEST_ID", `"$(`+command+` archive history ann | awk 'NR == 2 { print $NF }')" --yes`)...)
	}, arguments...)
}

// TestTutorial runs the page that continues the tutorial in one shell: three machines, a node that is killed, one that joins, a backup and a restore.
func TestTutorial(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	var ports []string
	for shown := range strings.FieldsSeq("7400 7401 7500 8001 8002 8003 8004 8080 8081") {
		ports = append(ports, shown, port(cluster.FreeAddress(t)))
	}
	followTutorial(t, tutorialSteps(t), ports...)
}

// tutorialSteps returns the blocks that are marked with the name of the test.
func tutorialSteps(t *testing.T) []block {
	t.Helper()
	steps := slices.DeleteFunc(blocks(t, tutorialPage(t)), func(b block) bool { return b.reason != t.Name()+" runs it" })
	if len(steps) == 0 {
		t.Fatalf("%s has no block for %s", tutorialPage(t), t.Name())
	}
	return steps
}

// followTutorial runs steps in one shell, after replacing pairs of old and new text. Each must succeed, and print what the page shows.
func followTutorial(t *testing.T, steps []block, replacements ...string) {
	t.Helper()
	root := tutorialRoot(t)
	var script strings.Builder
	for _, step := range steps {
		fmt.Fprintf(&script, "{\n%s\n} >'%s/%d.out'\n", strings.NewReplacer(replacements...).Replace(step.script), root, step.line)
	}
	failure := runShell(t, root, script.String())
	for _, step := range steps {
		output, err := os.ReadFile(fmt.Sprintf("%s/%d.out", root, step.line))
		if err != nil {
			t.Errorf("%s:%d: the step was not reached", tutorialPage(t), step.line)
			break
		}
		if got, want := stableLines(string(output)), stableLines(step.shown); !slices.Equal(got[max(0, len(got)-len(want)):], want) {
			t.Errorf("%s:%d: the output is\n%s\nand should end with\n%s", tutorialPage(t), step.line, output, step.shown)
		}
	}
	if failure != nil {
		t.Error(failure)
	}
	if t.Failed() {
		logs, _ := filepath.Glob(root + "/*/*.log") // the pattern is correct
		for _, log := range logs {
			text, _ := os.ReadFile(log) // only for the report
			t.Logf("--- last lines of %s ---\n%s", filepath.Base(log), text[max(0, len(text)-2048):])
		}
	}
}

// tutorialRoot returns a directory that has what the tutorial uses of the repository.
func tutorialRoot(t *testing.T) string {
	t.Helper()
	root := t.TempDir()
	examples, err := filepath.Abs("../../examples")
	if err != nil {
		t.Fatal(err)
	}
	for name, target := range map[string]string{"bin": filepath.Dir(cluster.Binary(t)), "examples": examples} {
		if err := os.Symlink(target, filepath.Join(root, name)); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

// runShell runs a script until a command fails. Then it kills the shell's process group, which has all that the script has started.
func runShell(t *testing.T, dir, script string) error {
	t.Helper()
	stderr, err := os.Create(filepath.Join(dir, "stderr")) // with a pipe, Run would wait for processes in the background
	if err != nil {
		return err
	}
	defer stderr.Close()
	ctx, cancel := context.WithTimeout(t.Context(), tutorialTimeout)
	defer cancel()
	shell := exec.CommandContext(ctx, "sh", "-ec", "trap 'kill -9 0' HUP\n"+script)
	shell.Dir, shell.Env, shell.Stderr = dir, append(os.Environ(), "TMPDIR="+dir), stderr
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGHUP} // if the test is interrupted
	runtime.LockOSThread()                                                             // the signal is sent when the thread that started the shell ends
	defer runtime.UnlockOSThread()
	if err := shell.Start(); err != nil {
		return err
	}
	defer func() { _ = syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) }() // after a success, none is left
	if err := shell.Wait(); err != nil {
		text, _ := os.ReadFile(stderr.Name()) // only for the report
		return fmt.Errorf("the shell ended with %w\n%s", err, text)
	}
	return nil
}

// keysOfNode matches how many keys a node serves, which depends on the cluster's random hash key. It may be none.
var keysOfNode = regexp.MustCompile(`^\d+ Stead-Node: n\d$`)

// stableLines returns the lines of an output that are the same in every run.
func stableLines(output string) (lines []string) {
	for line := range strings.Lines(output) {
		if line = strings.Join(strings.Fields(line), " "); !keysOfNode.MatchString(line) {
			lines = append(lines, line)
		}
	}
	return lines
}

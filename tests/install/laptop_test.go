//go:build e2e && linux

package install

import (
	"bufio"
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/wait"
)

var kills = flag.Bool("setup-kills", false, "kill stead setup apply in each of its steps, and run it again")

func (l *laptop) command(script string) *exec.Cmd {
	command := exec.Command("sh", "-ec", script)
	command.Dir, command.Env = l.dir, l.environment
	return command
}

// start runs a program until the test ends.
func (l *laptop) start(t *testing.T, line string) {
	t.Helper()
	command := l.command("exec " + line)
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = command.Process.Signal(syscall.SIGTERM), command.Wait() })
}

// await repeats a script until it succeeds.
func (l *laptop) await(t *testing.T, script string) {
	t.Helper()
	wait.NoError(t, func() error {
		if said, err := l.command(script).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", script, err, said)
		}
		return nil
	})
}

// refuses runs a script that must fail, and say some things.
func (l *laptop) refuses(t *testing.T, script string, wanted ...string) {
	t.Helper()
	said, err := l.command(script).CombinedOutput()
	t.Logf("%s\n%s", script, said)
	for _, want := range wanted {
		if err == nil || !strings.Contains(string(said), want) {
			t.Fatalf("it ended with %v; want a failure with %q", err, want)
		}
	}
}

// edit replaces text in stead.toml.
func (l *laptop) edit(t *testing.T, old, next string) (undo func()) {
	t.Helper()
	path := filepath.Join(l.dir, "stead.toml")
	before := readFile(t, path)
	if !strings.Contains(before, old) {
		t.Fatalf("stead.toml lacks %q:\n%s", old, before)
	}
	writeFile(t, path, strings.Replace(before, old, next, 1))
	return func() { writeFile(t, path, before) }
}

// apply runs stead setup apply to its end.
func (l *laptop) apply(t *testing.T, purpose string, flags ...string) {
	t.Helper()
	begun, killed := time.Now(), map[string]bool{}
	for !l.applyOnce(t, flags, killed) {
	}
	t.Logf("%s: %.0f s, killed %d times", purpose, time.Since(begun).Seconds(), len(killed))
	l.isApplied(t)
}

// applyOnce reports whether apply has completed. With -setup-kills, it kills apply in the first step in which it was not killed yet.
func (l *laptop) applyOnce(t *testing.T, flags []string, killed map[string]bool) bool {
	t.Helper()
	command := l.command("exec stead setup apply --timeout 2m 2>&1 " + strings.Join(flags, " "))
	out, err := command.StdoutPipe()
	if err == nil {
		err = command.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	for said := bufio.NewScanner(out); said.Scan(); {
		line := said.Text()
		if !strings.HasPrefix(line, "ok ") && !strings.HasPrefix(line, " ") {
			t.Log(time.Now().Format(time.TimeOnly), line)
		}
		if _, step, _ := strings.Cut(line, "] "); *kills && strings.HasPrefix(line, "[") && !killed[step] {
			killed[step] = true
			time.Sleep(rand.N(time.Second) >> rand.N(6)) // steps take from milliseconds to seconds
			_, _ = command.Process.Kill(), command.Wait()
			return false
		}
	}
	if err := command.Wait(); err != nil {
		t.Fatal(err)
	}
	return true
}

// isApplied waits, because slots that still move can count as degraded, or as missing in the archive.
func (l *laptop) isApplied(t *testing.T) {
	t.Helper()
	l.await(t, `plan=$(stead setup apply --dry-run) && echo "$plan" && echo "$plan" | grep -q 'nothing to change'`)
}

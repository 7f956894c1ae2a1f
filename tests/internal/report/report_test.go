package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const imports = `package p; import ("syscall"; "testing"; "time"); var _, _ = syscall.Kill, time.Second` + "\n"

// eventsOf runs go test on a package with the given functions.
func eventsOf(t *testing.T, functions string) []byte {
	t.Helper()
	command := exec.CommandContext(t.Context(), "go", "test", "-json", "-vet=off", "-parallel=2")
	command.Dir = t.TempDir()
	for name, text := range map[string]string{"go.mod": "module example.com/p\n", "p_test.go": imports + functions} {
		if err := os.WriteFile(filepath.Join(command.Dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	events, _ := command.CombinedOutput() // the events say whether it failed
	return events
}

func TestReport(t *testing.T) {
	const (
		good    = `func TestGood(t *testing.T) { t.Log("chatter") }` + "\n"
		skipped = `func TestTool(t *testing.T) { t.Log("chatter"); t.Skip("tool is not installed") }` + "\n"
	)
	f := func(events []byte, complete bool, wantErr string, want ...string) {
		t.Helper()
		var out bytes.Buffer
		err := run(bytes.NewReader(events), &out, complete)
		if (err == nil) != (wantErr == "") || err != nil && !strings.HasPrefix(err.Error(), wantErr) {
			t.Errorf("error %v, want %q:\n%s", err, wantErr, &out)
		}
		for _, text := range want {
			if !strings.Contains(out.String(), text) || strings.Contains(out.String(), "chatter") {
				t.Errorf("want %q, and no output of good tests:\n%s", text, &out)
			}
		}
	}
	const failed = "failed: p.TestBad"
	partial := eventsOf(t, good+skipped)
	f(partial, false, "", "ok  \texample.com/p", "left out: tool is not installed (p.TestTool)\nGo tests: 1 passed, 0 failed, 1 left out\n")
	f(partial, true, "no test may be left out", "left out: tool is not installed")
	f(partial[:bytes.LastIndex(partial, []byte("PASS"))], false, "failed: example.com/p")
	f(nil, false, "no test has run")
	f(eventsOf(t, good+`func TestBad(t *testing.T) { t.Error("wrong sum"); t.Log("--- log of n1 ---") }`), false, failed,
		"log of n1", "--- FAIL: TestBad", "p.TestBad: wrong sum\nGo tests: 1 passed, 1 failed")
	f(eventsOf(t, good+`func TestBad(t *testing.T) { go func() { panic("boom") }(); select {} }`), false, failed, "panic: boom", "FAIL\texample.com/p")
	f(eventsOf(t, `func TestGood(t *testing.T) { t.Parallel(); time.Sleep(100 * time.Millisecond) }
		func TestBad(t *testing.T) { t.Parallel(); time.AfterFunc(time.Second, func() { panic("late") }); select {} }`), false, failed, "panic: late")
	f(eventsOf(t, `func TestBad(t *testing.T) { missing() }`), false, "failed: example.com/p", "undefined: missing", "0 passed, 1 failed")
	f(eventsOf(t, good+`func TestWaits(t *testing.T) { t.Parallel() }
		func TestBad(t *testing.T) { syscall.Kill(syscall.Getpid(), syscall.SIGQUIT); time.Sleep(time.Hour) }`), false, failed,
		"goroutine ", "p.TestBad: it has not ended", "1 passed, 1 failed")
}

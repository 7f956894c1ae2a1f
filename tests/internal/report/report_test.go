package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/tier"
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
	tier.Long(t)
	const (
		good    = `func TestGood(t *testing.T) { t.Log("chatter") }` + "\n"
		skipped = `func TestTool(t *testing.T) { t.Log("chatter"); t.Skip("tool is not installed") }` + "\n"
	)
	f := func(events []byte, complete bool, wantErr string, want ...string) {
		t.Helper()
		var out bytes.Buffer
		err := run(bytes.NewReader(events), &out, options{complete: complete})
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
	f(partial, false, "", "ok  \texample.com/p", "left out: tool is not installed (p.TestTool)\nGo: 1 passed, 0 failed, 1 skipped\n")
	f(partial, true, "no test may be left out", "left out: tool is not installed")
	f(partial[:bytes.LastIndex(partial, []byte("PASS"))], false, "failed: example.com/p")
	f(nil, false, "no test has run")
	f(eventsOf(t, good+`func TestBad(t *testing.T) { t.Error("wrong sum"); t.Log("--- log of n1 ---") }`), false, failed,
		"log of n1", "--- FAIL: TestBad", "p.TestBad: wrong sum\nGo: 1 passed, 1 failed")
	f(eventsOf(t, good+`func TestBad(t *testing.T) { go func() { panic("boom") }(); select {} }`), false, failed, "panic: boom", "FAIL\texample.com/p")
	f(eventsOf(t, `func TestGood(t *testing.T) { t.Parallel(); time.Sleep(100 * time.Millisecond) }
		func TestBad(t *testing.T) { t.Parallel(); time.AfterFunc(time.Second, func() { panic("late") }); select {} }`), false, failed, "panic: late")
	f(eventsOf(t, `func TestBad(t *testing.T) { missing() }`), false, "failed: example.com/p", "undefined: missing", "0 passed, 1 failed")
	f(eventsOf(t, good+`func TestWaits(t *testing.T) { t.Parallel() }
		func TestBad(t *testing.T) { syscall.Kill(syscall.Getpid(), syscall.SIGQUIT); time.Sleep(time.Hour) }`), false, failed,
		"goroutine ", "p.TestBad: it has not ended", "1 passed, 1 failed")
}

func TestLongTestsAndTimes(t *testing.T) {
	const events = `{"Action":"run","Package":"p","Test":"TestA"}
{"Action":"pass","Package":"p","Test":"TestA/in/parallel","Elapsed":2}
{"Action":"pass","Package":"p","Test":"TestA","Elapsed":0}
{"Action":"output","Package":"p","Test":"TestB","Output":"    p_test.go:1: ` + tier.LongReason + `\n"}
{"Action":"skip","Package":"p","Test":"TestB"}
{"Action":"output","Package":"p","Output":"ok  \tp\t(cached)\n"}
{"Action":"pass","Package":"p"}`
	const want = "packages that have not changed since they passed: 1\n" +
		"long tests, which `make test-all` runs: 1\n" +
		"Go: 2 passed, 0 failed, 0 skipped\n"
	var out, times strings.Builder
	err := run(strings.NewReader(events), &out, options{complete: true, short: true, times: &times})
	if err != nil || out.String() != want || times.String() != "2.00 p TestA/in/parallel\n2.00 p TestA\n" {
		t.Errorf("with -short: %v\n%s%s", err, &out, &times)
	}
	if err := run(strings.NewReader(events), &out, options{complete: true}); err == nil {
		t.Error("a part that must run the long tests may skip them")
	}
}

func TestListOfLeftOutTests(t *testing.T) {
	const events = `{"Action":"skip","Package":"` + module + `p","Test":"TestA/with_python"}
{"Action":"pass","Package":"` + module + `p","Test":"TestA"}
{"Action":"output","Package":"` + module + `p","Test":"TestB","Output":"    p_test.go:1: ` + tier.LongReason + `\n"}
{"Action":"skip","Package":"` + module + `p","Test":"TestB"}
{"Action":"pass","Package":"` + module + `p"}`
	var out, list strings.Builder
	if err := run(strings.NewReader(events), &out, options{short: true, skipped: &list}); err != nil || list.String() != "./p TestA\n" {
		t.Errorf("the list is %q: %v", &list, err)
	}
}

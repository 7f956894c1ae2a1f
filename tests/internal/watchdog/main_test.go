package main

import (
	"bytes"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

const childVariable = "WATCHDOG_CHILD"

// TestChild is the test program that TestWatch watches.
func TestChild(t *testing.T) {
	switch os.Getenv(childVariable) {
	case "fails":
		t.Error("wrong sum")
	case "hangs":
		for range time.Tick(10 * time.Millisecond) {
			t.Log("still waiting")
		}
	}
}

func TestWatch(t *testing.T) {
	f := func(habit string, limit time.Duration, wantErr, want string) {
		t.Helper()
		var out bytes.Buffer
		child := exec.Command(os.Args[0], "-test.run=^TestChild$", "-test.v=test2json")
		child.Env = append(os.Environ(), childVariable+"="+habit)
		err := watch(child, limit, &out)
		if (err == nil) != (wantErr == "") || err != nil && err.Error() != wantErr || !strings.Contains(out.String(), want) {
			t.Errorf("a test that %s: %v, want %q and %q in %q", habit, err, wantErr, want, &out)
		}
	}
	f("passes", time.Hour, "", "--- PASS: TestChild")
	f("fails", time.Hour, "exit status 1", "wrong sum")
	f("hangs", time.Second, "no test has begun or ended for 1s", "")
}

func TestOnlyTestsAreProgress(t *testing.T) {
	for line, want := range map[string]bool{
		"\x16=== RUN   TestA\n": true, "\x16=== CONT  TestA\n": true, "text\n\x16--- FAIL: TestA/b (0.00s)\n": true,
		"\x16=== NAME  TestA\n": false, "    a_test.go:1: --- PASS\n": false,
	} {
		got := false
		w := &watched{out: new(bytes.Buffer), restart: func() { got = true }}
		if _, err := w.Write([]byte(line)); err != nil || got != want {
			t.Errorf("%q: %v, %v", line, got, err)
		}
	}
}

package timerslack

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"
)

// child is set when the test binary runs as a process that raises its slack and reports the result.
const child = "SLACK_TEST_CHILD"

func TestMain(m *testing.M) {
	if os.Getenv(child) == "" {
		os.Exit(m.Run())
	}
	RaiseAndReexec()
	if os.Getenv(child) == "starts" {
		startShell()
		return
	}
	fmt.Println(os.Getpid(), present(), os.Args[1:])
	_, _ = fmt.Fprint(os.NewFile(inherited, "inherited"), "here")
}

// inherited is a file descriptor that the process inherits.
const inherited = 3

// startShell prints the slack and the mark of another program, and then the slack of the thread that has started it.
func startShell() {
	runtime.LockOSThread()
	shell := exec.Command("sh", "-c", "cat /proc/self/timerslack_ns; echo ${"+mark+"-unmarked}")
	shell.Stdout = os.Stdout
	fmt.Println(WithOriginal(shell.Run), present())
}

func TestOtherProgramsKeepTheirSlack(t *testing.T) {
	runtime.LockOSThread() // the thread ends with the test
	set(7 * time.Microsecond)
	command := exec.Command(os.Args[0])
	command.Env = append(os.Environ(), child+"=starts")
	output, err := command.Output()
	if want := "7000\nunmarked\n<nil> 1ms\n"; err != nil || string(output) != want {
		t.Errorf("got %q (%v), want %q", output, err, want)
	}
}

// The program continues as the same process, with the same arguments and files.
func TestRaiseAndReexec(t *testing.T) {
	f := func(want time.Duration, environment ...string) {
		t.Helper()
		command := exec.Command(os.Args[0], "one", "two")
		command.Env = append(environment, child+"=yes")
		reader, writer, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _, _ = reader.Close(), writer.Close() }()
		command.ExtraFiles = []*os.File{writer}
		output, err := command.Output()
		if err != nil {
			t.Fatal(err)
		}
		if want := fmt.Sprintln(command.Process.Pid, want, "[one two]"); string(output) != want {
			t.Errorf("got %q, want %q", strings.TrimSpace(string(output)), want)
		}
		_ = writer.Close()
		if got, err := io.ReadAll(reader); err != nil || string(got) != "here" {
			t.Errorf("through the inherited file came %q, %v", got, err)
		}
	}
	f(max(slack, present()))
	f(present(), mark+"=1ms") // it was executed already, and cannot have it
}

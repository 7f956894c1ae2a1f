package daemon

import (
	"os"
	"os/exec"
	"testing"
)

// unread is set when the test binary runs as a process whose stdout is closed.
const unread = "STEAD_TEST_UNREAD"

// TestIgnoreBrokenPipe: a server continues when the reader of its output has exited.
func TestIgnoreBrokenPipe(t *testing.T) {
	if os.Getenv(unread) != "" {
		defer ignoreBrokenPipe()()
		for range 10 {
			_, _ = os.Stdout.WriteString("a line\n")
		}
		os.Exit(7)
	}
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	_ = reader.Close()
	defer func() { _ = writer.Close() }()
	again := exec.Command(os.Args[0], "-test.run=^TestIgnoreBrokenPipe$")
	again.Env = append(os.Environ(), unread+"=yes")
	again.Stdout = writer
	if err := again.Run(); again.ProcessState == nil || again.ProcessState.ExitCode() != 7 {
		t.Errorf("it ended: %v", err)
	}
}

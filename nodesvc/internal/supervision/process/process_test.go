package process

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// TestStopWaitsForTheGroup: a shell ends at SIGTERM while the server that it has started still saves.
func TestStopWaitsForTheGroup(t *testing.T) {
	saved := filepath.Join(t.TempDir(), "saved")
	ready, output, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer ready.Close()
	defer output.Close()
	const script = `(trap 'sleep 0.3; touch "$1"; exit' TERM; echo; while :; do sleep 0.05; done) & wait`
	child := exec.Command("sh", "-c", script, "sh", saved)
	child.Stdout = output
	started, err := Start(child)
	if err != nil {
		t.Fatal(err)
	}
	_, _ = ready.Read(make([]byte, 1))
	started.Stop(t.Context(), time.Minute)
	if _, err := os.Stat(saved); err != nil {
		t.Error(err)
	}
}

package simulation

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/tests/tier"
)

// TestReplayTranscript replays the transcript that SIM_REPLAY names, and reports its violations.
func TestReplayTranscript(t *testing.T) {
	path := os.Getenv("SIM_REPLAY")
	if path == "" {
		t.Skip("SIM_REPLAY names no transcript")
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	violations, err := replay(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, violation := range violations {
		t.Error(violation)
	}
}

// TestTranscriptsReplay checks that a run's transcript leads to the same states, and that a transcript with a lost
// write or a missing entry fails.
func TestTranscriptsReplay(t *testing.T) {
	tier.Long(t)
	var lines []string
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, scenario{Seed: 8, Replicas: 2, Length: 5 * time.Second})
		c.run()
		lines = c.checker.transcript.lines
		for _, violation := range c.checker.violations {
			t.Error(violation)
		}
	})
	f := func(name string, edit func(line string) string, wantViolation bool) {
		t.Helper()
		var text strings.Builder
		for _, line := range lines {
			text.WriteString(edit(line) + "\n")
		}
		violations, err := replay(strings.NewReader(text.String()))
		if (err != nil || len(violations) > 0) != wantViolation {
			t.Errorf("%s: %v %v", name, violations, err)
		}
	}
	same := func(line string) string { return line }
	f("as it was", same, false)
	f("reads return nothing", func(line string) string {
		if strings.HasPrefix(line, "operation ") && strings.Contains(line, `"kind":1`) {
			before, _, _ := strings.Cut(line, `,"value"`)
			return strings.TrimRight(before, "}") + "}}"
		}
		return line
	}, true)
	f("without a registration", func(line string) string {
		if strings.HasPrefix(line, "entry 3 ") {
			return "fault it was lost"
		}
		return line
	}, true)
}

package dataplane

import (
	"log/slog"
	"testing"
)

func TestWithoutWarnings(t *testing.T) {
	t.Parallel()
	for level, want := range map[slog.Level]int{slog.LevelInfo: 1, slog.LevelWarn: 0} {
		log := &recordedLog{level: level}
		slog.New(withoutWarnings{log}).With("member", "c1").Warn("watch failed")
		if got := log.take(); len(got) != want {
			t.Errorf("a log of level %v has %q", level, got)
		}
	}
}

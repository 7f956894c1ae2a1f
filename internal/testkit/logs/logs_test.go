package logs

import (
	"log/slog"
	"testing"
)

func TestRepeatedKey(t *testing.T) {
	f := func(document, want string) {
		t.Helper()
		if got, found := repeatedKey([]byte(document)); got != want || found != (want != "") {
			t.Errorf("%s: got %q, want %q", document, got, want)
		}
	}
	f(`{"a":1,"b":2}`, "")
	f(`{"a":1,"a":2}`, "a")
	f(`{"a":{"a":1},"b":[{"a":1},{"a":2}]}`, "")
	f(`{"a":{"b":1,"c":[],"b":1}}`, "b")
	f(`{"a":[{"x":{}},{"c":null,"c":1}]}`, "c")
	f(`"a"`, "")
}

func TestLinesFromALevel(t *testing.T) {
	recorder := New(t)
	logger := recorder.Logger().With("member", "c1")
	logger.Debug("quiet")
	logger.Warn("loud", "error", "x")
	lines := recorder.From(slog.LevelInfo)
	if len(lines) != 1 || lines[0].Message != "loud" || lines[0].Level != slog.LevelWarn || lines[0].Fields["member"] != "c1" {
		t.Errorf("got %+v", lines)
	}
}

// A library's goroutine may still log after the test. That must not end the test program.
func TestLineAfterTheTest(t *testing.T) {
	var recorder *Recorder
	t.Run("test", func(t *testing.T) { recorder = New(t) })
	recorder.Logger().Error("too late")
	if lines := recorder.From(slog.LevelDebug); len(lines) > 0 {
		t.Errorf("recorded %+v", lines)
	}
}

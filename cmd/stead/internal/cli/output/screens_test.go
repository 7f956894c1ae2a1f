package output

import (
	"bytes"
	"strings"
	"testing"
)

// TestScreensHaveOnlyTheirOwnControls: these write past the escapes of other output.
func TestScreensHaveOnlyTheirOwnControls(t *testing.T) {
	const hostileText = "a\x1b[2J\u009b2J\r\u202e\u2066z"
	var out bytes.Buffer
	(&liveScreen{to: &out, Size: func() (int, int) { return 200, 1 }}).Draw(func(int) []string { return []string{hostileText} })
	(&ProgressLine{to: &out, Width: func() int { return 200 }}).Draw(1, 2, hostileText)
	shown := strings.NewReplacer("\r\x1b[K", "", "\x1b[K", "", "\x1b[H", "", "\x1b[J", "").Replace(out.String())
	if strings.ContainsAny(shown, "\x1b\u009b\r\u202e\u2066") || !strings.Contains(shown, "[2J") {
		t.Errorf("%q", shown)
	}
}

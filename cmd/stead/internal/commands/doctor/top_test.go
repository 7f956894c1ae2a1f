package doctor

import (
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/testkit/fakecontrol"
)

func TestDivideLines(t *testing.T) {
	f := func(lines int, rows, want []int) {
		t.Helper()
		if got := divideLines(lines, rows...); !slices.Equal(got, want) {
			t.Errorf("%d lines for %v: %v, want %v", lines, rows, got, want)
		}
	}
	f(10, []int{100, 2, 100}, []int{4, 2, 4})
	f(10, []int{1, 2, 3}, []int{1, 2, 3})
	f(-3, []int{1, 2, 3}, []int{0, 0, 0})
	f(unlimited, []int{10_000, 0, 20}, []int{10_000, 0, 20})
}

func TestLiveScreen(t *testing.T) {
	var out strings.Builder
	screen := output.NewLiveScreen(&out)
	if screen.IsTerminal() {
		t.Error("a strings.Builder is a terminal")
	}
	traffic := fakecontrol.Traffic()
	for height := range 40 {
		screen.Size = func() (width, _ int) { return 20, height }
		out.Reset()
		screen.Draw(func(lines int) []string { return topLines(&traffic, nil, "no member responds", lines) })
		lines := strings.Split(out.String(), "\r\n")
		if len(lines) > max(height, 1) {
			t.Fatalf("%d lines on a terminal with %d", len(lines), height)
		}
		for _, line := range lines {
			if text := strings.NewReplacer("\x1b[H", "", "\x1b[K", "", "\x1b[J", "").Replace(line); len([]rune(text)) > 20 {
				t.Errorf("%q is too long", text)
			}
		}
	}
	if text := out.String(); !strings.Contains(text, "no member responds") || !strings.Contains(text, "n3 ") {
		t.Errorf("the screen lacks something: %q", text)
	}
}

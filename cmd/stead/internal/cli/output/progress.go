package output

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/terminal"
)

const (
	// barWidthMax and barWidthMin are limits for the width of the bar, in characters.
	barWidthMax = 40
	barWidthMin = 10
	// plainInterval is the time between two lines if the output is not a terminal.
	plainInterval = 5 * time.Second
)

// ProgressLine shows progress: as a bar that is updated in place on a terminal, otherwise as a line from time to time.
type ProgressLine struct {
	to         io.Writer
	Width      func() int // of the terminal, in characters; 0 if there is none
	last       time.Time  // of the last plain line
	drawn      bool
	latest     string
	isComplete bool // the last plain line has said so
}

// NewProgressLine returns a line that has shown nothing yet.
func NewProgressLine(to io.Writer) *ProgressLine {
	return &ProgressLine{to: to, Width: func() int {
		width, _ := terminal.Size(to)
		return width
	}}
}

// Show updates the progress. more is appended to it.
func (p *ProgressLine) Show(done, all int, more string) {
	p.Draw(done, all, fmt.Sprintf("%d of %s%s", done, Plural(all, "slot"), more))
}

// Draw shows a bar for done of all, and a text.
func (p *ProgressLine) Draw(done, all int, count string) {
	width := p.Width()
	if width == 0 {
		if now := time.Now(); count != p.latest && (now.Sub(p.last) >= plainInterval || done == all && !p.isComplete) {
			p.isComplete = done == all
			fmt.Fprintln(p.to, count)
			p.last, p.latest = now, count
		}
		return
	}
	fmt.Fprintf(terminal.Raw(p.to), "\r\x1b[K%s", terminal.Escape([]byte(bar(done, all, width, count))))
	p.drawn = true
}

// bar returns the line with a bar, no wider than the terminal.
func bar(done, all, width int, count string) string {
	room := min(barWidthMax, width-len(count)-len("[] "))
	if room < barWidthMin {
		return count[:min(len(count), max(0, width-1))]
	}
	filled := room
	if all > 0 {
		filled = room * done / all
	}
	return "[" + strings.Repeat("#", filled) + strings.Repeat(".", room-filled) + "] " + count
}

// End moves the cursor to the next line.
func (p *ProgressLine) End() {
	if p.drawn {
		fmt.Fprintln(p.to)
		p.drawn = false
	}
}

// Remaining says how long the rest will take if it goes on as in the time until now, or "" if that is not known yet or at the end.
func Remaining(passed time.Duration, done, left int) string {
	const tooEarly = 3 * time.Second
	if passed < tooEarly || done <= 0 || left <= 0 {
		return ""
	}
	rest := time.Duration(float64(passed) * float64(left) / float64(done))
	return fmt.Sprintf(", about %v left", max(time.Second, rest.Round(time.Second)))
}

// DrawInterval is the time between two updates of a progress bar.
const DrawInterval = 100 * time.Millisecond

// ShowKey shows how far the work on a key is.
func (p *ProgressLine) ShowKey(progress api.KeyProgress) {
	if progress.Total <= 0 {
		p.Draw(0, 1, progress.Step)
		return
	}
	done := min(progress.Bytes, progress.Total)
	text := fmt.Sprintf("%s, %s of %s", progress.Step, Bytes(uint64(done)), Bytes(uint64(progress.Total)))
	p.Draw(int(100*done/progress.Total), 100, text)
}

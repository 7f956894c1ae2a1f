package output

import (
	"fmt"
	"io"
	"strings"

	"github.com/stead-io/stead/internal/terminal"
)

// liveScreen shows lines that change in place, on the terminal's alternate screen: what was on the terminal before is there again
// after close.
type liveScreen struct {
	to   io.Writer
	Size func() (width, height int) // of the terminal, in characters; 0 if there is none
}

// NewLiveScreen returns a screen that is not open yet.
func NewLiveScreen(to io.Writer) *liveScreen {
	return &liveScreen{to: terminal.Raw(to), Size: func() (width, height int) { return terminal.Size(to) }}
}

func (s *liveScreen) IsTerminal() bool {
	width, height := s.Size()
	return width > 0 && height > 0
}

// Open changes to the alternate screen and hides the cursor.
func (s *liveScreen) Open() { fmt.Fprint(s.to, "\x1b[?1049h\x1b[?25l") }

func (s *liveScreen) Close() { fmt.Fprint(s.to, "\x1b[?25h\x1b[?1049l") }

// Draw replaces the lines on the screen. content gets the number of lines that fit; what is too long is cut off.
func (s *liveScreen) Draw(content func(lines int) []string) {
	width, height := s.Size()
	var text strings.Builder
	text.WriteString("\x1b[H")
	lines := content(height)
	for i, line := range lines[:min(len(lines), height)] {
		if i > 0 {
			text.WriteString("\r\n")
		}
		line = string(terminal.Escape([]byte(line)))
		if runes := []rune(line); len(runes) > width {
			line = string(runes[:width])
		}
		text.WriteString(line + "\x1b[K")
	}
	text.WriteString("\x1b[J")
	fmt.Fprint(s.to, text.String())
}

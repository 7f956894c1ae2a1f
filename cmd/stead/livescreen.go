package main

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
	size func() (width, height int) // of the terminal, in characters; 0 if there is none
}

func newLiveScreen(to io.Writer) *liveScreen {
	return &liveScreen{to: terminal.Raw(to), size: func() (width, height int) { return terminal.Size(to) }}
}

func (s *liveScreen) isTerminal() bool {
	width, height := s.size()
	return width > 0 && height > 0
}

// open changes to the alternate screen and hides the cursor.
func (s *liveScreen) open() { fmt.Fprint(s.to, "\x1b[?1049h\x1b[?25l") }

func (s *liveScreen) close() { fmt.Fprint(s.to, "\x1b[?25h\x1b[?1049l") }

// draw replaces the lines on the screen. content gets the number of lines that fit; what is too long is cut off.
func (s *liveScreen) draw(content func(lines int) []string) {
	width, height := s.size()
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

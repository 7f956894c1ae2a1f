package program

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// The last line of a program arrives although the log is slow, and another process keeps the pipe open.
func TestLastOutputWithSlowLog(t *testing.T) {
	last := ""
	o, err := newOutput(func(line string) {
		if last = line; line == "first" {
			time.Sleep(3 * outputDelay)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	defer o.writer.Close()
	if _, err := o.writer.WriteString("first\n" + strings.Repeat("x", lineMax) + "\nout of memory\n"); err != nil {
		t.Fatal(err)
	}
	if o.close(); last != "out of memory" {
		t.Errorf("the last line is %.20q", last)
	}
}

func TestLinesOfOutput(t *testing.T) {
	f := func(text string, want ...string) {
		t.Helper()
		var got []string
		o, err := newOutput(func(line string) { got = append(got, line) })
		if err == nil {
			_, err = o.writer.WriteString(text)
		}
		if err != nil {
			t.Fatal(err)
		}
		o.writer.Close()
		if o.close(); !slices.Equal(got, want) {
			t.Errorf("got %d lines, want %d: %.20q", len(got), len(want), got)
		}
	}
	full := strings.Repeat("x", lineMax)
	f("a\n\nb", "a", "", "b")
	f(full+"\n"+full+"\r\n", full, full)
	f(full+full+"y", full, full, "y")
	f(full[1:]+"€\n", full[1:], "€")
	f("\x1b[1;32mLOG\x1b[m \x1b[38:5:3m[app]\x1b[0m [0m\n", "LOG [app] [0m")
	f("\x1b[2Jm \x1b[>4;2m \x1b[3", "\x1b[2Jm \x1b[>4;2m \x1b[3")
}

package perkey

import (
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

package perkey

import (
	"bufio"
	"errors"
	"os"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"
	"unicode/utf8"

	"github.com/stead-io/stead/api"
)

// Limits of a program's output. A key that writes more cannot fill the node's log.
const (
	lineMax        = api.KeyLogLengthMax // bytes; a longer line continues in the next entry
	linesPerWindow = 500
	outputWindow   = 10 * time.Second
	// linesKept is how many of the last lines a failed start of a release keeps. The warning about a crash repeats linesRepeated.
	linesKept, linesRepeated = 40, 5
	// outputDelay is how long more output is awaited after a program has ended. Then up to restMax bytes are read that are in the pipe.
	outputDelay = 100 * time.Millisecond
	restMax     = 1 << 20
)

// colorCode matches a sequence that only sets a color or a style: SGR in ECMA-48.
var colorCode = regexp.MustCompile(`\x1b\[[0-9;:]*m`)

// output reads what a program writes to stdout and stderr.
type output struct {
	reader, writer *os.File
	done           chan struct{}
	rest           int // bytes that were read after outputDelay

	mu   sync.Mutex
	last []string
}

// newOutput passes each line to keep, without color codes.
func newOutput(keep func(line string)) (*output, error) {
	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	o := &output{reader: reader, writer: writer, done: make(chan struct{})}
	go o.copy(keep)
	return o, nil
}

func (o *output) copy(keep func(line string)) {
	defer close(o.done)
	lines := bufio.NewScanner(o)
	for lines.Split(splitLines); lines.Scan(); {
		line := colorCode.ReplaceAllLiteralString(lines.Text(), "")
		keep(line)
		o.mu.Lock()
		o.last = append(o.last[max(0, len(o.last)+1-linesKept):], line)
		o.mu.Unlock()
	}
}

// splitLines is bufio.ScanLines, except that it cuts a long line between two characters.
func splitLines(data []byte, atEOF bool) (advance int, line []byte, err error) {
	advance, line, err = bufio.ScanLines(data, atEOF)
	if len(line) <= lineMax && (advance > 0 || len(data) <= lineMax+len("\r")) {
		return advance, line, err
	}
	end := lineMax
	for end > lineMax-utf8.UTFMax && !utf8.RuneStart(data[end]) {
		end--
	}
	return end, data[:end], nil
}

// logLine keeps a line of the key's program, and logs it unless the key has written too many, also by earlier programs.
func (a *activation) logLine(line string) {
	if a.trial != nil {
		return
	}
	a.log.Add(api.KeyLogLine{Release: a.run.Release.Number, Text: line})
	switch count := a.keeper.recent.addLine(a.slot, a.key); {
	case count <= linesPerWindow:
		a.config.Logger.Info("output", "key", string(a.key), "line", line)
	case count == linesPerWindow+1:
		a.config.Logger.Warn("a key's program writes too much; lines are left out", "key", string(a.key), "for_at_most", outputWindow)
	}
}

// Read reads the pipe. Go refuses that after the deadline even if there is data, which would lose a program's last words on a busy node.
func (o *output) Read(p []byte) (int, error) {
	n, err := o.reader.Read(p)
	if !errors.Is(err, os.ErrDeadlineExceeded) || o.rest >= restMax {
		return n, err
	}
	if raw, err := o.reader.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { n, _ = syscall.Read(int(fd), p) }) // does not block
	}
	if n <= 0 {
		return 0, err
	}
	o.rest += n
	return n, nil
}

// close returns when the output has been logged.
func (o *output) close() {
	_ = o.reader.SetReadDeadline(time.Now().Add(outputDelay))
	<-o.done
	_ = o.reader.Close()
}

// lastOutput returns the last lines that the key's program has written.
func (a *activation) lastOutput(lines int) string {
	if a.program == nil || a.program.output == nil {
		return ""
	}
	o := a.program.output
	o.mu.Lock()
	defer o.mu.Unlock()
	return strings.Join(o.last[max(0, len(o.last)-lines):], "\n")
}

package program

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

const (
	// LinesKept is how many of its last lines a program keeps.
	LinesKept = 40
	lineMax   = api.KeyLogLengthMax // bytes; a longer line continues in the next entry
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
		o.last = append(o.last[max(0, len(o.last)+1-LinesKept):], line)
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

// LastOutput returns the last lines that the program has written. It may be called on nil.
func (p *Program) LastOutput(lines int) string {
	if p == nil || p.output == nil {
		return ""
	}
	return p.output.lastLines(lines)
}

func (o *output) lastLines(lines int) string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return strings.Join(o.last[max(0, len(o.last)-lines):], "\n")
}

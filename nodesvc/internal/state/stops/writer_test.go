//go:build linux

package stops

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// buildWriter compiles testdata/writer.c, and returns the program's path. flags can name another SQLite than the system's.
func buildWriter(t *testing.T, flags ...string) string {
	if exec.Command("cc", append(flags, "-E", "-include", "sqlite3.h", "-")...).Run() != nil {
		t.Skip("a C compiler or sqlite3.h is not installed")
	}
	program := filepath.Join(t.TempDir(), "writer")
	build := exec.Command("cc", append(flags, "-Wall", "-Wextra", "-Werror", "-o", program, "testdata/writer.c", "-lsqlite3")...)
	build.Stderr = os.Stderr
	check(t, build.Run())
	return program
}

// writer is a process with SQLite. A new one replaces it when it is killed.
type writer struct {
	t       *testing.T
	input   io.Writer
	output  *bufio.Reader
	pid     int
	version string
	hasRun  bool
}

// progress is how far a writer is.
type progress struct {
	isStopped bool
	done      int // statements
}

func startWriter(t *testing.T, program string) *writer {
	command := exec.Command(program)
	command.Stderr, command.Env = os.Stderr, []string{"LD_BIND_NOW=1"} // or each new process looks SQLite's functions up again
	input, err := command.StdinPipe()
	output, outputErr := command.StdoutPipe()
	check(t, err, outputErr, command.Start())
	t.Cleanup(func() { check(t, input.Close(), command.Wait()) })
	w := &writer{t: t, input: input, output: bufio.NewReader(output)}
	w.read(&w.pid, &w.version)
	return w
}

func (w *writer) send(fields ...string) {
	_, err := fmt.Fprintln(w.input, strings.Join(fields, "\t"))
	check(w.t, err)
}

func (w *writer) read(fields ...any) {
	line, readErr := w.output.ReadString('\n')
	if _, err := fmt.Sscanln(line, fields...); err != nil {
		w.t.Fatalf("the writer says %q: %v", line, errors.Join(readErr, err))
	}
}

func (w *writer) await() (p progress) {
	var state string
	w.read(&state, &p.done)
	p.isStopped = state == "stopped"
	return p
}

// run returns when the writer has run the statements, or has made stop system calls.
func (w *writer) run(path string, stop int, statements ...string) progress {
	w.hasRun = true
	w.send(append([]string{"run", fmt.Sprint(stop), path}, statements...)...)
	return w.await()
}

// resume has a writer that was stopped run the rest.
func (w *writer) resume() {
	w.send()
	w.await()
}

// pages returns the database as a writer reads it that has run all its statements.
func (w *writer) pages() []byte {
	var size int
	w.send("pages")
	w.read(&size)
	pages := make([]byte, size)
	_, err := io.ReadFull(w.output, pages)
	check(w.t, err)
	return pages
}

func (w *writer) kill() {
	if w.hasRun {
		check(w.t, syscall.Kill(w.pid, syscall.SIGKILL))
		w.read(&w.pid, &w.version)
		w.hasRun = false
	}
}

func check(t *testing.T, errs ...error) {
	if err := errors.Join(errs...); err != nil {
		t.Helper()
		t.Fatal(err)
	}
}

//go:build linux && stops

package stops

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"testing"
)

// writers is testdata/writer.py. Its child processes have names.
type writers struct {
	t       *testing.T
	input   *json.Encoder
	output  *json.Decoder
	version string
}

// progress is how far a process is.
type progress struct {
	IsStopped      bool
	Done           int // statements
	Version, Error string
}

func startWriters(t *testing.T, python string) *writers {
	command := exec.Command(python, "-S", "testdata/writer.py") // without site packages, there is less to fork
	command.Stderr = os.Stderr
	input, err := command.StdinPipe()
	output, outputErr := command.StdoutPipe()
	check(t, err, outputErr, command.Start())
	t.Cleanup(func() { check(t, input.Close(), command.Wait()) })
	w := &writers{t: t, input: json.NewEncoder(input), output: json.NewDecoder(output)}
	w.version = w.read().Version
	return w
}

func (w *writers) read() (p progress) {
	w.t.Helper()
	if check(w.t, w.output.Decode(&p)); p.Error != "" {
		w.t.Fatal(p.Error)
	}
	return p
}

func (w *writers) do(command map[string]any) progress {
	w.t.Helper()
	check(w.t, w.input.Encode(command))
	return w.read()
}

// once runs statements on a connection of their own.
func (w *writers) once(path string, statements ...string) {
	w.do(map[string]any{"command": "once", "name": "", "path": path, "statements": statements})
}

// start returns when a new process has run the statements, or has made stop system calls.
func (w *writers) start(name, path string, stop int, statements ...string) progress {
	w.t.Helper()
	return w.do(map[string]any{"command": "start", "name": name, "path": path, "statements": statements, "stop": stop})
}

// resume has a process that was stopped run the rest.
func (w *writers) resume(name string) { w.do(map[string]any{"command": "send", "name": name}) }

// pages returns the database as a process reads it that has run all its statements.
func (w *writers) pages(name, scratch string) []byte {
	w.do(map[string]any{"command": "send", "name": name, "path": scratch})
	pages, err := os.ReadFile(scratch)
	check(w.t, err, os.Remove(scratch))
	return pages
}

func (w *writers) kill(name string) { w.do(map[string]any{"command": "kill", "name": name}) }

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// Package logs records what a test's processes log, and fails the test if a line holds a key twice: readers of JSON would
// drop one of the two values.
package logs

import (
	"bytes"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"testing"
)

// Recorder keeps the lines of one process, from debug on. They also go to the test's output.
type Recorder struct {
	t testing.TB

	mu    sync.Mutex
	lines []Line
	ended bool // the test has
}

// Line is one line of a log. Fields holds the values of top-level keys, groups as maps.
type Line struct {
	Level   slog.Level
	Message string
	Fields  map[string]any
}

// New returns an empty Recorder. It ignores what is logged after the test: a library's goroutine may outlive its process.
func New(t testing.TB) *Recorder {
	r := &Recorder{t: t}
	t.Cleanup(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.ended = true
	})
	return r
}

// Logger writes to the recorder.
func (r *Recorder) Logger() *slog.Logger {
	return slog.New(slog.NewJSONHandler(r, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// From returns the lines at a level and above, in order.
func (r *Recorder) From(level slog.Level) []Line {
	r.mu.Lock()
	defer r.mu.Unlock()
	var lines []Line
	for _, line := range r.lines {
		if line.Level >= level {
			lines = append(lines, line)
		}
	}
	return lines
}

// Write takes one line from slog's JSON handler.
func (r *Recorder) Write(line []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended {
		return len(line), nil
	}
	if key, found := repeatedKey(line); found {
		r.t.Errorf("the key %q occurs twice in the log line %s", key, line)
	}
	var parsed struct {
		Level   slog.Level `json:"level"`
		Message string     `json:"msg"`
	}
	fields := make(map[string]any)
	if err := errors.Join(json.Unmarshal(line, &parsed), json.Unmarshal(line, &fields)); err != nil {
		r.t.Errorf("cannot parse the log line %s: %v", line, err)
	}
	r.lines = append(r.lines, Line{Level: parsed.Level, Message: parsed.Message, Fields: fields})
	return r.t.Output().Write(line)
}

// repeatedKey returns a key that occurs twice in one object of a JSON document.
func repeatedKey(document []byte) (key string, found bool) {
	return repeatedIn(json.NewDecoder(bytes.NewReader(document)))
}

// repeatedIn reads one value.
func repeatedIn(decoder *json.Decoder) (key string, found bool) {
	token, err := decoder.Token()
	if err != nil {
		return "", false
	}
	delimiter, isDelimiter := token.(json.Delim)
	if !isDelimiter {
		return "", false
	}
	seen := make(map[string]bool)
	for decoder.More() {
		if delimiter == '{' {
			token, err := decoder.Token()
			name, isKey := token.(string)
			if err != nil || !isKey {
				return "", false
			}
			if seen[name] {
				return name, true
			}
			seen[name] = true
		}
		if key, found := repeatedIn(decoder); found {
			return key, true
		}
	}
	_, _ = decoder.Token() // the end of the object or list
	return "", false
}

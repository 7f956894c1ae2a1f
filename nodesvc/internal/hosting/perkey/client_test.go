//go:build linux

package perkey

import (
	"archive/tar"
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/tests/solo"
)

const photoSize = 256 << 10

var photo = strings.Repeat("p", photoSize)

type response struct {
	*httptest.ResponseRecorder
	rig *rig
}

// newRequest takes a line such as "GET /path", and fields such as "Name: value".
func newRequest(ctx context.Context, key, line, body string, fields ...string) *http.Request {
	method, path, _ := strings.Cut(line, " ")
	request := httptest.NewRequestWithContext(ctx, method, path, strings.NewReader(body))
	request.Header.Set(api.HeaderKey, key)
	for _, field := range fields {
		name, value, _ := strings.Cut(field, ": ")
		request.Header.Set(name, value)
	}
	return request
}

func (r *rig) do(request *http.Request) (got response) {
	got = response{httptest.NewRecorder(), r}
	defer func() {
		if cause := recover(); cause != nil && cause != http.ErrAbortHandler {
			panic(cause)
		}
	}()
	r.handler.ServeHTTP(got.ResponseRecorder, request)
	return got
}

func (r *rig) send(key, line, body string, fields ...string) response {
	return r.do(newRequest(r.t.Context(), key, line, body, fields...))
}

// succeed returns the body of a response that must have the status 200.
func (r *rig) succeed(key, line, body string) string {
	r.t.Helper()
	return r.send(key, line, body).want(http.StatusOK, "")
}

// begin returns when a request waits in its program. leave is the end of its client.
func (r *rig) begin(key, line string, fields ...string) (ended <-chan struct{}, leave func()) {
	r.succeed(key, "GET /", "")
	ctx, cancel := context.WithCancel(r.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.do(newRequest(ctx, key, line, "", fields...))
	}()
	synctest.Wait()
	return done, func() {
		cancel()
		<-done
	}
}

// sendAsProxy sends a request for acme, and leaves after a time.
func (r *rig) sendAsProxy(line string, timeout time.Duration, fields ...string) response {
	from := api.HeaderNode + ": " + string(solo.Node)
	clock, err := strconv.ParseInt(r.send("acme", "POST /", "", from).Header().Get(api.HeaderClock), 10, 64) // the guard sends it back
	r.check(err)
	ctx, cancel := context.WithTimeout(r.t.Context(), timeout)
	defer cancel()
	return r.do(newRequest(ctx, "acme", line, "", append(fields, from, fmt.Sprint(api.HeaderExpires, ": ", clock+timeout.Milliseconds()))...))
}

// want returns the body of a response that must have a status and a text.
func (got response) want(status int, text string) string {
	got.rig.t.Helper()
	if got.Code != status || !strings.Contains(got.Body.String(), text) {
		got.rig.t.Fatalf("got %d %.300s, want %d %s", got.Code, got.Body, status, text)
	}
	return got.Body.String()
}

func (got response) wantCode(code api.Code) {
	got.rig.t.Helper()
	got.want(api.Codes[code].Status, string(code))
}

type storedFile struct {
	content  string
	modified time.Time
}

// stored returns the files that are replicated of a key.
func (r *rig) stored(key string) map[string]storedFile {
	r.t.Helper()
	stored, err := r.Export(r.t.Context(), []byte(key))
	r.check(err)
	defer stored.Close()
	var archive bytes.Buffer
	r.check(stored.WriteArchive(&archive))
	files := make(map[string]storedFile)
	for reader := tar.NewReader(&archive); ; {
		header, err := reader.Next()
		if err == io.EOF {
			return files
		}
		r.check(err)
		content, _ := io.ReadAll(reader)
		files[header.Name] = storedFile{string(content), header.ModTime}
	}
}

func (r *rig) wantStored(key, name, want string) {
	r.t.Helper()
	if got := r.stored(key)[name].content; got != want {
		r.t.Errorf("the replicas have %.50q as %s of %s, want %.50q", got, name, key, want)
	}
}

func (r *rig) keyState(key string) nodesvc.KeyState {
	r.t.Helper()
	state, err := r.store.Key(r.slot(key), []byte(key))
	r.check(err)
	return state
}

// logOf returns the lines about one kind of event in a key's log.
func (r *rig) logOf(key string, event api.KeyLogEvent) (text string) {
	r.t.Helper()
	log, err := r.Logs.Lines(r.slot(key), []byte(key), time.Time{}, "", api.KeyLogLinesMax)
	r.check(err)
	for _, line := range log.Lines {
		if line.Event == event {
			text += line.Text + "\n"
		}
	}
	return text
}

func (r *rig) wantAwake(want int) {
	r.t.Helper()
	synctest.Wait()
	if report := r.Report(); report.Awake != want {
		r.t.Fatalf("%d programs run, want %d", report.Awake, want)
	}
}

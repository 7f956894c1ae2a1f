package shell

import (
	"context"
	"fmt"
	"io"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey"
)

const (
	withPipes    = `{"command":["sh"]}`
	withTerminal = `{"command":["sh"],"size":{"rows":24,"columns":80}}`
)

func TestInvalidRequests(t *testing.T) {
	f := func(line, want string) {
		t.Helper()
		err := Serve(httptest.NewRecorder(), httptest.NewRequest("POST", "/", strings.NewReader(line)), nil)
		if api.CodeOf(err) != api.CodeInvalid || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", line, err, want)
		}
	}
	f(``, "no first line")
	f(`{}`, "a command has")
	f(`{"command":["sh"],"user":"root"}`, "user")
	f(`{"command":["sh"],"term":"a\u0000b"}`, "TERM")
	f(`{"command":["sh"],"size":{"rows":-1}}`, "rows")
}

// TestCommandIsKilled: the client sends a line after ten minutes, and goes after an hour.
func TestCommandIsKilled(t *testing.T) {
	f := func(first, line, want string, isWarned bool) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			body, lines := io.Pipe()
			go func() {
				fmt.Fprintln(lines, first)
				time.Sleep(10 * time.Minute)
				fmt.Fprintln(lines, line)
				time.Sleep(50 * time.Minute)
				lines.Close()
			}()
			w, began := httptest.NewRecorder(), time.Now()
			err := Serve(w, httptest.NewRequest("POST", "/", body), func(ctx context.Context, _ perkey.Command) (int, error) {
				<-ctx.Done()
				return 0, fmt.Errorf("%v: %w", time.Since(began), context.Cause(ctx))
			})
			time.Sleep(time.Hour)
			got := w.Body.String()
			if err != nil || !strings.Contains(got, want) || strings.Contains(got, `"stderr"`) != isWarned {
				t.Errorf("%s: %v, %s, want %s", line, err, strings.ReplaceAll(got, "{}\n", ""), want)
			}
		})
	}
	f(withTerminal, `{}`, "15m0s: it has had no input", true)
	f(withTerminal, `{"size":{"rows":1,"columns":1}}`, "15m0s: it has had no input", true)
	f(withTerminal, `{"eof":true}`, "15m0s: it has had no input", true)
	f(withTerminal, `{"stdin":"eA=="}`, "25m0s: it has had no input", true)
	f(withPipes, `{"stdin":"eA=="}`, "25m0s: it has had no input", true)
	f(withPipes, `{"eof":true}`, "1h0m0s: context canceled", false)
	f(withPipes, `{"stdin":"e`, "10m0s: its input is malformed", false)
}

// TestLateReaderGetsAllOutput: the node may stall for longer than outputDelay, while the command's last output waits.
func TestLateReaderGetsAllOutput(t *testing.T) {
	for _, size := range []*api.WindowSize{nil, {}} {
		var s streams
		defer s.close()
		if err := s.open(size); err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(s.theirs[1], "last")
		_, _ = s.theirs[1].Close(), s.ours[1].SetReadDeadline(time.Now())
		got := ""
		if s.copyOutput(s.ours[1], func(data []byte) { got += string(data) }); got != "last" {
			t.Errorf("with the size %v: got %q", size, got)
		}
	}
}

//go:build linux

package sidecar

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// failures returns the lines about failed requests in a key's log.
func (p perKey) failures(key string) (text string) {
	p.t.Helper()
	log, err := p.sidecar.programs().Logs.Lines(p.slot(key), []byte(key), time.Time{}, "", api.KeyLogLinesMax)
	if err != nil {
		p.t.Fatal(err)
	}
	for _, line := range log.Lines {
		if line.Event == api.KeyLogFailed {
			text += line.Text + "\n"
		}
	}
	return text
}

func TestFailedRequestsInLog(t *testing.T) {
	p := openPerKey(t, func(*Config) {}, "acme")
	p.send("acme", "/write/fails", "", "X-Request-Id: sound")
	p.send("acme", "/crash/page?token=private", "", "X-Request-Id: first")
	for range 20 {
		p.send("acme", "/", "", "X-Request-Id: script")
	}
	p.send("acme", "/", "", "X-Request-Id: visitor", "Accept: text/html")
	log := p.failures("acme")
	for text, want := range map[string]int{
		"sound": 0, "private": 0, "request first (POST /crash/page)": 1, "write_undone": 1, "request script": 9, "left out": 1, "request visitor": 1,
	} {
		if got := strings.Count(log, text); got != want {
			t.Errorf("the log has %q %d times, want %d:\n%s", text, got, want, log)
		}
	}
	p.send("unknown", "/", "", "X-Request-Id: stray")
	p.want(p.operate("DELETE", KeyPath, "acme", ""), http.StatusOK, "deleted")
	if left := p.failures("unknown") + p.failures("acme"); left != "" {
		t.Errorf("keys that do not exist have a log:\n%s", left)
	}
}

// TestTimeoutInLog: a request that times out has failed, and one whose client leaves has not.
func TestTimeoutInLog(t *testing.T) {
	f := frozen{perKey: openPerKey(t, nil, "acme")}
	mark := filepath.Join(f.succeed("acme", "/env/DATA", ""), "mark")
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	request, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+f.sidecar.Addr()+"/hang/mark", nil)
	request.Header = http.Header{api.HeaderKey: {"acme"}, "X-Request-Id": {"impatient"}}
	go func() {
		if response, err := http.DefaultClient.Do(request); err == nil {
			_ = response.Body.Close()
		}
	}()
	wait.For(t, "the request in the program", func() bool { _, err := os.Stat(mark); return err == nil })
	leave()

	f.readClock()
	wait.For(t, "the timeout in the log", func() bool {
		f.timeOut("/hang/mark")
		return strings.Contains(f.failures("acme"), "request late (POST /hang/mark) has failed: it has timed out")
	})
	if log := f.failures("acme"); strings.Contains(log, "impatient") {
		t.Error(log)
	}
}

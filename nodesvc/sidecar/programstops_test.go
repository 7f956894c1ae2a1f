//go:build linux

package sidecar

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// begin sends a request, and returns its connection without reading from it.
func (p perKey) begin(key, path string) net.Conn {
	p.t.Helper()
	conn, err := net.Dial("tcp", p.sidecar.Addr())
	if err == nil {
		p.t.Cleanup(func() { _ = conn.Close() })
		_, err = conn.Write([]byte("POST " + path + " HTTP/1.1\r\nHost: test\r\nContent-Length: 0\r\n" + api.HeaderKey + ": " + key + "\r\n\r\n"))
	}
	if err != nil {
		p.t.Fatal(err)
	}
	return conn
}

// hang returns when a request is in the key's program, which does not respond.
func (p perKey) hang(key string) net.Conn {
	arrived := filepath.Join(p.t.TempDir(), "arrived")
	conn := p.begin(key, "/hang/"+arrived)
	wait.NoError(p.t, func() error { _, err := os.Stat(arrived); return err })
	return conn
}

// TestDownloadHoldsUpNoStop: a client that does not read keeps no program from its SIGTERM.
func TestDownloadHoldsUpNoStop(t *testing.T) {
	tier.Long(t)
	p := openPerKey(t, func(c *Config) { c.StopTimeout = time.Hour }, "acme")
	if _, err := p.begin("acme", "/download").Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	p.want(p.operate("POST", KeyRestartPath, "acme", ""), http.StatusOK, "restarted")
	if p.stored("acme")["saved"] == "" {
		t.Error("the program has not saved")
	}
}

// TestUploadHoldsUpNoStop: nor does a client that does not send. It learns that the program may have kept a part.
func TestUploadHoldsUpNoStop(t *testing.T) {
	tier.Long(t)
	p := openPerKey(t, func(c *Config) { c.StopTimeout = time.Hour }, "acme")
	conn, err := net.Dial("tcp", p.sidecar.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, _ = io.WriteString(conn, "POST / HTTP/1.1\r\nHost: test\r\nExpect: 100-continue\r\nContent-Length: 9\r\n"+api.HeaderKey+": acme\r\n\r\n")
	responses := bufio.NewReader(conn)
	if _, err := http.ReadResponse(responses, nil); err != nil { // the program has begun to read
		t.Fatal(err)
	}
	p.want(p.operate("POST", KeyRestartPath, "acme", ""), http.StatusOK, "restarted")
	got, err := http.ReadResponse(responses, nil)
	if err != nil {
		t.Fatal(err)
	}
	if body, _ := io.ReadAll(got.Body); !strings.Contains(string(body), string(api.CodeOutcomeUnknown)) || p.stored("acme")["saved"] == "" {
		t.Errorf("%d %s, %v", got.StatusCode, body, p.stored("acme"))
	}
}

// TestRequestHoldsUpNoStop: when the sidecar stops, its time is for the program, and not for a request that does not end.
func TestRequestHoldsUpNoStop(t *testing.T) {
	tier.Long(t)
	p := openPerKey(t, func(c *Config) { c.StopTimeout = time.Hour }, "acme")
	dir := p.succeed("acme", "/env/DATA", "")
	p.hang("acme")
	ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
	defer cancel()
	err := p.sidecar.Close(ctx)
	if _, statErr := os.Stat(filepath.Join(dir, "saved")); err != nil || statErr != nil {
		t.Error(err, statErr)
	}
}

// TestKilledProgramFailsTheStop: what a program has not saved in time is lost, so the stop was not clean.
func TestKilledProgramFailsTheStop(t *testing.T) {
	p := openPerKey(t, func(c *Config) { c.StopTimeout = 100 * time.Millisecond }, "acme")
	p.succeed("acme", "/write/stubborn", "")
	if err := p.sidecar.Close(t.Context()); err == nil || !strings.Contains(err.Error(), "was killed") {
		t.Error(err)
	}
	p.sidecar.closeErr = nil // the test closes it once more
}

// TestAbandonedRequestKeepsProgram: a program may go on with a request whose client has gone, so it is not idle.
func TestAbandonedRequestKeepsProgram(t *testing.T) {
	p := openPerKey(t, func(c *Config) { c.PerKey.AwakeMax, c.PerKey.Idle = 1, 100*time.Millisecond }, "acme", "bob")
	_ = p.hang("acme").Close()
	if wait.Within(time.Second, func() bool { return p.send("bob", "/", "").status != http.StatusServiceUnavailable }) {
		t.Error("the program has made room for another key")
	}
}

// TestAlarmOutlastsItsWake: a program that schedules its alarm at each start gets the one that has woken it.
func TestAlarmOutlastsItsWake(t *testing.T) {
	p := openPerKey(t, nil, "acme")
	p.succeed("acme", "/write/alarm", `{"in": 3600, "path": "/"}`)
	p.want(p.operate("POST", KeyRestartPath, "acme", ""), http.StatusOK, "restarted")
	alarm := api.Alarm{Name: "own", At: time.Now(), Method: http.MethodPost, Path: "/write/woken", Body: "yes"}
	if err := p.sidecar.node.Alarms.Schedule(t.Context(), []byte("acme"), alarm); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the alarm", func() bool { return p.stored("acme")["woken"] == "yes" })
}

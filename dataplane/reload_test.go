package dataplane

import (
	"bufio"
	"encoding/json"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/wait"
)

// TestReload checks that new settings apply to the next request, also on existing connections, and that the address
// does not change.
func TestReload(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	defer close(release)
	node := startNode(t, func(conn net.Conn, _ int, request received) bool {
		if strings.HasPrefix(request.raw, "GET /kv/slow") {
			<-release
		}
		_, err := io.WriteString(conn, okResponse)
		return err == nil
	})
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), patient, func(c *Config) { c.Origin = Origin{File: "first"} })
	conn := dial(t, proxy)
	expectStatus := func(conn net.Conn, data string, want int) {
		t.Helper()
		_, _ = io.WriteString(conn, data)
		if response, body := readResponse(t, bufio.NewReader(conn)); response.StatusCode != want {
			t.Errorf("got %s %s, want %d", response.Status, body, want)
		}
	}
	expectLastStatus := func(data string, want int) {
		t.Helper()
		conn := dial(t, proxy)
		expectStatus(conn, data, want)
		_ = conn.Close() // or the proxy waits for the client to do so
		wait.For(t, "the end of the second connection", func() bool { return proxy.server.Clients() == 1 })
	}
	const put = "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 5\r\n\r\nhello"
	expectStatus(conn, put, 200)
	next := proxy.settings.initial
	next.Deadline, next.BodyMax, next.Connections, next.Listen = 2*time.Second, 4, 2, "127.0.0.1:1"
	next.HeadMax = headMaxMin
	next.Origin = Origin{File: "second", Waiting: []string{"listen"}}
	if err := proxy.Reload(next); err != nil {
		t.Fatal(err)
	}
	expectStatus(conn, "GET /kv/slow HTTP/1.1\r\nHost: h\r\n\r\n", 504)
	next.Deadline = proxy.settings.initial.Deadline
	if err := proxy.Reload(next); err != nil {
		t.Fatal(err)
	}
	expectLastStatus(put, 413)
	if proxy.settings.current().Listen != proxy.settings.initial.Listen || shownConfig(t, proxy).Waiting[0] != "listen" {
		t.Error("the address changed")
	}

	expectLastStatus("GET /kv/a HTTP/1.1\r\nHost: h\r\nA: "+strings.Repeat("x", headMaxMin)+"\r\n\r\n", 431)
	expectStatus(dial(t, proxy), getA, 200)
	if got, closed := listen(t, dial(t, proxy)); !strings.HasPrefix(got, "HTTP/1.1 503") || !closed {
		t.Errorf("a connection over the new limit got %q, closed %v", got, closed)
	}
	next.Connections = 3
	if err := proxy.Reload(next); err != nil {
		t.Fatal(err)
	}
	expectStatus(dial(t, proxy), getA, 200)
}

// TestReloadConnectionsPerAddress checks that a new limit counts only the connections that begin after it.
func TestReloadConnectionsPerAddress(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())))
	first := dial(t, proxy)
	expectStatus := func(conn net.Conn, want string) {
		t.Helper()
		_, _ = io.WriteString(conn, getA)
		if response, body := readResponse(t, bufio.NewReader(conn)); response.Status != want {
			t.Errorf("got %s %s, want %s", response.Status, body, want)
		}
	}
	expectStatus(first, "200 OK")
	next := proxy.settings.initial
	next.ConnectionsPerAddress = 1
	if err := proxy.Reload(next); err != nil {
		t.Fatal(err)
	}
	second := dial(t, proxy)
	expectStatus(second, "200 OK")
	expectStatus(first, "200 OK")
	if got, closed := talk(t, proxy, getA); !strings.HasPrefix(got, "HTTP/1.1 503 ") || !closed {
		t.Errorf("a third connection got %q, closed %v", got, closed)
	}
}

// TestReloadRefused checks that invalid settings change nothing, and that GET /v1/config shows the error.
func TestReloadRefused(t *testing.T) {
	t.Parallel()
	proxy, _ := start(t, ringOf(t, 1, 1), func(c *Config) {
		c.Origin = Origin{File: "proxy.conf", Settings: []Setting{{"deadline", "10s", "default"}}}
	})
	before := shownConfig(t, proxy)
	if before.File != "proxy.conf" || len(before.Settings) != 1 || before.Refused != "" || time.Since(before.Loaded) > wait.Limit {
		t.Errorf("the configuration is %+v", before)
	}
	metric(t, proxy, "stead_proxy_config_reload_refused 0")
	next := proxy.settings.initial
	next.BodyMax, next.Deadline = 7, -1
	err := proxy.Reload(next)
	if err == nil || proxy.settings.current() != &proxy.settings.initial {
		t.Fatalf("got %v, and the settings are %+v", err, proxy.settings.current())
	}
	proxy.RecordReloadError(err)
	if after := shownConfig(t, proxy); !strings.Contains(after.Refused, "deadline") || !after.Loaded.Equal(before.Loaded) {
		t.Errorf("the configuration is %+v", after)
	}
	metric(t, proxy, "stead_proxy_config_reload_refused 1")
	if err := proxy.Reload(proxy.settings.initial); err != nil {
		t.Fatal(err)
	}
	if after := shownConfig(t, proxy); after.Refused != "" || after.Loaded.Equal(before.Loaded) {
		t.Errorf("the configuration is %+v", after)
	}
	metric(t, proxy, "stead_proxy_config_reload_refused 0")
}

// shownConfig returns the response to GET /v1/config.
func shownConfig(t *testing.T, proxy *Proxy) (shown configReport) {
	t.Helper()
	status, body := get(t, proxy, "/v1/config")
	if err := json.Unmarshal([]byte(body), &shown); err != nil || status != 200 {
		t.Fatalf("%d %s: %v", status, body, err)
	}
	return shown
}

// metric checks that /metrics has a line.
func metric(t *testing.T, proxy *Proxy, line string) {
	t.Helper()
	if _, body := get(t, proxy, "/metrics"); !strings.Contains(body, "\n"+line+"\n") {
		t.Errorf("the metrics lack %q", line)
	}
}

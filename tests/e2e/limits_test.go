//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// limitResult returns the code of a response that has Retry-After, and otherwise its status.
func limitResult(t *testing.T, method, url, body string, header ...string) string {
	got, err := try(t.Context(), method, url, []byte(body), header...)
	if err != nil {
		return err.Error()
	}
	var problem api.Problem
	if json.Unmarshal(got.body, &problem) == nil && got.header.Get("Retry-After") != "" {
		return fmt.Sprint(got.status, " ", problem.Code)
	}
	return fmt.Sprint(got.status / 100 * 100)
}

// TestLimitsOfAlarms: what a client stores in alarms counts, and it can always read and delete them.
func TestLimitsOfAlarms(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Nodes: 1, State: api.StateManaged, Replicas: 1, ControlArgs: []string{"--slots", "256"}})
	f := func(method, key, name, want string) {
		t.Helper()
		alarm := map[string]string{"PUT": fmt.Sprintf(`{"in": 9000, "path": "/kv/%s", "body": "%2000s"}`, key, "")}[method]
		if got := limitResult(t, method, "http://"+c.ProxyAddrs[0]+"/.stead/alarms/"+name+"?key="+key, alarm); got != want {
			t.Errorf("%s %s of %s: %s, want %s", method, name, key, got, want)
		}
	}
	stead(t, c, "keys", "limit", "busy", "--rate", "1/h")
	stead(t, c, "keys", "limit", "large", "--bytes", "1KiB")
	for key, refusal := range map[string]string{"busy": "429 rate_limited", "large": "507 key_full", "unpaid": "503 key_suspended"} {
		if f("PUT", key, "first", "200"); key == "unpaid" {
			stead(t, c, "keys", "suspend", key)
		}
		f("PUT", key, "second", refusal)
		f("GET", key, "first", "200")
		f("DELETE", key, "first", "200")
	}
	f("PUT", "large", "second", "200")
}

// TestLimitsOfKeys: limits hold when the command has returned, for each proxy, and on the node that takes over.
func TestLimitsOfKeys(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 2, Nodes: 2, State: api.StateManaged, Replicas: 2, ControlArgs: []string{"--slots", "256"}})
	sent := 0
	send := func(method, key string) string {
		sent++
		return limitResult(t, method, "http://"+c.ProxyAddrs[sent%2]+"/kv/"+key, map[string]string{"PUT": strings.Repeat("x", 2000)}[method])
	}
	f := func(method, key, want string) {
		t.Helper()
		if got := send(method, key); got != want {
			t.Errorf("%s %s: %s, want %s", method, key, got, want)
		}
	}
	stead(t, c, "keys", "limit", "--default", "--rate", "2/h", "--bytes", "1KiB")
	if output := stead(t, c, "keys", "limit", "large", "--rate", "none"); !strings.Contains(output, "1KiB (default)") {
		t.Errorf("the limits of a key:\n%s", output)
	}
	f("PUT", "large", "200")
	f("PUT", "large", "507 key_full")
	f("GET", "large", "200")
	f("DELETE", "large", "200")
	f("PUT", "large", "200")
	f("PUT", "busy", "200")
	f("GET", "busy", "200")
	f("GET", "busy", "429 rate_limited")
	stead(t, c, "keys", "limit", "busy", "--rate", "100/s")
	f("GET", "busy", "200")
	stead(t, c, "keys", "delete", "busy", "--yes")
	if output := stead(t, c, "keys", "limit"); strings.Contains(output, "busy") || !strings.Contains(output, "large") {
		t.Errorf("the limits after a key was deleted:\n%s", output)
	}

	stead(t, c, "keys", "suspend", "large", "--reason", "unpaid")
	f("GET", "large", "503 key_suspended")
	if got := limitResult(t, "GET", "http://"+c.ProxyAddrs[0]+"/metrics", "", "X-Shard-Key", "large"); got != "400" {
		t.Errorf("a path of the node itself: %s", got)
	}
	if output := stead(t, c, "keys", "suspended"); !strings.Contains(output, "by an operator: unpaid") {
		t.Errorf("the suspended keys:\n%s", output)
	}
	for _, node := range c.Nodes {
		node.Stop()
		node.Start()
		c.Settle()
		f("GET", "large", "503 key_suspended")
	}
	stead(t, c, "keys", "resume", "large")
	f("PUT", "large", "507 key_full")
	for _, bad := range []string{"a --rate 0", "a --rate 5/d", "a --bytes -1", "a --concurrency many", "--rate 5/s", "a --default --rate 5/s"} {
		if output, err := steadTry(t, c, append([]string{"keys", "limit"}, strings.Fields(bad)...)...); err == nil {
			t.Errorf("%s: %s", bad, output)
		}
	}
}

// endless is a service whose event streams and sockets end only with their clients.
func endless(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/events":
		w.Header().Set("Content-Type", "text/event-stream")
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	case "/socket":
		if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
			defer conn.Close()
			_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
			_, _ = io.Copy(conn, conn)
		}
	}
}

// openEndless returns a channel that is closed when the response has ended.
func openEndless(t *testing.T, url, key string) <-chan struct{} {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	if request.Header = (http.Header{"X-Shard-Key": {key}, api.HeaderKey: {key}}); strings.HasSuffix(url, "/socket") {
		request.Header.Set("Connection", "Upgrade")
		request.Header.Set("Upgrade", "echo")
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil || response.StatusCode > http.StatusOK {
		t.Fatal(response, err)
	}
	ended := make(chan struct{})
	t.Cleanup(func() { _ = response.Body.Close(); <-ended })
	go func() {
		defer close(ended)
		_, _ = io.Copy(io.Discard, response.Body)
	}()
	return ended
}

func hasEnded(ended <-chan struct{}) bool {
	select {
	case <-ended:
		return true
	default:
		return false
	}
}

// TestSuspensionWithoutState: it ends streams and sockets, and holds on a node that starts without the control plane.
func TestSuspensionWithoutState(t *testing.T) {
	t.Parallel()
	service := httptest.NewServer(http.HandlerFunc(endless))
	t.Cleanup(service.Close)
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, ControlArgs: []string{"--slots", "256", "--plan-delay", "100ms"}})
	address := cluster.FreeAddress(t)
	sidecar := c.Run(t, "n1", cluster.Binary(t), "sidecar", "--id", "n1", "--listen", address, "--control", c.APIs[0],
		"--data-dir", t.TempDir(), "--upstream", service.Listener.Addr().String(), "--on-down", "wait")
	proxy, node := "http://"+c.ProxyAddrs[0], "http://"+address
	c.Await("the service", func(context.Context) bool { return limitResult(t, "GET", proxy, "", "X-Shard-Key", "acme") == "200" })
	if output, err := steadTry(t, c, "keys", "limit", "acme", "--bytes", "1GiB"); err == nil || !strings.Contains(output, "does not know the sizes") {
		t.Errorf("a limit of bytes: %v %s", err, output)
	}
	stead(t, c, "keys", "limit", "--default", "--concurrency", "1")
	streams := make(map[string]<-chan struct{})
	for _, url := range []string{proxy + "/events", proxy + "/socket", node + "/events", node + "/socket"} {
		streams[url] = openEndless(t, url, "acme")
	}
	other := openEndless(t, proxy+"/events", "other")
	stead(t, c, "keys", "suspend", "acme")
	for url, ended := range streams {
		wait.For(t, "the end of "+url, func() bool { return hasEnded(ended) })
	}
	if hasEnded(other) {
		t.Error("the stream of another key has ended")
	}

	c.Static("static", service.Listener.Addr().String())
	if output := stead(t, c, "keys", "limit", "acme", "--rate", "5/s", "-o", "json"); !strings.Contains(output, "send no beats: static") {
		t.Errorf("with a static node:\n%s", output)
	}
	c.Members[0].Kill()
	sidecar.Kill()
	sidecar.Start()
	wait.For(t, "the node to refuse the key", func() bool {
		got := limitResult(t, "GET", node, "", api.HeaderKey, "acme")
		if got == "200" {
			t.Fatal("the node serves the suspended key")
		}
		return got == "503 key_suspended"
	})
}

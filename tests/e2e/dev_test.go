//go:build e2e

package e2e

import (
	"bufio"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
)

// devSummary is what `stead dev -o json` prints.
type devSummary struct {
	Control []struct {
		ID, API, DNS string
		PID          int
	}
	Proxies []struct {
		ID, URL, Admin string
		PID            int
	}
	Nodes []struct {
		ID, Address string
		PID         int
		Service     struct {
			Address, Data string
			PID           int
		}
	}
}

// dev runs `stead dev` and passes its standard output to read, with the name of a file that has its standard error.
func dev(t *testing.T, read func(stdout *bufio.Reader, logs string), args ...string) {
	t.Helper()
	command := exec.Command(cluster.Binary(t), append([]string{"dev", "--ports=free", "--verbose"}, args...)...)
	stdout, err := command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	logs, err := os.CreateTemp(t.TempDir(), "dev")
	if err != nil {
		t.Fatal(err)
	}
	command.Stderr = logs
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = command.Process.Kill() // if read failed; its children end with it
		if t.Failed() {
			content, _ := os.ReadFile(logs.Name())
			t.Logf("--- log of stead dev ---\n%s", content)
		}
	})
	read(bufio.NewReader(stdout), logs.Name())
	_ = command.Process.Signal(syscall.SIGINT)
	if err := command.Wait(); err != nil && !strings.Contains(err.Error(), "130") {
		t.Errorf("stead dev ended with %v", err)
	}
}

func readSummary(t *testing.T, stdout *bufio.Reader) devSummary {
	t.Helper()
	line, err := stdout.ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	var summary devSummary
	if err := json.Unmarshal([]byte(line), &summary); err != nil {
		t.Fatalf("%v in %q", err, line)
	}
	return summary
}

// TestDev: one command starts a cluster, and the lines it prints work as they are.
func TestDev(t *testing.T) {
	t.Parallel()
	cluster.Binary(t) // building it is not measured
	start := time.Now()
	dev(t, func(stdout *bufio.Reader, _ string) {
		var printed []string
		for {
			line, err := stdout.ReadString('\n')
			if err != nil {
				t.Fatalf("%v after %q", err, printed)
			}
			printed = append(printed, strings.TrimSpace(line))
			if strings.HasPrefix(strings.TrimSpace(line), "export STEAD_CONTROL=") {
				break
			}
		}
		logTime(t, "stead dev ready", time.Since(start))
		tried := 0
		for _, line := range printed {
			if !strings.HasPrefix(line, "curl ") {
				continue
			}
			tried++
			output, err := exec.Command("sh", "-c", strings.Replace(line, "curl ", "curl -sS --fail ", 1)).CombinedOutput()
			t.Logf("%s\n%s", line, output)
			if err != nil {
				t.Errorf("%s: %v", line, err)
			}
		}
		if tried != 2 {
			t.Errorf("%d curl lines in %q, want 2", tried, printed)
		}
	})
}

// TestDevDirectory: the data directory is all that a restart needs, on other ports too. A child that is killed is not
// restarted, the others keep serving, and all of them end with stead dev.
func TestDevDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	dev(t, func(stdout *bufio.Reader, _ string) {
		summary := readSummary(t, stdout)
		if len(summary.Control) != 3 || len(summary.Proxies) != 2 || len(summary.Nodes) != 3 || summary.Nodes[0].PID == 0 {
			t.Fatalf("got %+v", summary)
		}
		for i := range 30 {
			got := must(t, "PUT", summary.Proxies[i%2].URL+"/kv/"+string(keyNumber(i)), keyNumber(i))
			if got.status != http.StatusCreated {
				t.Fatalf("PUT: %d %s", got.status, got.body)
			}
		}
	}, "--output=json", "--data-dir", dir)
	var summary devSummary
	dev(t, func(stdout *bufio.Reader, _ string) {
		summary = readSummary(t, stdout)
		for i := range 30 {
			got := must(t, "GET", summary.Proxies[i%2].URL+"/kv/"+string(keyNumber(i)), nil)
			if got.status != http.StatusOK || string(got.body) != string(keyNumber(i)) {
				t.Fatalf("GET after a restart: %d %s", got.status, got.body)
			}
		}
		if err := syscall.Kill(summary.Control[0].PID, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		for i := range 20 {
			if got := must(t, "PUT", summary.Proxies[i%2].URL+"/kv/"+string(keyNumber(i)), nil); got.status/100 != 2 {
				t.Fatalf("with a member dead: %d %s", got.status, got.body)
			}
		}
	}, "--output=json", "--data-dir", dir)
	for _, node := range summary.Nodes {
		if conn, err := net.DialTimeout("tcp", node.Address, time.Second); err == nil {
			_ = conn.Close()
			t.Errorf("node %s still runs after stead dev ended", node.ID)
		}
	}
}

// TestGarbageToEveryPort: invalid, excessive or incomplete input gets the documented response or a closed connection,
// and everything keeps serving.
func TestGarbageToEveryPort(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 3, Proxies: 1, Nodes: 1, DNS: true})
	cluster, err := c.Client.Cluster(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ports := map[string]string{"proxy": c.ProxyAddrs[0], "admin": c.AdminAddrs[0], "node": c.NodeAddrs[0], "dns": c.DNSAddrs[0]}
	for _, member := range cluster.Members {
		ports["api "+member.Name] = strings.TrimPrefix(member.API, "http://")
		ports["raft "+member.Name] = member.Raft
	}
	garbage := map[string]string{
		"binary":    "\x00\x01\x02\xff\xfe\r\n\r\n",
		"megabyte":  strings.Repeat("A", 1<<20),
		"truncated": "GET /kv/x HTTP/1.1\r\nHost: x\r\n",
		"header":    "GET /kv/x HTTP/1.1\r\nHost: x\r\nX-Big: " + strings.Repeat("y", 1<<20) + "\r\n\r\n",
		"body":      "PUT /kv/x HTTP/1.1\r\nHost: x\r\nContent-Length: 1000\r\n\r\nshort",
		"version":   "GET / HTTP/9.9\r\nHost: x\r\n\r\n",
		"tls":       "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03",
		"raft":      "stead-raft/1 nobody\n\x00\x00\x00",
	}
	for port, address := range ports {
		for name, bytes := range garbage {
			conn, err := net.DialTimeout("tcp", address, time.Second)
			if err != nil {
				t.Fatalf("%s: %v", port, err)
			}
			_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
			_, _ = io.WriteString(conn, bytes)
			_ = conn.(*net.TCPConn).CloseWrite()
			got, err := io.ReadAll(conn)
			_ = conn.Close()
			if err != nil && strings.Contains(err.Error(), "timeout") {
				t.Errorf("%s did not close the connection after %s", port, name)
			}
			first, _, _ := strings.Cut(string(got), "\r\n")
			if strings.Contains(first, " 2") && !strings.Contains(first, "HTTP/1.1 4") {
				t.Errorf("%s accepted %s: %q", port, name, first)
			}
		}
	}
	if got := must(t, "PUT", kvURL(c.ProxyAddrs[0], []byte("after")), []byte("x")); got.status != http.StatusCreated {
		t.Fatalf("afterwards: %d %s", got.status, got.body)
	}
	got := must(t, "GET", kvURL(c.ProxyAddrs[0], []byte("x")), nil)
	if got.status != http.StatusNotFound {
		t.Fatalf("a truncated upload was stored: %d %s", got.status, got.body)
	}
}

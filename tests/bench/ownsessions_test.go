//go:build bench && linux

package bench

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// sessionServer is a kind of server from npm, with what each proxy needs to route its sessions.
type sessionServer struct {
	name    string
	setting api.Sessions
	haproxy string // lines for a stick table
}

var sessionServers = []sessionServer{
	{"mcp", "header:Mcp-Session-Id", "stick on req.hdr(mcp-session-id)\n  stick store-response res.hdr(mcp-session-id)"},
	{"tus", "location:/files/", "stick on path,field(3,/) if { path_beg /files/ }\n  stick store-response res.hdr(location),field(5,/)"},
	{"express", "cookie", "stick on req.cook(connect.sid)\n  stick store-response res.cook(connect.sid)"},
}

// sessionFront is two proxies in front of the first three of four servers.
type sessionFront struct {
	addresses []string
	// These happen in this order: the fourth server joins, it gets weight 3, the first is drained, and a proxy restarts.
	join, weigh, drain, restart func()
	// checkDrained is called when the clients have closed their sessions. It may be nil.
	checkDrained func()
}

// TestOwnSessions counts the sessions that work with unchanged servers and their own clients. Twelve sessions begin at the start, and twelve
// after each of four changes. Every session takes a step after each later change, and sends its requests to the two proxies in turn.
func TestOwnSessions(t *testing.T) {
	dir := filepath.Join(cluster.Root(t), "tests/bench/testdata/ownsessions")
	if _, err := os.Stat(dir + "/node_modules"); err != nil {
		runIn(t, dir, "npm", "ci", "--no-audit", "--no-fund")
	}
	sides := []struct {
		name  string
		start func(*testing.T, sessionServer, []string) sessionFront
	}{{"stead", steadBeforeSessions}, {"haproxy", haproxyBeforeSessions(false)}, {"haproxy with peers", haproxyBeforeSessions(true)}}
	var table figures
	table.add("", "of 12 at first", "of 24 after a join", "of 36 after a weight", "of 48 after a drain", "of 60 after a restart")
	for _, server := range sessionServers {
		servers := startSessionServers(t, dir, server.name)
		for _, side := range sides {
			t.Run(server.name+" "+side.name, func(t *testing.T) {
				counts := runSessions(t, dir, server.name, side.start(t, server, servers))
				table.add(append([]any{server.name + ", " + side.name}, counts...)...)
				if side.name == "stead" && counts[len(counts)-1] != "60" {
					t.Errorf("these sessions work: %v", counts)
				}
			})
		}
	}
	table.print("sessions that have never failed")
}

func startSessionServers(t *testing.T, dir, kind string) (addresses []string) {
	args := []string{"servers.js", kind, t.TempDir()}
	for i := range 4 {
		addresses = append(addresses, cluster.FreeAddress(t))
		args = append(args, fmt.Sprintf("n%d=%s", i+1, portOfAddress(addresses[i])))
	}
	cluster.RunIn(t, dir, kind, "node", args...)
	awaitHealth(t, addresses[3])
	return addresses
}

// runSessions returns how many sessions work at first, and after each change.
func runSessions(t *testing.T, dir, kind string, front sessionFront) (counts []any) {
	address := cluster.FreeAddress(t)
	cluster.RunIn(t, dir, "clients", "node", "clients.js", kind, portOfAddress(address), portOfAddress(front.addresses[0]), portOfAddress(front.addresses[1]))
	awaitHealth(t, address)
	order := func(path string) string {
		response, err := http.Post("http://"+address+path, "", nil)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = response.Body.Close() }()
		count, _ := io.ReadAll(response.Body) // a wrong count fails the test
		return string(count)
	}
	for _, change := range []func(){func() {}, front.join, front.weigh, front.drain, front.restart} {
		change()
		order("/12")
		counts = append(counts, order("/0"))
	}
	order("/end")
	if front.checkDrained != nil {
		front.checkDrained()
	}
	return counts
}

func portOfAddress(address string) string {
	_, port, _ := net.SplitHostPort(address) // it is from FreeAddress
	return port
}

func awaitHealth(t *testing.T, address string) {
	wait.For(t, address+" to respond", func() bool {
		response, err := http.Get("http://" + address + "/health")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
}

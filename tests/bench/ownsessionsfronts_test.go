//go:build bench && linux

package bench

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

func steadBeforeSessions(t *testing.T, server sessionServer, servers []string) sessionFront {
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 2, ControlArgs: []string{"--sessions", string(server.setting)}})
	stead := func(args ...string) {
		runStead(t, c, cluster.Binary(t), args...)
		c.AwaitConverged()
	}
	register := func(i int) {
		id := fmt.Sprint("n", i+1)
		_, err := c.Client.Register(t.Context(), api.Registration{ID: api.NodeID(id), Address: servers[i], Lease: api.LeaseNone, Check: &api.Check{HTTP: "/health"}})
		if err != nil {
			t.Fatal(err)
		}
		stead("nodes", "wait", id)
	}
	for i := range 3 {
		register(i)
	}
	return sessionFront{
		addresses: c.ProxyAddrs,
		join:      func() { register(3) },
		weigh:     func() { stead("nodes", "weight", "n4", "3") },
		drain:     func() { stead("nodes", "drain", "n1", "--no-wait") },
		restart: func() {
			c.Proxies[0].Kill()
			c.Proxies[0].Start()
			c.AwaitProxy(0)
		},
		checkDrained: func() { stead("nodes", "drain", "n1", "--quiet-for", "1s") },
	}
}

const haproxySessionsConfig = `
global
  nbthread 1
  stats socket %s level admin
defaults
  mode http
  timeout connect 1s
  timeout client 75s
  timeout server 75s
%s
listen app
  bind %s
  balance roundrobin
  stick-table type string len 128 size 10k expire 1h %s
  %s
%s`

// haproxyBeforeSessions changes servers by HAProxy's runtime API, so that only the restart loses a table.
func haproxyBeforeSessions(hasPeers bool) func(*testing.T, sessionServer, []string) sessionFront {
	return func(t *testing.T, server sessionServer, servers []string) sessionFront {
		var peers, sharing, list string
		if hasPeers {
			peers, sharing = fmt.Sprintf("peers both\n  peer p0 %s\n  peer p1 %s", cluster.FreeAddress(t), cluster.FreeAddress(t)), "peers both"
		}
		for i, address := range servers {
			list += fmt.Sprintf("  server n%d %s\n", i+1, address)
		}
		addresses, admins := []string{cluster.FreeAddress(t), cluster.FreeAddress(t)}, []string{cluster.FreeAddress(t), cluster.FreeAddress(t)}
		var proxies []*cluster.Process
		for i, address := range addresses {
			config := writeConfig(t, fmt.Sprintf(haproxySessionsConfig, admins[i], peers, address, sharing, server.haproxy, list))
			proxies = append(proxies, cluster.Run(t, "haproxy", needTool(t, "haproxy"), "-db", "-q", "-L", fmt.Sprint("p", i), "-f", config))
			awaitHealth(t, address)
		}
		tell := func(command string) func() { return func() { tellHAProxies(t, admins, command) } }
		weigh, drain := tell("set server app/n4 weight 3"), tell("set server app/n1 state drain")
		tell("disable server app/n4")()
		restart := func() {
			proxies[0].Kill()
			proxies[0].Start()
			awaitHealth(t, addresses[0])
			weigh()
			drain()
			if hasPeers {
				awaitTable(t, admins[0])
			}
		}
		return sessionFront{addresses: addresses, join: tell("enable server app/n4"), weigh: weigh, drain: drain, restart: restart}
	}
}

// awaitTable waits until an HAProxy that has restarted has learnt sessions from its peer.
func awaitTable(t *testing.T, admin string) {
	wait.For(t, "the peer's table", func() bool { return !strings.Contains(askHAProxy(t, admin, "show table app"), "used:0") })
}

func tellHAProxies(t *testing.T, admins []string, command string) {
	for _, admin := range admins {
		if response := askHAProxy(t, admin, command); response != "" {
			t.Fatalf("%s: %s", command, response)
		}
	}
}

func askHAProxy(t *testing.T, admin, command string) string {
	conn, err := net.Dial("tcp", admin)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	if _, err := io.WriteString(conn, command+"\n"); err != nil {
		t.Fatal(err)
	}
	response, err := io.ReadAll(conn)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(response))
}

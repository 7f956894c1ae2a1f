//go:build e2e && linux

package programs

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"syscall"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/cluster"
)

// TestGRPCClients takes grpc-go and grpc-js, each with and without TLS, through the drain and the kill of a node, and through SIGUSR2,
// SIGTERM and the kill of the proxy. Each call must succeed or end with UNAVAILABLE, and the streams must follow their keys.
//
// The nodes are servers of grpc-js, whose messages have their name. Get responds once, Watch again and again, and Chat to each message.
func TestGRPCClients(t *testing.T) {
	program := testdata(t, "node/grpc.js")
	need(t, "make programs installs the packages", "test", "-d", testdata(t, "node/node_modules/@grpc/grpc-js"))
	s := &site{t: t, binary: *binaryFlag}
	if s.binary == "" {
		s.binary = cluster.Binary(t)
	}
	s.Cluster = cluster.Start(t, cluster.Options{Members: 1, Binary: s.binary, ControlArgs: []string{"--plan-delay", "100ms"}})
	servers := s.startGRPCServers(program, "n1", "n2", "n3")
	secure, files := cluster.FreeAddress(t), authority.New(t).Files(transport.RoleProxy, "p1")
	proxy := s.AddProxy("--https-listen", secure, "--client-tls-cert", files.Cert, "--client-tls-key", files.Key, "--stop-timeout", "4s")
	s.AwaitProxy(0)
	keys := slices.Collect(maps.Values(s.keysOfNodes(len(servers))))

	calls := newCallLog(t)
	for security, address := range map[string]string{"plain": s.ProxyAddrs[0], "tls": secure} {
		calls.startGo(address, security, keys)
		calls.startJS(program, address, security, keys)
	}
	step := func(what string, do func()) {
		do()
		calls.restart()
		s.await("messages from the keys' nodes after "+what, func() bool { return calls.allReach(s.nodeOfKey) })
		t.Logf("%s: %s", what, calls.tally())
	}
	step("the start", func() {})
	step("the drain of n1", func() { s.stead("nodes", "drain", "n1") })
	step("the kill of n2", func() {
		servers["n2"].Kill()
		s.await("the failover", func() bool {
			return !slices.ContainsFunc(keys, func(key string) bool { return s.nodeOfKey(key) == "n2" })
		})
	})
	step("the kill of the proxy", func() { proxy.Kill(); proxy.Start() })
	step("SIGTERM", func() { proxy.Stop(); proxy.Start() })
	step("SIGUSR2", func() {
		t.Cleanup(func() { _ = syscall.Kill(-proxy.PID(), syscall.SIGKILL) }) // its successor is in its process group
		proxy.ExpectEnd()
		proxy.Signal(syscall.SIGUSR2)
		s.await("the end of the replaced proxy", func() bool { return syscall.Kill(proxy.PID(), 0) != nil })
	})
}

func (s *site) startGRPCServers(program string, ids ...api.NodeID) map[api.NodeID]*cluster.Process {
	servers := make(map[api.NodeID]*cluster.Process)
	for _, id := range ids {
		address := cluster.FreeAddress(s.t)
		servers[id] = cluster.Run(s.t, string(id), "node", program, "serve", address, string(id))
		_, err := s.Client.Register(s.t.Context(), api.Registration{
			ID: id, Address: api.SchemeH2C + address, Lease: api.LeaseNone, OnDown: api.OnDownReset, Check: &api.Check{TCP: true},
		})
		if err != nil {
			s.t.Fatal(err)
		}
	}
	return servers
}

// keysOfNodes waits until a number of nodes have slots, and returns a key of each.
func (s *site) keysOfNodes(count int) (keys map[api.NodeID]string) {
	s.Await("slots on all nodes", func(context.Context) bool {
		keys = make(map[api.NodeID]string)
		for i := range 30 {
			key := fmt.Sprint("room", i)
			keys[s.nodeOfKey(key)] = key
		}
		return len(keys) == count && s.CheckSettled() == nil
	})
	return keys
}

// nodeOfKey returns "" if the key has no node.
func (s *site) nodeOfKey(key string) api.NodeID {
	view, err := s.Client.Ring(s.t.Context())
	if err != nil {
		return ""
	}
	_, _, primary, _ := view.Locate([]byte(key))
	return primary.ID
}

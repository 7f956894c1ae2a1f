//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/random"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/conformance"
	"github.com/stead-io/stead/tests/tier"
)

// The load of each client program.
const (
	conformanceClients  = 4
	conformanceInterval = 100 * time.Millisecond
)

// TestConformanceUnderFaults: while nodes leave, fail and restart, no request of any client fails, and no acknowledged write is lost. The
// libraries have no proxies to fall back to.
func TestConformanceUnderFaults(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := &conformanceFaults{t: t, Cluster: startWithRealTimers(t, 2, 3, 256), dirs: make(map[string]string)}
	for _, program := range conformance.Programs {
		s.dirs[program.Name] = t.TempDir()
	}
	s.clients = s.start()
	s.underLoad("drain and join", "n2", func() {
		s.AddNode()
		stead(t, s.Cluster, "nodes", "drain", "n2")
		s.awaitEmpty("n2")
	})
	s.underLoad("killed node", "n1", func() {
		s.Nodes[0].Kill()
		awaitDown(s.Cluster, "n1")
		pause(time.Second)
		s.Nodes[0].Start()
		s.Settle()
	})
	s.underLoad("frozen node", "n3", func() {
		s.Nodes[2].Pause()
		awaitDown(s.Cluster, "n3")
		for _, client := range s.clients {
			last := client.Last()
			s.Await(client.Name+" not to wait for n3", func(context.Context) bool { return client.HasFinished(last) })
		}
		s.Nodes[2].Signal(syscall.SIGCONT)
		s.Settle()
	})
	s.underLoad("rolling restart", "", func() {
		for i, node := range s.Nodes {
			node.Stop()
			node.Start()
			s.Await(node.Name+" to be ready", readyAt(s.NodeAddrs[i]))
			s.Settle()
		}
	})
	s.saveRings()
	formerKeys := keysOf(t, s.Cluster, "n1", 8*conformanceClients)
	stead(t, s.Cluster, "nodes", "undrain", "n2")
	s.Await("slots on n2", func(ctx context.Context) bool { return s.primaries(ctx, "n2") > 0 })
	s.Settle()
	moved := keysOf(t, s.Cluster, "n2", conformanceClients)
	// These are on n1 in the old ring, too. For others, a client would be redirected, and wait for a newer ring.
	stranded := slices.DeleteFunc(keysOf(t, s.Cluster, "n1", 8*conformanceClients), func(key []byte) bool {
		return !slices.ContainsFunc(formerKeys, func(former []byte) bool { return bytes.Equal(former, key) })
	})
	if len(stranded) < conformanceClients {
		t.Fatalf("only %d keys have stayed on n1", len(stranded))
	}
	s.underLoad("control plane away", "", func() {
		for _, member := range s.Members {
			member.Kill()
		}
		pause(2 * time.Second)
	})
	s.testOldRing(moved)
	s.testOtherCluster(stranded[:conformanceClients])
}

type conformanceFaults struct {
	*cluster.Cluster
	t       *testing.T
	clients []*conformance.Client
	dirs    map[string]string // data directories of the programs, by name
}

// start starts all client programs.
func (s *conformanceFaults) start() []*conformance.Client {
	return conformance.StartAll(s.t, func(program conformance.Program) conformance.Config {
		config := conformance.Config{Members: s.APIs, DataDir: s.dirs[program.Name]}
		if !program.Library {
			config.Proxies = s.ProxyAddrs
		}
		return config
	})
}

// underLoad has all clients write and read keys of a node during a fault.
func (s *conformanceFaults) underLoad(name string, node api.NodeID, fault func()) {
	s.t.Run(name, func(t *testing.T) {
		keys := keysOf(t, s.Cluster, node, conformanceClients*len(s.clients))
		loads := make([]*steadyLoad, len(s.clients))
		for i, client := range s.clients {
			loads[i] = startSteadyLoad(t, s.Cluster, sendBy(client), keys[i*conformanceClients:][:conformanceClients], conformanceInterval)
		}
		for i, client := range s.clients { // the first requests of a program can take longer than the fault
			s.Await(client.Name+" to get responses", func(context.Context) bool { return loads[i].responses() >= conformanceClients })
		}
		pause(time.Second)
		began := time.Now()
		fault()
		logTime(t, name, time.Since(began))
		for i, client := range s.clients {
			t.Run(client.Name, func(t *testing.T) {
				loads[i].end()
				loads[i].checkNoFailures(t, 2*conformanceClients)
			})
		}
	})
}

// sendBy sends requests by a client program. The host in the URL is the address of a proxy, which the program ignores.
func sendBy(client *conformance.Client) sender {
	return func(method, target string, value []byte) (resp, error) {
		got, err := client.Send(conformance.Request{Method: method, URL: target, Body: value, Headers: map[string]string{api.HeaderIdempotencyKey: random.Hex(8)}})
		return resp{status: got.Status, body: got.Body}, err
	}
}

// primaries returns how many slots a node serves.
func (s *conformanceFaults) primaries(ctx context.Context, id api.NodeID) (count int) {
	feed, err := s.Client.Slots(ctx)
	if err != nil {
		return -1
	}
	for _, slot := range feed.Slots {
		if slot.Primary == id {
			count++
		}
	}
	return count
}

// awaitEmpty waits until a node has no slots, and all slots have their replicas.
func (s *conformanceFaults) awaitEmpty(id api.NodeID) {
	s.Await("no slots on "+string(id), func(ctx context.Context) bool {
		feed, err := s.Client.Slots(ctx)
		return err == nil && !slices.ContainsFunc(feed.Slots, func(slot api.SlotConfig) bool {
			return slices.ContainsFunc(slot.ISR, func(replica api.Replica) bool { return replica.Node == id })
		})
	})
	s.Settle()
}

// saveRings copies the current rings of the client programs and of a proxy. What starts with them later has an old ring.
func (s *conformanceFaults) saveRings() {
	time.Sleep(2 * time.Second) // a ring is saved at most once a second
	for name, dir := range s.dirs {
		saved := s.t.TempDir()
		if err := os.CopyFS(saved, os.DirFS(dir)); err != nil {
			s.t.Fatal(err)
		}
		s.dirs[name] = saved
	}
	if err := os.CopyFS(s.Dir(fmt.Sprintf("p%d", len(s.Proxies)+1)), os.DirFS(s.Dir("p1"))); err != nil {
		s.t.Fatal(err)
	}
}

// testOldRing: without a control plane, clients start with the ring on disk, and find slots that have moved since.
func (s *conformanceFaults) testOldRing(moved [][]byte) {
	s.AddProxy()
	proxy := len(s.Proxies) - 1
	s.Await("the proxy with the old ring", readyAt(s.AdminAddrs[proxy]))
	s.ProxyAddrs = s.ProxyAddrs[proxy:]
	for _, client := range s.clients {
		client.Stop()
	}
	s.clients = s.start()
	for _, client := range s.clients {
		s.t.Run("old ring/"+client.Name, func(t *testing.T) {
			for _, key := range moved {
				value := append([]byte(client.Name+" "), key...)
				send := sendBy(client)
				if got, err := send(http.MethodPut, kvURL("svc", key), value); err != nil || got.status/100 != 2 {
					t.Errorf("PUT %s: %d %s %v", key, got.status, got.body, err)
				}
				if got, err := send(http.MethodGet, kvURL("svc", key), nil); err != nil || string(got.body) != string(value) {
					t.Errorf("GET %s: %d %s %v, want %s", key, got.status, got.body, err, value)
				}
			}
		})
	}
}

// testOtherCluster: a node of another cluster gets the address of n1. No client stores anything there.
func (s *conformanceFaults) testOtherCluster(keys [][]byte) {
	s.Nodes[0].Kill()
	other := cluster.Start(s.t, cluster.Options{Members: 1, Proxies: 1})
	other.AddNode("--listen", s.NodeAddrs[0])
	other.Settle()
	var all sync.WaitGroup
	for _, client := range s.clients {
		for _, key := range keys {
			all.Go(func() {
				got, err := sendBy(client)(http.MethodPut, kvURL("svc", key), []byte("x"))
				if err != nil || got.status != http.StatusServiceUnavailable || !strings.Contains(string(got.body), string(api.CodeOwnerDown)) {
					s.t.Errorf("other cluster: %s: PUT %s: %d %s %v", client.Name, key, got.status, got.body, err)
				}
			})
		}
	}
	all.Wait()
	for _, key := range keys {
		if got := must(s.t, http.MethodGet, kvURL(other.ProxyAddrs[0], key), nil); got.status != http.StatusNotFound {
			s.t.Errorf("%s in the other cluster: %d %s", key, got.status, got.body)
		}
	}
}

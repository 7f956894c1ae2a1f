//go:build bench && linux

package bench

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

// scale is the size of a cluster and of what it holds.
type scale struct {
	name                          string
	keys, valueSize, slots, nodes int
}

var usualScale = scale{name: "1x", keys: 10_000, valueSize: 1 << 10, slots: 4096, nodes: 3}

// TestScale compares a cluster with others in which one thing is ten times as large, or 16 times the number of slots, which is
// a power of two. No column except that of the work should grow much.
func TestScale(t *testing.T) {
	var table figures
	table.add("cluster", "load: CPU µs a write", "join: slots", "MB", "s", "CPU ms a slot", "restart: slots", "s", "CPU ms a slot")
	for _, change := range []func(*scale){
		func(*scale) {},
		func(s *scale) { s.name, s.keys = "10x keys", 10*s.keys },
		func(s *scale) { s.name, s.valueSize = "10x value size", 10*s.valueSize },
		func(s *scale) { s.name, s.slots = "16x slots", 16*s.slots },
		func(s *scale) { s.name, s.nodes = "10x nodes", 10*s.nodes },
	} {
		size := usualScale
		change(&size)
		t.Run(size.name, func(t *testing.T) { measureScale(t, size, &table) })
	}
	table.print("Two replicas, one member; the CPU time is that of all nodes and the member")
}

func measureScale(t *testing.T, size scale, table *figures) {
	c := cluster.Start(t, cluster.Options{RealTimers: true, Members: 1, Proxies: 1, Nodes: size.nodes, State: api.StateManaged, Replicas: 2,
		ControlArgs: []string{"--slots", fmt.Sprint(size.slots), "--plan-delay", "100ms"}})
	proxy := newKV(c.ProxyAddrs[0])
	defer proxy.http.CloseIdleConnections()
	all, value := values{count: size.keys}, bytes.Repeat([]byte("x"), size.valueSize)
	loading := startWork(t, c)
	all.each(t, size.keys, func(i int) error { return proxy.put(t.Context(), keyOf(i), value) })
	row := []any{size.name, fmt.Sprintf("%.0f", loading.used(t).seconds*1e6/float64(size.keys))}

	copied := copiedBy(t, c)
	join := startWork(t, c)
	c.AddNode()
	awaitSettled(t, c.Client, size.nodes+1)
	slots, took, cpu := join.end(t)
	row = append(row, slots, (copiedBy(t, c)-copied)/1e6, took, cpu)

	restart, node := startWork(t, c), c.Nodes[0]
	node.Stop()
	node.Start(node.Args()...)
	c.Await("the node to be up", func(ctx context.Context) bool {
		cluster, err := c.Client.Cluster(ctx)
		return err == nil && cluster.Nodes.Up == size.nodes+1
	})
	awaitSettled(t, c.Client, size.nodes+1)
	slots, took, cpu = restart.end(t)
	table.add(append(row, slots, took, cpu)...)
}

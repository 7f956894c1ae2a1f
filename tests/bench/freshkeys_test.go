//go:build bench && linux

package bench

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// TestFreshKeys runs Socket.IO with no-key=new, and the client of OpenAI against caches with json-prefix. They are two services on the
// same three servers.
func TestFreshKeys(t *testing.T) {
	dir := filepath.Join(cluster.Root(t), "tests/bench/testdata/freshkeys")
	if _, err := os.Stat(dir + "/node_modules"); err != nil {
		runIn(t, dir, "npm", "ci", "--no-audit", "--no-fund")
	}
	addresses, args := []string{cluster.FreeAddress(t), cluster.FreeAddress(t), cluster.FreeAddress(t)}, []string{"servers.js"}
	for _, address := range addresses {
		_, port, _ := net.SplitHostPort(address) // it is from FreeAddress
		args = append(args, port)
	}
	cluster.RunIn(t, dir, "servers", "node", args...)
	wait.For(t, "the servers", func() bool {
		conn, err := net.Dial("tcp", addresses[2])
		return err == nil && conn.Close() == nil
	})
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 2, ControlArgs: []string{"--state", "none", "--keys", "query:sid", "--no-key", "new"}})
	models := c.AddService(api.ServiceAdd{Name: "models", Routes: []string{"/v1"}, Cache: true, Keys: []string{"json-prefix:50:/messages"}}, 0)
	for _, service := range []*cluster.Cluster{c, models} {
		for i, address := range addresses {
			node := api.Registration{ID: api.NodeID(fmt.Sprint("n", i+1)), Address: address, Lease: api.LeaseNone, OnDown: api.OnDownReset}
			if _, err := service.Client.Register(t.Context(), node); err != nil {
				t.Fatal(err)
			}
		}
		service.Await("the slots to have nodes", func(ctx context.Context) bool {
			shown, err := service.Client.Cluster(ctx)
			return err == nil && shown.Unassigned == 0
		})
		service.AwaitConverged()
	}
	clients := exec.CommandContext(t.Context(), "node", append([]string{"clients.js"}, c.ProxyAddrs...)...)
	clients.Dir, clients.Stdout, clients.Stderr = dir, os.Stdout, os.Stderr
	if err := clients.Run(); err != nil {
		t.Fatal(err)
	}
}

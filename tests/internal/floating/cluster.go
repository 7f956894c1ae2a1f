//go:build linux

package floating

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
	"github.com/stead-io/stead/tests/wait"
)

// Cluster has three members and one node in the test's own namespace, and a host for each proxy.
type Cluster struct {
	t       testing.TB
	segment *hosts.Segment
	dir     string
	control string // the members' addresses

	Members []*cluster.Process
	Proxies map[string]*cluster.Process
}

// memberPorts are those of the control API. The next port is for Raft.
var memberPorts = []int{7400, 7410, 7420}

// Start starts the members and the node.
func Start(t testing.TB, segment *hosts.Segment) *Cluster {
	t.Helper()
	c := &Cluster{t: t, segment: segment, dir: t.TempDir(), Proxies: make(map[string]*cluster.Process)}
	var addresses []string
	for _, port := range memberPorts {
		addresses = append(addresses, fmt.Sprintf("%s:%d", segment.Address(""), port))
	}
	c.control = strings.Join(addresses, ",")
	for i, port := range memberPorts {
		name := fmt.Sprintf("c%d", i+1)
		c.Members = append(c.Members, cluster.Run(t, name, cluster.Binary(t), "control", "--name", name, "--data-dir", c.dir+"/"+name,
			"--listen", addresses[i], "--raft-listen", fmt.Sprintf("%s:%d", segment.Address(""), port+1),
			"--join", c.control, "--expect", fmt.Sprint(len(memberPorts)), "--state", "none", "--insecure"))
	}
	node, err := net.Listen("tcp", segment.Address("")+":0")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
	go func() { _ = server.Serve(node) }()
	t.Cleanup(func() { _ = server.Close() })
	control, err := client.New(client.Config{Members: addresses, Actor: "test"})
	if err != nil {
		t.Fatal(err)
	}
	defer control.Close()
	c.retry("register the node", func(ctx context.Context) error {
		_, err := control.Register(ctx, api.Registration{ID: "n1", Address: node.Addr().String(), Lease: api.LeaseNone})
		return err
	})
	c.retry("assign the slots", func(ctx context.Context) error {
		_, err := control.Rebalance(ctx)
		return err
	})
	return c
}

// StartProxy starts a proxy on its host, with more flags.
func (c *Cluster) StartProxy(host string, flags ...string) *cluster.Process {
	c.t.Helper()
	address := c.segment.Address(host)
	path, args := c.segment.Command(host, append([]string{cluster.Binary(c.t), "proxy", "--id", host, "--listen", ":80", "--advertise", address + ":80",
		"--admin-listen", address + ":8081", "--control", c.control, "--data-dir", c.dir + "/" + host, "--insecure"}, flags...)...)
	c.Proxies[host] = cluster.Run(c.t, host, path, args...)
	return c.Proxies[host]
}

// retry calls do until it succeeds.
func (c *Cluster) retry(what string, do func(context.Context) error) {
	c.t.Helper()
	wait.NoError(c.t, func() error {
		ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
		defer cancel()
		if err := do(ctx); err != nil {
			return fmt.Errorf("cannot %s: %w", what, err)
		}
		return nil
	})
}

// AwaitReady waits until all proxies are ready.
func (c *Cluster) AwaitReady() {
	c.t.Helper()
	admin := &http.Client{Timeout: time.Second}
	defer admin.CloseIdleConnections()
	for host := range c.Proxies {
		c.Await(host+" to be ready", func() bool {
			response, err := admin.Get("http://" + c.segment.Address(host) + ":8081/readyz")
			return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
		})
	}
}

// Await polls until reached returns true.
func (c *Cluster) Await(what string, reached func() bool) {
	c.t.Helper()
	wait.For(c.t, what, reached)
}

// KillMembers kills the control plane.
func (c *Cluster) KillMembers() {
	for _, member := range c.Members {
		member.Signal(syscall.SIGKILL)
	}
	for _, member := range c.Members {
		member.Kill()
	}
}

// StartMembers starts the control plane again.
func (c *Cluster) StartMembers() {
	for _, member := range c.Members {
		member.Start()
	}
}

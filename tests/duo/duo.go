// Package duo runs a service in Go on two nodes, with a real control plane, inside a test's process:
//
//	c := duo.Start(t, "path:/rooms/{key}/", openRooms, routes) // the arguments of nodemain.Run
//	c.Send("POST", "/rooms/blue/add", "5")
//	c.Move("blue")
//	status, body := c.Send("GET", "/rooms/blue", "")
//
// Each slot is on one node, so a response after a move shows only what Snapshot and Restore have carried over.
package duo

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/controlplane"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/tests/wait"
)

const anyPort = "127.0.0.1:0"

// state is hooks, because there every move copies a snapshot. With managed, a young slot would move as the records of its log.
const state = api.StateHooks

// Cluster is a running cluster. It ends with its test.
type Cluster struct {
	// Client sends each request to the node of its key, as a proxy does, whatever host its URL has.
	Client *http.Client

	t       testing.TB
	control *client.Client
	nodes   [2]*nodesvc.Node
}

// Start runs a cluster with one key rule, such as "path:/rooms/{key}/". It calls open and routes once for each node, and returns when the
// cluster serves all keys. The nodes' warnings and errors go to the test's output.
func Start[S nodesvc.Service](t testing.TB, keys string, open func(*nodesvc.Config) (S, error), routes func(*nodesvc.Node, S) http.Handler) *Cluster {
	t.Helper()
	c := &Cluster{t: t}
	members := []string{c.startMember(keys)}
	for i := range c.nodes {
		config := nodesvc.NewConfig()
		config.ID, config.Control, config.DataDir = api.NodeID(fmt.Sprint("n", i+1)), members, t.TempDir()
		config.State = state
		config.TTL, config.DiskReserve = wait.Limit, 1 // a busy machine or a small disk must not fail the test
		config.Logger = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
		instance, err := nodesvc.Start(config, anyPort, open, routes)
		c.check(err)
		c.closeAtEnd(instance.Close)
		c.nodes[i] = instance.Node()
	}
	wait.For(t, "the nodes to share all slots", func() bool {
		first, second := len(c.nodes[0].Slots()), len(c.nodes[1].Slots())
		return first == second && first+second == 1<<api.SlotBitsMin
	})
	transport, err := client.NewTransport(client.TransportConfig{Members: members})
	c.check(err)
	t.Cleanup(transport.Close)
	c.Client = &http.Client{Transport: transport, Timeout: wait.Limit}
	return c
}

// startMember returns the address of the control API.
func (c *Cluster) startMember(keys string) string {
	c.t.Helper()
	config := controlplane.NewConfig()
	config.Listen, config.RaftListen, config.DataDir = anyPort, anyPort, c.t.TempDir()
	config.Settings.State, config.Settings.Keys, config.Settings.SlotBits = state, []string{keys}, api.SlotBitsMin
	config.PlanDelay, config.Logger = 100*time.Millisecond, slog.New(slog.DiscardHandler)
	member, err := controlplane.Open(config)
	c.check(err)
	c.closeAtEnd(member.Close)
	wait.For(c.t, "the member", func() bool { return member.Ready() == nil })
	c.control, err = client.New(client.Config{Members: []string{member.APIAddr()}, Actor: "test"})
	c.check(err)
	c.t.Cleanup(c.control.Close)
	return member.APIAddr()
}

// Send sends a request with Client, and returns the response.
func (c *Cluster) Send(method, path, body string) (status int, response string) {
	c.t.Helper()
	request, err := http.NewRequestWithContext(c.t.Context(), method, "http://service"+path, strings.NewReader(body))
	c.check(err)
	received, err := c.Client.Do(request)
	c.check(err)
	defer received.Body.Close()
	text, err := io.ReadAll(received.Body)
	c.check(err)
	return received.StatusCode, string(text)
}

// Move moves the slot of a key to the other node, and returns when that node serves it.
func (c *Cluster) Move(key string) {
	c.t.Helper()
	location, err := c.control.Locate(c.t.Context(), []byte(key))
	c.check(err)
	to := c.nodes[0]
	if to.Owns(location.Slot) {
		to = c.nodes[1]
	}
	_, err = c.control.Plan(c.t.Context(), api.PlanRequest{Move: []api.SlotMove{{Slot: location.Slot, Node: to.ID()}}, Apply: true})
	c.check(err)
	wait.For(c.t, fmt.Sprintf("the slot of %q to move", key), func() bool {
		for _, node := range c.nodes {
			c.check(node.Err())
		}
		return to.Owns(location.Slot)
	})
}

func (c *Cluster) closeAtEnd(closeWithin func(context.Context) error) {
	c.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), wait.Limit)
		defer cancel()
		if err := closeWithin(ctx); err != nil {
			c.t.Error(err)
		}
	})
}

func (c *Cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

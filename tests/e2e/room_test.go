//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

// TestRoomsMove: people in a room read each other through different proxies. When the room moves, their WebSockets are
// closed with 1012, and after reconnecting they find all messages.
func TestRoomsMove(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{
		Members: 1, Proxies: 2, State: api.StateHooks,
		ControlArgs: []string{"--keys", "query:room", "--slots", "256", "--plan-delay", "100ms"},
	})
	const room = "/?room=lobby"
	startRooms(t, c, "r1", 1)
	startRooms(t, c, "r2", 1)
	c.Settle()
	ann, bob := enter(t, c, 0, room), enter(t, c, 1, room)
	say(t, ann, "hello")
	for _, ws := range []*webSocket{ann, bob} {
		ws.expect(t, "hello")
	}
	at, err := c.Client.Locate(t.Context(), []byte("lobby"))
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	if _, err := c.Client.Drain(t.Context(), at.Replicas[0].ID); err != nil {
		t.Fatal(err)
	}
	for _, ws := range []*webSocket{ann, bob} {
		var code closed
		if text, err := ws.receive(); !errors.As(err, &code) || code != 1012 {
			t.Errorf("received %q, %v, want the close code 1012", text, err)
		}
		_ = ws.Close()
	}
	ann, bob = enter(t, c, 1, room), enter(t, c, 0, room)
	t.Logf("back %v after the drain began", time.Since(began).Round(time.Millisecond))
	ann.expect(t, "hello")
	bob.expect(t, "hello")
	say(t, bob, strings.Repeat("again", 100))
	ann.expect(t, strings.Repeat("again", 100))
	bob.expect(t, strings.Repeat("again", 100))
	if now, err := c.Client.Locate(t.Context(), []byte("lobby")); err != nil || now.Replicas[0].ID == at.Replicas[0].ID {
		t.Errorf("the room is still on %s, %v", now.Replicas[0].ID, err)
	}
}

// startRooms starts a node of a chat that exports and imports its rooms.
func startRooms(t *testing.T, c *cluster.Cluster, id string, weight int) {
	t.Helper()
	upstream := cluster.FreeAddress(t)
	c.RunNode(t, id, cluster.Binary(t), "sidecar", "--id", id, "--weight", fmt.Sprint(weight), "--listen", cluster.FreeAddress(t),
		"--control", c.APIs[0], "--data-dir", t.TempDir(), "--hooks", "--upstream", upstream,
		"--health-failures", "60", // a busy service must not count as down: a node that joins meanwhile would get none of its slots
		"--", "node", "testdata/hooksroom.mjs", port(upstream))
}

func say(t *testing.T, ws *webSocket, text string) {
	t.Helper()
	if err := ws.say(text); err != nil {
		t.Fatal(err)
	}
}

//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

// TestRoomsSurvive: a chat room is in the memory of a Node.js service. It moves to another node when its own is drained, and is taken over
// by a replica when that one is killed. Clients reconnect, and find every message that was sent to all.
func TestRoomsSurvive(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	app := filepath.Join(installPackages(t, "rooms-node"), "rooms.js")
	for name, flags := range map[string][]string{"cold replicas": nil, "warm replicas": {"--warm-replicas"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testRooms(t, app, flags)
		})
	}
}

func testRooms(t *testing.T, app string, flags []string) {
	c := cluster.Start(t, cluster.Options{
		Members: 1, Proxies: 2, State: api.StateManaged, Replicas: 2,
		ControlArgs: []string{"--keys", "query:room", "--slots", "256", "--plan-delay", "100ms"},
	})
	processes := make(map[api.NodeID]*cluster.Process)
	for _, id := range []api.NodeID{"r1", "r2", "r3"} {
		processes[id] = startStatefulWith(t, c, string(id), flags, "node", app)
	}
	c.Settle()

	const room = "/?room=lobby"
	var said []string
	talk := func() []*webSocket {
		t.Helper()
		sockets := []*webSocket{enter(t, c, 0, room), enter(t, c, 1, room)}
		for _, socket := range sockets {
			for _, text := range said {
				socket.expect(t, text)
			}
		}
		for i, socket := range sockets {
			text := fmt.Sprint("message ", len(said)+1, " by ", i)
			said = append(said, text)
			say(t, socket, text)
			for _, listener := range sockets {
				listener.expect(t, text)
			}
		}
		return sockets
	}
	home := func() api.NodeID {
		t.Helper()
		at, err := c.Client.Locate(t.Context(), []byte("lobby"))
		if err != nil {
			t.Fatal(err)
		}
		return at.Replicas[0].ID
	}

	sockets, first := talk(), home()
	moveAll(c, t, first)
	for _, socket := range sockets {
		var code closed
		if text, err := socket.receive(); !errors.As(err, &code) || code != 1012 {
			t.Errorf("received %q, %v, want the close code 1012", text, err)
		}
	}
	talk()
	second := home()
	if second == first {
		t.Errorf("the room is still on %s", first)
	}
	processes[second].Kill()
	awaitTakenOver(t, c, second)
	talk()
}

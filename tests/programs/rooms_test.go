//go:build e2e && linux

package programs

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

const roomsIdle = 2 * time.Second

// TestRoomsOfYWebsocket runs the server of y-websocket as npm installs it, which has its rooms only in memory. 50 rooms come and go
// during a join and a drain. No room may be split or cut off, and both changes must end.
func TestRoomsOfYWebsocket(t *testing.T) {
	server := testdata(t, "node/node_modules/y-websocket/bin/server.cjs")
	need(t, "make programs installs the packages", "test", "-f", server)
	endOrphans(t)
	s := &site{t: t, binary: *binaryFlag}
	if s.binary == "" {
		s.binary = cluster.Binary(t)
	}
	s.Cluster = cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, State: api.StateHooks, Binary: s.binary,
		ControlArgs: []string{"--keys", "path:/{key}", "--plan-delay", "100ms"}})
	files := t.TempDir()
	start := func(id string) {
		s.startNode(id, filepath.Join(files, id), []string{"--move-when-idle", roomsIdle.String(), "--", "env", "HOST=127.0.0.1", "PORT={port}", "node", server})
	}
	start("n1")
	start("n2")
	s.awaitSettled("the start")
	players := cluster.Run(t, "players", "node", testdata(t, "node/players.js"), s.ProxyAddrs[0], fmt.Sprint(roomsIdle.Milliseconds()))
	s.await("a game in each room", func() bool { return strings.Contains(players.Output(), "playing") })

	s.moveRooms("the join of n3", func() { start("n3") })
	s.moveRooms("the drain of n1", func() { s.stead("nodes", "drain", "n1") })
	if s.serves(s.nodes[0]) {
		t.Error("n1 still serves slots")
	}

	players.ExpectEnd()
	players.Signal(syscall.SIGTERM)
	if code := players.Ended(); code != 0 || !strings.Contains(players.Output(), `"split":0,"cut":0`) {
		t.Errorf("the players ended with %d", code)
	}
	t.Log(players.Output())
	s.logWarnings()
}

func (s *site) awaitSettled(what string) {
	s.t.Helper()
	s.await("the end of "+what, func() bool { return s.CheckSettled() == nil })
}

// moveRooms makes a change of the ring, and waits for its end. It must move some of the rooms.
func (s *site) moveRooms(what string, change func()) {
	s.t.Helper()
	before, began := s.nodesOfRooms(), time.Now()
	change()
	s.awaitSettled(what)
	moved := 0
	for i, node := range s.nodesOfRooms() {
		if node != before[i] {
			moved++
		}
	}
	s.t.Logf("%s: %d of %d rooms moved, in %.1f s", what, moved, len(before), time.Since(began).Seconds())
	if moved == 0 {
		s.t.Errorf("%s has moved no room", what)
	}
}

// nodesOfRooms returns the node of each room of testdata/node/players.js.
func (s *site) nodesOfRooms() (nodes []api.NodeID) {
	const rooms = 50
	view, err := s.Client.Ring(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	for i := range rooms {
		_, _, primary, _ := view.Locate(fmt.Append(nil, "room", i))
		nodes = append(nodes, primary.ID)
	}
	return nodes
}

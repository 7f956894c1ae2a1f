//go:build e2e

package e2e

import (
	"context"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// gameServer knows nothing of Stead. It sends its name for each message on a socket. Other requests are long polls, which end with endPolls,
// or streams of lines.
type gameServer struct {
	sidecar  *cluster.Process
	name     string
	polled   chan struct{} // gets each poll
	endPolls chan struct{}
}

func (g *gameServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Upgrade") == "" {
		g.polled <- struct{}{}
		for r.URL.Query().Has("stream") && r.Context().Err() == nil {
			_, _ = io.WriteString(w, "a line\n")
			_ = http.NewResponseController(w).Flush()
			time.Sleep(100 * time.Millisecond)
		}
		select {
		case <-g.endPolls:
			_, _ = io.WriteString(w, g.name)
		case <-r.Context().Done():
		}
		return
	}
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	sum := sha1.Sum([]byte(r.Header.Get("Sec-WebSocket-Key") + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
	fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: %s\r\n\r\n",
		base64.StdEncoding.EncodeToString(sum[:]))
	const emptyMessageSize = 8 // as webSocket.say sends it
	for {
		if _, err := io.CopyN(io.Discard, conn, emptyMessageSize); err != nil {
			return
		}
		_, _ = conn.Write(append([]byte{0x81, byte(len(g.name))}, g.name...))
	}
}

// startGames starts a cluster whose only node is g1.
func startGames(t *testing.T, flags ...string) (*cluster.Cluster, *gameServer) {
	c := cluster.Start(t, cluster.Options{
		Members: 1, State: api.StateHooks, ControlArgs: []string{"--keys", "query:room", "--slots", "256", "--plan-delay", "100ms"},
	})
	c.AddProxy("--long-running-paths", "/poll", "--deadline", wait.Limit.String())
	g1 := startGame(t, c, "g1", flags...)
	c.Settle()
	return c, g1
}

func startGame(t *testing.T, c *cluster.Cluster, id string, flags ...string) *gameServer {
	game := &gameServer{name: id, polled: make(chan struct{}, 16), endPolls: make(chan struct{})}
	service := httptest.NewServer(game)
	t.Cleanup(service.Close)
	args := []string{"sidecar", "--id", id, "--listen", cluster.FreeAddress(t), "--control", c.APIs[0], "--data-dir", t.TempDir(),
		"--health", "", "--upstream", service.Listener.Addr().String()}
	game.sidecar = c.RunNode(t, id, cluster.Binary(t), append(args, flags...)...)
	return game
}

// expectServer checks that a socket is open, and on which node.
func (w *webSocket) expectServer(t *testing.T, name string) {
	t.Helper()
	if err := w.say(""); err != nil {
		t.Fatal(err)
	}
	w.expect(t, name)
}

// awaitHolds waits until a node holds exactly the slots of the given rooms.
func awaitHolds(t *testing.T, c *cluster.Cluster, id api.NodeID, rooms ...string) {
	t.Helper()
	c.Await(fmt.Sprintf("%s to hold only %v", id, rooms), func(ctx context.Context) bool {
		view, viewErr := c.Client.Ring(ctx)
		feed, feedErr := c.Client.Slots(ctx)
		return viewErr == nil && feedErr == nil && !slices.ContainsFunc(feed.Slots, func(slot api.SlotConfig) bool {
			hasRoom := slices.ContainsFunc(rooms, func(room string) bool { return view.Slot([]byte(room)) == slot.Slot })
			return slot.Holds(id) != hasRoom
		})
	})
}

// awaitPrinted waits until a command prints a text.
func awaitPrinted(t *testing.T, c *cluster.Cluster, command, text string) {
	t.Helper()
	wait.For(t, fmt.Sprintf("stead %s to print %q", command, text), func() bool {
		return strings.Contains(stead(t, c, strings.Fields(command)...), text)
	})
}

// TestMoveWhenIdle: a socket and a long poll keep their slots through a join and a drain, while all other slots move. Operators see why,
// and can end the wait as the message says.
func TestMoveWhenIdle(t *testing.T) {
	t.Parallel()
	c, g1 := startGames(t, "--move-when-idle", "1s")
	lobby := enter(t, c, 0, "/?room=lobby")
	poll := make(chan string, 1)
	go func() {
		got, err := try(t.Context(), "GET", "http://"+c.ProxyAddrs[0]+"/poll?room=chess", nil)
		poll <- fmt.Sprint(string(got.body), " ", err)
	}()
	<-g1.polled
	startGame(t, c, "g2", "--move-when-idle", "1s")
	awaitPrinted(t, c, "nodes", "g2")
	stead(t, c, "nodes", "drain", "g1", "--no-wait")
	awaitHolds(t, c, "g1", "lobby", "chess")
	close(g1.endPolls)
	if got := <-poll; got != "g1 <nil>" {
		t.Errorf("the poll got %q", got)
	}
	awaitHolds(t, c, "g1", "lobby")

	for _, command := range []string{"slots", "ring history"} {
		awaitPrinted(t, c, command, "1 slot waits to be idle (no socket or request for 1s); the oldest room is lobby in slot")
		awaitPrinted(t, c, command, "stead keys suspend lobby")
	}
	stead(t, c, "nodes", "wait")
	lobby.expectServer(t, "g1")
	enter(t, c, 0, "/?room=lobby").expectServer(t, "g1")

	stead(t, c, "keys", "suspend", "lobby")
	awaitHolds(t, c, "g1")
	stead(t, c, "keys", "resume", "lobby")
	c.Settle()
	enter(t, c, 0, "/?room=lobby").expectServer(t, "g2")

	// A node with hooks would export nothing from such a server, and drop its rooms.
	other := c.Run(t, "g3", cluster.Binary(t), "sidecar", "--id", "g3", "--listen", cluster.FreeAddress(t), "--control", c.APIs[0],
		"--health", "", "--upstream", c.ProxyAddrs[0], "--hooks")
	if code := other.Ended(); code == 0 || !strings.Contains(other.Output(), "stead sidecar --move-when-idle") {
		t.Errorf("a node with --hooks ended with %d:\n%s", code, other.Output())
	}
}

// TestUndrainKeepsRooms: a drain that is taken back no longer waits for the node's rooms.
func TestUndrainKeepsRooms(t *testing.T) {
	t.Parallel()
	c, _ := startGames(t, "--move-when-idle", "1s")
	startGame(t, c, "g2", "--move-when-idle", "1s")
	c.Settle()
	view, err := c.Client.Ring(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	_, _, node, _ := view.Locate([]byte("lobby"))
	lobby := enter(t, c, 0, "/?room=lobby")
	drain, err := c.Client.Drain(t.Context(), node.ID)
	if err != nil {
		t.Fatal(err)
	}
	awaitHolds(t, c, node.ID, "lobby")
	stead(t, c, "nodes", "undrain", string(node.ID))
	if change, err := c.Client.Change(t.Context(), drain.Change); err != nil || change.Status != api.ChangeCancelled {
		t.Fatalf("the drain is %+v, %v", change, err)
	}
	c.Settle()
	if again, err := c.Client.Node(t.Context(), node.ID); err != nil || again.Slots != 128 {
		t.Errorf("%s has %d slots, %v", node.ID, again.Slots, err)
	}
	lobby.expectServer(t, string(node.ID))
}

// TestDrainForRestart: the probe of stead setup apply drains a node, which gets its share back although it crashes in the middle.
func TestDrainForRestart(t *testing.T) {
	t.Parallel()
	c, g1 := startGames(t, "--move-when-idle", "1s")
	lobby := enter(t, c, 0, "/?room=lobby")
	if left := stead(t, c, "setup", "probe", "rooms", "g1"); strings.Contains(left, "still has") {
		t.Errorf("the only node waits: %s", left)
	}
	startGame(t, c, "g2", "--move-when-idle", "1s")
	awaitPrinted(t, c, "nodes", "g2")
	awaitPrinted(t, c, "setup probe rooms g1", "g1 still has 1 slot")
	lobby.expectServer(t, "g1")
	g1.sidecar.Kill()
	g1.sidecar.Start()
	c.Await("g1 to have its share", func(ctx context.Context) bool {
		node, err := c.Client.Node(ctx, "g1")
		return err == nil && !node.Draining && node.Slots == 128
	})
}

// TestMoveWaitMax: after the limit, a slot moves with an open socket, whose client is told to connect again. A POST that waits and a
// response without an end do not keep it either.
func TestMoveWaitMax(t *testing.T) {
	t.Parallel()
	flags := []string{"--move-when-idle", "1h", "--move-wait-max", "1s"}
	c, g1 := startGames(t, flags...)
	lobby := enter(t, c, 0, "/?room=lobby")
	var waiting sync.WaitGroup
	for method, target := range map[string]string{"POST": "/poll?room=chess", "GET": "/poll?room=go&stream"} {
		waiting.Go(func() {
			got, err := try(t.Context(), method, "http://"+c.ProxyAddrs[0]+target, nil)
			if err == nil && !strings.Contains(string(got.body), string(api.CodeOutcomeUnknown)) {
				t.Errorf("%s %s seems whole: %s", method, target, got.body)
			}
		})
		<-g1.polled
	}
	startGame(t, c, "g2", flags...)
	c.Settle()
	moveAll(c, t, "g1")
	waiting.Wait()
	var code closed
	if text, err := lobby.receive(); !errors.As(err, &code) || code != 1012 {
		t.Errorf("received %q, %v, want the close code 1012", text, err)
	}
	enter(t, c, 0, "/?room=lobby").expectServer(t, "g2")
}

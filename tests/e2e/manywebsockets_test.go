//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

const (
	manySockets  = 1000
	talkInterval = 500 * time.Millisecond // each says something
	openAtOnce   = 16
)

// roomClient is the only client in a room, and receives its own messages.
type roomClient struct {
	room     string
	ws       *webSocket
	received atomic.Int64
	end      error // why it receives no more messages
}

// talk sends and receives messages until the context or the WebSocket ends.
func (p *roomClient) talk(ctx context.Context) {
	ticker := time.NewTicker(talkInterval)
	defer ticker.Stop()
	for ctx.Err() == nil && p.end == nil {
		p.end = p.once(fmt.Sprint(p.room, " ", p.received.Load()))
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

func (p *roomClient) once(text string) error {
	_ = p.ws.SetDeadline(time.Now().Add(cluster.Timeout))
	sendErr := p.ws.say(text) // if it is closed, receive returns the close code
	received, err := p.ws.receive()
	switch {
	case err != nil:
		return err
	case sendErr != nil:
		return sendErr
	case received != text:
		return fmt.Errorf("received %q, want %q", received, text)
	}
	p.received.Add(1)
	return nil
}

// openRoomClients opens a WebSocket to each of many rooms, through all proxies in turn.
func openRoomClients(t *testing.T, c *cluster.Cluster) []*roomClient {
	t.Helper()
	all := make([]*roomClient, manySockets)
	var opening sync.WaitGroup
	for first := range openAtOnce {
		opening.Go(func() {
			for i := first; i < len(all); i += openAtOnce {
				room := fmt.Sprint("room-", i)
				ws, err := openWebSocket(c.ProxyAddrs[i%len(c.ProxyAddrs)], "/?room="+room)
				if err != nil {
					t.Errorf("%s: %v", room, err)
					return
				}
				t.Cleanup(func() { _ = ws.Close() })
				all[i] = &roomClient{room: room, ws: ws}
			}
		})
	}
	if opening.Wait(); t.Failed() {
		t.FailNow()
	}
	return all
}

// TestManyWebSockets: a node joins and takes a ninth of the slots from under a thousand WebSockets. Those of slots
// that stay receive every message, those of slots that move are closed with 1012.
func TestManyWebSockets(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Options{
		Members: 1, Proxies: 2, State: api.StateHooks,
		ControlArgs: []string{"--keys", "query:room", "--slots", "256", "--plan-delay", "100ms"},
	})
	startRooms(t, c, "r1", 4)
	startRooms(t, c, "r2", 4)
	c.Settle()
	before, err := c.Client.Ring(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	all := openRoomClients(t, c)
	ctx, stopTalking := context.WithCancel(t.Context())
	var talking sync.WaitGroup
	for i, talker := range all {
		talking.Go(func() {
			pause(talkInterval * time.Duration(i) / manySockets)
			talker.talk(ctx)
		})
	}
	t.Cleanup(func() { stopTalking(); talking.Wait() }) // if the test fails early
	began := time.Now()
	startRooms(t, c, "r3", 1)
	c.Settle()
	t.Logf("the third node has its slots after %v", time.Since(began).Round(time.Millisecond))
	pause(2 * talkInterval) // every client has sent a message since then
	stopTalking()
	talking.Wait()

	after, err := c.Client.Ring(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	moved, received := 0, int64(0)
	for _, talker := range all {
		_, _, was, _ := before.Locate([]byte(talker.room))
		_, _, is, _ := after.Locate([]byte(talker.room))
		var code closed
		switch {
		case was.ID == is.ID && talker.end != nil:
			t.Errorf("%s stayed at %s, and ended: %v", talker.room, is.ID, talker.end)
		case was.ID != is.ID && (!errors.As(talker.end, &code) || code != 1012):
			t.Errorf("%s went from %s to %s, and ended: %v; want 1012", talker.room, was.ID, is.ID, talker.end)
		case was.ID != is.ID:
			moved++
		}
		received += talker.received.Load()
	}
	t.Logf("%d WebSockets, %d messages: %d moved and were closed with 1012, all others stay open", len(all), received, moved)
	if moved < manySockets/20 || moved > manySockets/5 {
		t.Errorf("%d moved: that is not a ninth", moved)
	}
}

package peer

import (
	"bufio"
	"bytes"
	"net"
	"testing"
	"testing/synctest"
)

// A large bulk frame arrives whole, and an urgent frame that was sent later arrives before it.
func TestUrgentFrameOvertakesLargeOne(t *testing.T) {
	withPair(t, nil, func(t *testing.T, p *pair) {
		if err := p.a.Send("b", 1, []byte("block")); err != nil {
			t.Fatal(err)
		}
		large, sent := bytes.Repeat([]byte("large "), FrameMax/6), make(chan error, 1)
		go func() { sent <- p.a.SendBulk(t.Context(), "b", 2, large) }()
		synctest.Wait() // its first piece is being written
		if err := p.a.Send("b", 3, []byte("urgent")); err != nil {
			t.Fatal(err)
		}
		close(p.handlerB.release)
		if err := <-sent; err != nil {
			t.Error(err)
		}
		synctest.Wait()
		p.handlerB.expect(t, "a 1 block", "a 3 urgent", "a 2 "+string(large))
	})
}

// A node of an earlier version does not say that it knows pieces. It gets large frames whole, in the urgent lane.
func TestNoPiecesForEarlierVersions(t *testing.T) {
	withPair(t, nil, func(t *testing.T, p *pair) {
		p.closeA(t)
		conn, there := net.Pipe()
		p.b.Accept(there, "")
		if err := sendGreeting(conn, greeting{Hello: testHello("a"), To: "b"}); err != nil {
			t.Fatal(err)
		}
		reader := bufio.NewReader(conn)
		if _, err := readGreeting(reader); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		body, sent := bytes.Repeat([]byte("x"), BulkMax+1), make(chan error, 1)
		go func() { sent <- p.b.SendBulk(t.Context(), "a", 2, body) }()
		got, err := readFrame(reader, bodyLimit)
		if err != nil || got.kind != 2 || got.lane != laneUrgent || !bytes.Equal(got.body, body) {
			t.Errorf("%d bytes of kind %d arrived in lane %d: %v", len(got.body), got.kind, got.lane, err)
		}
		if err := <-sent; err != nil {
			t.Error(err)
		}
	})
}

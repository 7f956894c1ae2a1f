package peer

import (
	"bytes"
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

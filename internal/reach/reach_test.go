package reach

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// TestMonitor: a peer that hangs or keeps refusing is found in time. One that is slow, or no longer needed, is not.
func TestMonitor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		found := make(chan string, 100)
		m := NewMonitor(func(peer string, reason error) { found <- fmt.Sprint(peer, ": ", reason) })
		defer m.Close()
		refuse := func(context.Context) error { return errors.New("refused") }
		m.Begin("slow", func(context.Context) error { return nil })
		end := m.Begin("hangs", func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
		for _, peer := range []string{"once", "twice", "twice"} {
			m.Begin(peer, refuse)()
		}
		time.Sleep(6 * time.Second)
		if len(found) != 2 || <-found != "twice: refused" || <-found != "hangs: no response within 3s" || m.Silence("hangs") == nil {
			t.Error("other peers were found than those that are silent")
		}
		end()
		if time.Sleep(6 * time.Second); m.Silence("hangs") != nil {
			t.Error("a peer that nothing waits for is remembered")
		}
	})
}

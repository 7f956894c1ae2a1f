package backlog

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestOrder: five dials wait for a full listener, and one of their clients leaves.
func TestOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var room atomic.Int64
		q := New("")
		q.look = func() int { return int(room.Load()) }
		f := func(leaving int, hasTimedOut bool, want ...int) {
			t.Helper()
			dialed := make(chan int, 5)
			for i := range cap(dialed) {
				patience := time.Hour
				if i == leaving {
					patience = time.Second
				}
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()
				go q.Dial(ctx, func() (net.Conn, error) {
					room.Add(-1)
					dialed <- i
					return nil, nil
				})
				synctest.Wait()
			}
			time.Sleep(2 * time.Second)
			if hasTimedOut {
				q.PreferNewest()
			}
			var got []int
			for range want {
				room.Add(1)
				got = append(got, <-dialed)
				synctest.Wait()
			}
			if !slices.Equal(got, want) || room.Load() != 0 {
				t.Errorf("the order is %v, want %v; the room is %d", got, want, room.Load())
			}
		}
		f(2, false, 0, 1, 3, 4)
		f(2, true, 0, 4, 3, 1)
		f(0, false, 1, 2, 3, 4)
	})
}

func TestProgramThatAcceptsCostsNoWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, looks, began := New(""), 0, time.Now()
		q.look = func() int {
			looks++
			return lengthMax
		}
		for range 10 * lengthMax {
			_, _ = q.Dial(t.Context(), func() (net.Conn, error) { return nil, nil })
		}
		if looks != 10 || time.Since(began) != 0 {
			t.Errorf("%d looks in %v", looks, time.Since(began))
		}
	})
}

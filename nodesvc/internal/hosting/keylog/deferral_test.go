package keylog

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/annex"
)

// loneNode is a testNode whose other replicas are away, and have all writes.
type loneNode struct {
	*testNode
	notice chan struct{}

	// The testNode's lock guards these.
	hasFollower bool
	delays      int
	writtenThen int // bytes, when the last delay ended
}

func (n *loneNode) WouldWriteAlone(api.Slot) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.hasFollower && n.written == 0
}

func (n *loneNode) TryDelayHandover([]byte) (annex.Delay, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delays++
	return n, true
}

func (n *loneNode) Notice() <-chan struct{} { return n.notice }

func (n *loneNode) End() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delays--
	n.writtenThen = n.written
}

func (n *loneNode) addFollower() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hasFollower = true
}

// whileAlone runs a test with a Book that has deferred the line "a" for ten minutes.
func whileAlone(t *testing.T, test func(*testing.T, *loneNode, *Book)) {
	synctest.Test(t, func(t *testing.T) {
		n := &loneNode{testNode: newNode(t), notice: make(chan struct{})}
		b := NewBook(n, n.store)
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { b.Run(ctx) })
		defer running.Wait()
		defer stop()
		say(t, b, "a")
		time.Sleep(10 * time.Minute)
		want(t, b, "a")
		want(t, NewBook(n, n.store), "")
		test(t, n, b)
	})
}

// TestDeferralEnds: a batch waits while it would be the first record of a lone primary, and is stored before it can be lost.
func TestDeferralEnds(t *testing.T) {
	f := func(name string, after time.Duration, end func(*loneNode, *Book)) {
		t.Run(name, func(t *testing.T) {
			whileAlone(t, func(t *testing.T, n *loneNode, b *Book) {
				end(n, b)
				time.Sleep(after)
				synctest.Wait()
				want(t, NewBook(n, n.store), "a")
				if n.delays != 0 || n.writtenThen == 0 {
					t.Errorf("%d delays are left, and the last one has ended after %d bytes", n.delays, n.writtenThen)
				}
			})
		})
	}
	f("a replica returns", time.Second, func(n *loneNode, _ *Book) { n.addFollower() })
	f("the slot is to move", 0, func(n *loneNode, _ *Book) { n.addFollower(); close(n.notice) })
	f("the node stops", 0, func(_ *loneNode, b *Book) { b.StopDeferring(context.Background()) })
	f("the time is over", 5*time.Minute+2*time.Second, func(*loneNode, *Book) {})
}

// TestDeferralDropsNoLine: a key that is awake is deferred too, but only while its lines have room.
func TestDeferralDropsNoLine(t *testing.T) {
	whileAlone(t, func(t *testing.T, n *loneNode, b *Book) {
		log, line := b.Log(t.Context(), 1, key), strings.Repeat("b", 1000)
		for count := range 400 {
			log.Add(api.KeyLogLine{Text: line})
			time.Sleep(100 * time.Millisecond)
			if count == 50 {
				want(t, NewBook(n, n.store), "")
			}
		}
		log.Close()
		want(t, NewBook(n, n.store), "a"+strings.Repeat(line, 400))
	})
}

// TestDeferralDropsNoKey: the keys that sleep are stored before they take more memory than they may.
func TestDeferralDropsNoKey(t *testing.T) {
	whileAlone(t, func(t *testing.T, n *loneNode, b *Book) {
		line := api.KeyLogLine{Text: strings.Repeat("b", 60<<10)}
		for number := range 600 {
			log := b.Log(t.Context(), 1, fmt.Append(nil, number))
			log.Add(line)
			log.Close()
			time.Sleep(100 * time.Millisecond)
		}
		want(t, NewBook(n, n.store), "a")
	})
}

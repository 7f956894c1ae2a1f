package replication

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication/transfer"
)

const (
	capturesMax     = 32 // states held for copies at a time: most copies wait for the other node's disk
	replacementsMax = 64 // states being replaced by copies at a time; more wait, as the disk is the limit
)

// copyManager runs the copies of slots' states to other stores and from them, and limits how many there are and how fast
// they go.
type copyManager struct {
	captures     *transfer.Semaphore // copies to other stores, from the capture of the state until it is restored there
	sends        *transfer.Semaphore // those of them that are being sent
	replacements *transfer.Semaphore // states here that are being replaced by copies

	sendRate    *transfer.RateLimiter
	receiveRate *transfer.RateLimiter
	delayed     *delayedAcks
	sent        atomic.Bool // something was sent since sendRate was adjusted last

	mu      sync.Mutex
	lastID  uint64
	out     map[uint64]*outgoingCopy // by id
	running sync.WaitGroup
	ctx     context.Context // ends with the engine
	cancel  context.CancelFunc
}

func newCopyManager(options Config, delayed *delayedAcks) *copyManager {
	const waitersMax = 1 << api.SlotBitsMax
	ctx, cancel := context.WithCancel(context.Background())
	return &copyManager{
		captures:     transfer.NewSemaphore(max(capturesMax, options.CopySlots), waitersMax),
		sends:        transfer.NewSemaphore(options.CopySlots, waitersMax),
		replacements: transfer.NewSemaphore(replacementsMax, waitersMax),
		sendRate:     transfer.NewRateLimiter(options.CopyOut),
		receiveRate:  transfer.NewRateLimiter(options.CopyIn),
		delayed:      delayed,
		lastID:       rand.Uint64(), // a receiver must not continue the copy of an earlier process with one of this process
		out:          make(map[uint64]*outgoingCopy),
		ctx:          ctx,
		cancel:       cancel,
	}
}

// start runs f in a goroutine that close waits for. It returns false if the engine is closing.
func (c *copyManager) start(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil {
		return false
	}
	c.running.Go(f)
	return true
}

// startCopy begins to copy a slot's state to another store. It returns nil if the engine is closing.
func (c *copyManager) startCopy(s *slot, to api.Replica) *outgoingCopy {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil {
		return nil
	}
	c.lastID++
	out := &outgoingCopy{id: c.lastID, slot: s, to: to, replies: make(chan OfferReply, 1), restored: make(chan ChunkAck, 1)}
	out.ctx, out.cancel = context.WithCancel(c.ctx)
	c.out[out.id] = out
	c.running.Go(func() {
		err := out.run()
		c.mu.Lock()
		delete(c.out, out.id)
		c.mu.Unlock()
		out.finish(err)
	})
	return out
}

// startReplacement runs f, which replaces a slot's state by a copy that has arrived, once there is a place.
func (c *copyManager) startReplacement(f func()) {
	c.start(func() {
		release, err := c.replacements.Acquire(c.ctx)
		if err != nil {
			return // the engine is closing
		}
		defer release()
		f()
	})
}

// startDryRun calls the service's Rehearse once there is a place. It returns false if the engine is closing.
func (c *copyManager) startDryRun(s *slot, to api.Replica, service DryRunner) bool {
	return c.start(func() {
		release, err := c.sends.Acquire(c.ctx)
		if err == nil {
			err = service.Rehearse(s.number)
			release()
		}
		s.dryRunDone(to, err)
	})
}

// withCopy calls f with a copy, unless that has ended.
func (c *copyManager) withCopy(id uint64, f func(*outgoingCopy)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if out := c.out[id]; out != nil {
		f(out)
	}
}

// failPeer interrupts the copies to a node whose connection is lost.
func (c *copyManager) failPeer(node api.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, out := range c.out {
		if out.to.Node == node {
			out.connectionLost()
		}
	}
}

// close ends all copies and waits for them.
func (c *copyManager) close() {
	c.mu.Lock()
	c.cancel()
	c.mu.Unlock()
	c.running.Wait()
}

// whileOpen calls f with a context that also ends at close, which waits for f.
func (c *copyManager) whileOpen(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	done := make(chan error, 1)
	if !c.start(func() { done <- f(ctx) }) {
		return errClosing
	}
	return <-done
}

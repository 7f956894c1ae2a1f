package replication

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
)

// startProposer returns a configProposer, and a channel that receives the batches it would send to the control plane.
func startProposer(t *testing.T) (*configProposer, <-chan []proposal) {
	p, batches := newConfigProposer(), make(chan []proposal)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for batch := p.nextBatch(); batch != nil; batch = p.nextBatch() {
			batches <- batch
		}
	}()
	t.Cleanup(func() {
		p.close()
		<-done
	})
	return p, batches
}

// Proposals that are not urgent are sent together, batchDelay after the first.
func TestProposalsAreBatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, batches := startProposer(t)
		began := time.Now()
		for i := range 5 {
			p.add(nil, api.SlotProposal{Slot: api.Slot(i)}, false)
			time.Sleep(batchDelay / 10)
		}
		if batch := <-batches; len(batch) != 5 || time.Since(began) != batchDelay {
			t.Errorf("%d proposals were sent after %v, want 5 after %v", len(batch), time.Since(began), batchDelay)
		}
	})
}

// An urgent proposal is sent at once, together with those that wait. The next one waits for batchDelay again.
func TestUrgentProposalFlushesQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, batches := startProposer(t)
		began := time.Now()
		p.add(nil, api.SlotProposal{Slot: 1}, false)
		p.add(nil, api.SlotProposal{Slot: 2}, true)
		if batch := <-batches; len(batch) != 2 || time.Since(began) != 0 {
			t.Errorf("%d proposals were sent after %v, want 2 at once", len(batch), time.Since(began))
		}
		time.Sleep(2 * batchDelay) // the first one's timer fires: the queue is empty
		p.add(nil, api.SlotProposal{Slot: 3}, false)
		began = time.Now()
		if batch := <-batches; len(batch) != 1 || time.Since(began) != batchDelay {
			t.Errorf("%d proposals were sent after %v, want 1 after %v", len(batch), time.Since(began), batchDelay)
		}
	})
}

// Proposals that do not fit one call are sent in the next, without another delay.
func TestProposalsBeyondOneCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, batches := startProposer(t)
		began := time.Now()
		for i := range api.SlotProposalsMax + 1 {
			p.add(nil, api.SlotProposal{Slot: api.Slot(i)}, false)
		}
		first, second := <-batches, <-batches
		if len(first) != api.SlotProposalsMax || len(second) != 1 || time.Since(began) != batchDelay {
			t.Errorf("%d and %d proposals were sent after %v", len(first), len(second), time.Since(began))
		}
	})
}

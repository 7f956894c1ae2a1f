package replication

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

const (
	faultsNodes    = 5
	faultsSlots    = 8
	faultsDuration = 8 * time.Second
	// Faults go on until each client has sent this many writes, which takes longer on a busy machine.
	faultsWrites = 50
)

// Slots move, nodes restart and connections are cut at random, while one client for each key writes 1, 2, 3 … and reads. A read
// returns the last acknowledged value, or one that was sent after it. REPLICATION_SEED repeats the faults of an earlier run.
func TestRandomFaults(t *testing.T) {
	t.Parallel()
	seed, err := strconv.ParseUint(os.Getenv("REPLICATION_SEED"), 10, 64)
	if err != nil {
		seed = uint64(time.Now().UnixNano())
	}
	t.Logf("REPLICATION_SEED=%d", seed)
	for _, replicas := range []int{2, 3} {
		t.Run(fmt.Sprint("replicas=", replicas), func(t *testing.T) {
			t.Parallel()
			testRandomFaults(t, replicas, tier.Size(time.Second, faultsDuration), rand.New(rand.NewPCG(seed, 1)))
		})
	}
}

func testRandomFaults(t *testing.T, replicas int, duration time.Duration, random *rand.Rand) {
	tc := newTestCluster(t, replicas)
	defer tc.stopAll()
	startNodes(tc, faultsNodes)
	for slot := range faultsSlots {
		tc.want(api.Slot(slot), randomNodes(random, replicas)...)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*faultsDuration)
	defer cancel()
	const keys = 3
	var clients sync.WaitGroup
	var busy atomic.Int64 // clients that have sent enough writes
	for slot := range faultsSlots {
		for key := range keys {
			clients.Go(func() { countUp(ctx, tc, api.Slot(slot), fmt.Sprint("k", key), &busy) })
		}
	}
	for began := time.Now(); ctx.Err() == nil && tc.noneFailed(); {
		if time.Since(began) > duration && busy.Load() == faultsSlots*keys {
			cancel()
		}
		injectFault(tc, random, replicas)
		time.Sleep(time.Duration(random.IntN(300)) * time.Millisecond)
	}
	clients.Wait()
	var moved, copied uint64
	for i := range faultsNodes {
		stats := tc.nodeAt(i).Stats()
		moved, copied = moved+stats.HandOvers, copied+stats.CopiesIn
	}
	t.Logf("%d epochs; since the nodes started last: %d handovers, %d copies", tc.epochs(), moved, copied)
}

// injectFault moves slots, restarts a node or cuts a connection, or does nothing.
func injectFault(tc *testCluster, random *rand.Rand, replicas int) {
	switch n := random.IntN(10); {
	case n < 6:
		for range 3 {
			tc.want(api.Slot(random.IntN(faultsSlots)), randomNodes(random, replicas)...)
		}
	case n < 8:
		tc.awaitReplicas()
		node := tc.nodeAt(random.IntN(faultsNodes))
		tc.kill(node)
		time.Sleep(time.Duration(random.IntN(300)) * time.Millisecond)
		tc.start(node.self.Node)
	case n < 9:
		tc.awaitReplicas()
		a, b := tc.nodeAt(random.IntN(faultsNodes)), tc.nodeAt(random.IntN(faultsNodes))
		if a != b {
			tc.disconnect(a, b)
			time.Sleep(time.Duration(random.IntN(1500)) * time.Millisecond)
			tc.reconnect(a, b)
		}
	}
}

func randomNodes(random *rand.Rand, n int) (nodes []api.NodeID) {
	for _, i := range random.Perm(faultsNodes)[:n] {
		nodes = append(nodes, api.NodeID(fmt.Sprint("n", i+1)))
	}
	return nodes
}

// awaitReplicas waits until every slot has all its replicas in sync. Before that, a fault could lose a slot's last one.
func (tc *testCluster) awaitReplicas() {
	complete := wait.Within(wait.Limit, func() bool {
		tc.mu.Lock()
		defer tc.mu.Unlock()
		for _, c := range tc.configs {
			if len(c.ISR) < tc.settings.Replicas {
				return false
			}
		}
		return true
	})
	if !complete {
		buf := make([]byte, 4<<20)
		tc.t.Fatalf("slots lack replicas for too long\n%s\n%s", tc.dump(), buf[:runtime.Stack(buf, true)])
	}
}

// noneFailed reports whether no engine has failed.
func (tc *testCluster) noneFailed() bool {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	for id, n := range tc.running {
		if err := n.Err(); err != nil {
			tc.t.Errorf("%s failed: %v", id, err)
			return false
		}
	}
	return true
}

// epochs returns the sum of all slots' epochs.
func (tc *testCluster) epochs() (sum api.Epoch) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	for _, c := range tc.configs {
		sum += c.Epoch
	}
	return sum
}

// countUp writes 1, 2, 3 … to a key until ctx ends, and checks what it reads.
func countUp(ctx context.Context, tc *testCluster, slot api.Slot, key string, busy *atomic.Int64) {
	acked, sent := 0, 0
	for ctx.Err() == nil {
		if n := tc.owner(slot); n != nil {
			if sent++; sent == faultsWrites {
				busy.Add(1)
			}
			if n.writeCount(slot, key, sent) {
				acked = sent
			}
		}
		if n := tc.owner(slot); n != nil {
			if got, ok := n.readCount(slot, key); ok && (got < acked || got > sent) {
				tc.t.Errorf("slot %d %s: %s returned %d, want %d to %d", slot, key, n.self.Node, got, acked, sent)
				return
			}
		}
		time.Sleep(time.Millisecond)
	}
	if sent < faultsWrites {
		tc.t.Errorf("slot %d %s: only %d writes", slot, key, sent)
	}
}

func (n *testNode) writeCount(slot api.Slot, key string, count int) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	_, err := n.Update(ctx, slot, []byte(key), func() ([]byte, error) { return fmt.Appendf(nil, "%s=%d", key, count), nil })
	return err == nil
}

func (n *testNode) readCount(slot api.Slot, key string) (count int, ok bool) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	err := n.Read(ctx, slot, func() error { count, _ = strconv.Atoi(n.service.get(slot, key)); return nil }, false)
	return count, err == nil
}

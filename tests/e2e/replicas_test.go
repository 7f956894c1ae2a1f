//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/history"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// TestReplicasChange changes the number of replicas from 2 to 3, 1 and 2 under load. No request fails, the responses are
// linearizable, and no slot has fewer copies than both numbers say.
func TestReplicasChange(t *testing.T) {
	t.Parallel()
	c := startManaged(t, 2, 4, 256)
	load := startRegisterLoad(t, c)
	changeReplicas(t, c, 2, 3, 1, 2)
	load.end(t)
}

// TestReplicasChangeWithEarlierProcesses does the same while half of the nodes and proxies are of the last release.
func TestReplicasChangeWithEarlierProcesses(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	earlier := cluster.BinaryOf(t, cluster.LastRelease)
	c := startManaged(t, 2, 4, 256)
	for i, process := range []*cluster.Process{c.Proxies[0], c.Nodes[0], c.Nodes[1]} {
		process.Stop()
		process.Upgrade(earlier)
		process.Start()
		if i == 0 {
			c.AwaitProxy(0)
		}
		c.Settle()
	}
	load := startRegisterLoad(t, c)
	changeReplicas(t, c, 2, 3, 1, 2)
	load.end(t)
}

// changeReplicas changes the number of replicas, from the first to each of the others.
func changeReplicas(t *testing.T, c *cluster.Cluster, had int, numbers ...int) {
	t.Helper()
	for _, replicas := range numbers {
		copies := watchCopies(t, c)
		began := time.Now()
		setting := fmt.Sprintf("replicas=%d", replicas)
		if plan := steadCode[api.RingPlan](t, c, 1, "cluster", "set", "--dry-run", setting); plan.Copied != max(0, replicas-had)*256 || plan.Deleted != max(0, had-replicas)*256 {
			t.Errorf("%s: the plan is to copy %d and delete %d", setting, plan.Copied, plan.Deleted)
		}
		changed := steadCode[api.ChangeResponse](t, c, 0, "cluster", "set", setting)
		c.Await(setting, func(ctx context.Context) bool {
			change, err := c.Client.Change(ctx, changed.Change)
			return err == nil && change.Status == api.ChangeDone
		})
		logTime(t, fmt.Sprintf("from %d to %d replicas", had, replicas), time.Since(began))
		expectReplicas(t, c, replicas)
		if fewest := copies(); fewest < min(had, replicas) {
			t.Errorf("%s: a slot had %d copies", setting, fewest)
		}
		had = replicas
	}
}

// watchCopies watches the slots. The function that it returns ends that, and returns the lowest number of copies in sync that a
// slot had.
func watchCopies(t *testing.T, c *cluster.Cluster) func() int {
	ctx, stop := context.WithCancel(t.Context())
	fewest := api.ReplicasMax
	var watching sync.WaitGroup
	first := make(chan struct{})
	seen := sync.OnceFunc(func() { close(first) })
	watching.Go(func() {
		_ = c.Client.WatchSlots(ctx, func(feed api.SlotFeed) {
			for _, slot := range feed.Slots {
				fewest = min(fewest, len(slot.ISR))
			}
			seen()
		})
	})
	<-first
	return func() int { stop(); watching.Wait(); return fewest }
}

// registerLoad is a load whose responses are recorded, to check whether they are linearizable.
type registerLoad struct {
	recorder *history.Recorder
	proxies  []string
	stop     context.CancelFunc
	all      sync.WaitGroup

	mu     sync.Mutex
	failed []string
}

const (
	registerClients  = 16
	registerKeys     = 8
	registerInterval = 20 * time.Millisecond
)

func startRegisterLoad(t *testing.T, c *cluster.Cluster) *registerLoad {
	t.Helper()
	recorder, err := history.Open(filepath.Join(t.TempDir(), "history"), registerKeys)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	l := &registerLoad{recorder: recorder, proxies: c.ProxyAddrs, stop: stop}
	for client := range registerClients {
		l.all.Go(func() {
			random := rand.New(rand.NewPCG(1, uint64(client)))
			for ctx.Err() == nil {
				l.request(client, random)
				pause(registerInterval)
			}
		})
	}
	return l
}

// request writes or reads a random key.
func (l *registerLoad) request(client int, random *rand.Rand) {
	o := history.Operation{Client: client, Key: l.recorder.Key(random.IntN(registerKeys)), Kind: history.Get}
	method := http.MethodGet
	if random.IntN(2) == 0 {
		o.Kind, method = history.Put, http.MethodPut
	}
	o, begun := l.recorder.Begin(o)
	if !begun {
		return
	}
	var body []byte
	if o.Writes() {
		body = []byte(o.Value)
	}
	got, err := sendWithRetry(method, kvURL(l.proxies[random.IntN(len(l.proxies))], []byte(o.Key)), body)
	missing := o.Kind == history.Get && got.status == http.StatusNotFound
	if err != nil || got.status/100 != 2 && !missing {
		l.recorder.Unknown(o.ID)
		l.mu.Lock()
		l.failed = append(l.failed, fmt.Sprintf("%s: %d %s %v", o, got.status, got.body, err))
		l.mu.Unlock()
		return
	}
	response := history.Response{Held: !missing, Tag: got.header.Get("Etag")}
	if missing {
		response.Tag = ""
	} else if o.Kind == history.Get {
		response.Value = string(got.body)
	}
	l.recorder.Responded(o.ID, response)
}

// end stops the clients, and fails the test if a request failed or the responses are not linearizable.
func (l *registerLoad) end(t *testing.T) {
	t.Helper()
	l.stop()
	l.all.Wait()
	operations := 0
	for _, key := range l.recorder.Keys() {
		done := l.recorder.Operations(key)
		operations += len(done)
		if err := history.Check(done); err != nil {
			t.Errorf("%s: %v", key, err)
		}
	}
	t.Logf("%d requests on %d keys, %d failed", operations, len(l.recorder.Keys()), len(l.failed))
	if operations < 500 {
		t.Errorf("%d requests are too few for a meaningful test", operations)
	}
	if len(l.failed) > 0 {
		t.Errorf("%d requests failed: %s", len(l.failed), strings.Join(l.failed[:min(len(l.failed), 5)], "\n"))
	}
	if err := l.recorder.Close(); err != nil {
		t.Error(err)
	}
}

// expectReplicas checks the number of replicas of every slot, once the cluster has settled.
func expectReplicas(t *testing.T, c *cluster.Cluster, replicas int) {
	t.Helper()
	c.Settle()
	wait.NoError(t, func() error { // under load, a replica can leave an in-sync set for a moment
		feed, err := c.Client.Slots(latest(t.Context()))
		if i := slices.IndexFunc(feed.Slots, func(slot api.SlotConfig) bool { return len(slot.ISR) != replicas }); i >= 0 {
			return fmt.Errorf("want %d replicas: %+v", replicas, feed.Slots[i])
		}
		return err
	})
}

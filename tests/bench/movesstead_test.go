//go:build bench && linux

package bench

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/tests/cluster"
)

const (
	stalledAfter = time.Minute            // without a change of any slot
	lookInterval = 100 * time.Millisecond // between two polls of the slots
)

// growStead grows a cluster of one member, one proxy and nodes of the key-value store. Every value is synced before it
// is acknowledged. The arguments are flags for each node.
func growStead(nodeArgs ...string) func(testing.TB, values) moved {
	return func(t testing.TB, all values) (m moved) {
		c := cluster.Start(t, cluster.Options{RealTimers: true, Members: 1, Proxies: 1, Nodes: 3, State: api.StateManaged, Replicas: *replicas, NodeArgs: nodeArgs})
		proxy := newKV(c.ProxyAddrs[0])
		defer proxy.http.CloseIdleConnections()
		m.load = all.load(t, func(i int, value []byte) error { return proxy.put(t.Context(), keyOf(i), value) })
		start := time.Now()
		c.AddNode()
		m.join = awaitMoving(t, c.Client, len(c.Nodes))
		before, copied := workOf(t, c.Nodes...), copiedBy(t, c)
		start = start.Add(m.join)
		awaitSettled(t, c.Client, 4)
		m.move = time.Since(start)
		m.used, m.copied = workOf(t, c.Nodes...).since(before), copiedBy(t, c)-copied
		all.check(t, func(i int) ([]byte, error) { return proxy.get(t.Context(), keyOf(i)) })
		m.disk = diskAlone(t, m.copied)
		return m
	}
}

// awaitMoving waits until the given number of nodes should have slots, and returns how long that took.
func awaitMoving(t testing.TB, c *client.Client, nodes int) time.Duration {
	t.Helper()
	return awaitSlots(t, c, "a new plan of the slots", func(feed api.SlotFeed) bool {
		return len(feed.Nodes) == nodes && len(wantedBy(feed)) == nodes
	})
}

// awaitSettled waits until every slot is on the nodes that should have it, and the given number of nodes have slots.
// It is for measured moves: Cluster.Settle polls every process, which would add to their time and CPU.
func awaitSettled(t testing.TB, c *client.Client, nodes int) {
	t.Helper()
	allNodesUp := func(api.Replica) bool { return true }
	awaitSlots(t, c, "the slots to be where they are wanted", func(feed api.SlotFeed) bool {
		return len(wantedBy(feed)) == nodes && !slices.ContainsFunc(feed.Slots, func(slot api.SlotConfig) bool {
			return slot.Health(allNodesUp) != api.SlotSettled
		})
	})
}

// wantedBy counts the slots that each node should hold.
func wantedBy(feed api.SlotFeed) map[api.NodeID]int {
	slots := make(map[api.NodeID]int)
	for _, slot := range feed.Slots {
		for _, node := range slot.Want {
			slots[node]++
		}
	}
	return slots
}

// awaitSlots waits until the slots are as they should be. It follows their changes, which costs the cluster little.
func awaitSlots(t testing.TB, c *client.Client, what string, reached func(api.SlotFeed) bool) time.Duration {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	feeds := make(chan api.SlotFeed)
	go func() {
		_ = c.WatchSlots(ctx, func(feed api.SlotFeed) {
			select {
			case feeds <- feed:
			case <-ctx.Done():
			}
		})
	}()
	start, changed := time.Now(), time.Now()
	var now api.SlotFeed
	isNew := false
	look := time.NewTicker(lookInterval)
	defer look.Stop()
	for {
		select {
		case next := <-feeds:
			slots := now.Slots
			if next.Full {
				slots = make([]api.SlotConfig, len(next.Slots))
			}
			for _, slot := range next.Slots {
				slots[slot.Slot] = slot
			}
			now, isNew, changed = next, true, time.Now()
			now.Slots = slots
		case <-look.C:
			if isNew && reached(now) {
				return time.Since(start)
			}
			isNew = false
		}
		if time.Since(changed) > stalledAfter {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// epochsOf returns the epoch of each slot. It increases when the slot's replicas change.
func epochsOf(t testing.TB, c *client.Client) map[api.Slot]api.Epoch {
	t.Helper()
	feed, err := c.Slots(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	epochs := make(map[api.Slot]api.Epoch)
	for _, slot := range feed.Slots {
		epochs[slot.Slot] = slot.Epoch
	}
	return epochs
}

// changedSince counts the slots whose epoch has increased.
func changedSince(t testing.TB, c *client.Client, before map[api.Slot]api.Epoch) (changed int) {
	t.Helper()
	for slot, epoch := range epochsOf(t, c) {
		if epoch != before[slot] {
			changed++
		}
	}
	return changed
}

// copiedBy is how many bytes all nodes have received from each other.
func copiedBy(t testing.TB, c *cluster.Cluster) (sum int64) {
	t.Helper()
	for _, address := range c.NodeAddrs {
		sum += copiedTo(t, address)
	}
	return sum
}

func copiedTo(t testing.TB, address string) int64 {
	t.Helper()
	response, err := http.Get("http://" + address + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	_, after, found := strings.Cut(string(text), "\nstead_node_peer_received_bytes_total ")
	if !found {
		return 0 // its slots are not open yet
	}
	number, _, _ := strings.Cut(after, "\n")
	copied, err := strconv.ParseFloat(number, 64)
	if err != nil {
		t.Fatal(err)
	}
	return int64(copied)
}

// kv is a client of the key-value store behind a proxy.
type kv struct {
	http *http.Client
	url  string
}

func newKV(proxy string) *kv {
	return &kv{&http.Client{Timeout: time.Minute, Transport: &http.Transport{MaxIdleConnsPerHost: loaders}}, "http://" + proxy + "/kv/"}
}

func (k *kv) put(ctx context.Context, key string, value []byte) error {
	_, err := k.do(ctx, http.MethodPut, key, value)
	return err
}

func (k *kv) get(ctx context.Context, key string) ([]byte, error) {
	return k.do(ctx, http.MethodGet, key, nil)
}

func (k *kv) do(ctx context.Context, method, key string, value []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, k.url+key, bytes.NewReader(value))
	if err != nil {
		return nil, err
	}
	response, err := k.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: %s: %s", method, key, response.Status, body)
	}
	return body, err
}

//go:build e2e

package e2e

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stead-io/stead/api"
)

// TestOneNodeBackAfterAllStopped: all nodes are told to stop at once, and one of them starts again. It serves every slot of which it
// has a copy, because nothing was written since. The others wait for the nodes that have one.
func TestOneNodeBackAfterAllStopped(t *testing.T) {
	t.Parallel()
	const slots = 256
	c := startManaged(t, 2, 3, slots)
	keys := keysOf(t, c, "", slots)
	for _, key := range keys {
		store(t, c, key, key)
	}
	c.Settle()
	before, err := c.Client.Slots(latest(t.Context()))
	if err != nil {
		t.Fatal(err)
	}
	view, err := c.Client.Ring(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	for _, node := range c.Nodes {
		all.Go(node.Stop)
	}
	all.Wait()

	c.Nodes[0].Start()
	hasCopy := func(key []byte) bool {
		slot, _, _, _ := view.Locate(key)
		return before.Slots[slot].Holds("n1")
	}
	c.Await("n1 to serve the slots of which it has a copy", func(ctx context.Context) bool {
		return !slices.ContainsFunc(keys, func(key []byte) bool {
			got, err := try(ctx, http.MethodGet, kvURL(c.ProxyAddrs[0], key), nil)
			return hasCopy(key) && (err != nil || got.status != http.StatusOK || string(got.body) != string(key))
		})
	})
	for _, key := range keys {
		if got := must(t, http.MethodGet, kvURL(c.ProxyAddrs[1], key), nil); !hasCopy(key) && got.status != http.StatusServiceUnavailable {
			t.Errorf("%s: %d %s, but n1 has no copy", key, got.status, got.body)
		}
	}
	for _, args := range [][]string{{"slots"}, {"doctor"}} {
		if output, _ := steadTry(t, c, args...); !strings.Contains(output, " wait for n2 or n3") {
			t.Errorf("stead %s does not say which nodes slots wait for:\n%s", args[0], output)
		}
	}
	c.Nodes[1].Start()
	c.Await("every slot to be served", func(ctx context.Context) bool {
		feed, err := c.Client.Slots(ctx)
		return err == nil && !slices.ContainsFunc(feed.Slots, func(slot api.SlotConfig) bool { return slot.Primary == "n3" })
	})
	c.Nodes[2].Start()
	c.Settle()
}

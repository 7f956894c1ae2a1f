//go:build e2e

package e2e

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

// queued is how many requests of each kind wait in the sockets of a stopped node.
const queued = 8

// TestStoppedPrimaryIsFenced stops the primary of a key, so that another node takes over and accepts a write. When the
// first one continues, with requests in its sockets, it must acknowledge none of the writes and return no stale value.
func TestStoppedPrimaryIsFenced(t *testing.T) {
	t.Parallel()
	c := startWithRealTimers(t, 2, 3, 256)
	for round := range 2 {
		checkStoppedPrimary(t, c, keyNumber(round), round)
	}
}

func checkStoppedPrimary(t *testing.T, c *cluster.Cluster, key []byte, round int) {
	ctx, cancel := context.WithTimeout(t.Context(), cluster.Timeout)
	defer cancel()
	view, err := c.Client.Ring(ctx)
	if err != nil {
		t.Fatal(err)
	}
	slot, epoch, old, found := view.Locate(key)
	if !found {
		t.Fatalf("%s has no primary", key)
	}
	before, after := fmt.Appendf(nil, "before-%d", round), fmt.Appendf(nil, "after-%d", round)
	store(t, c, key, before)

	place := int(old.ID[1] - '1')
	c.Nodes[place].Pause()
	waiting := queue(t, c.NodeAddrs[place], key, slot, epoch)
	c.Await("another primary", func(ctx context.Context) bool {
		config, err := c.Client.Slot(ctx, slot)
		return err == nil && config.Primary != "" && config.Primary != old.ID
	})
	store(t, c, key, after)
	c.Nodes[place].Signal(syscall.SIGCONT)

	allowed := [][]byte{after}
	for _, request := range waiting {
		allowed = append(allowed, request.check(t, epoch, after)...)
	}
	got := must(t, http.MethodGet, kvURL(c.ProxyAddrs[0], key), nil)
	if !slices.ContainsFunc(allowed, func(value []byte) bool { return bytes.Equal(got.body, value) }) {
		t.Errorf("round %d: %s is %s, acknowledged were %q", round, key, got.body, allowed)
	}
	c.Settle()
}

// store writes a key as soon as that is possible.
func store(t *testing.T, c *cluster.Cluster, key, value []byte) {
	t.Helper()
	c.Await(string(key)+" to be written", func(ctx context.Context) bool {
		got, err := try(ctx, http.MethodPut, kvURL(c.ProxyAddrs[0], key), value)
		return err == nil && got.status/100 == 2
	})
}

// waitingRequest is a request in the socket of a stopped process.
type waitingRequest struct {
	conn   net.Conn
	method string
	value  []byte // of a write
}

// latePrefix starts the values of writes that wait in the sockets.
const latePrefix = "late-"

// queue sends writes and reads to a stopped node, as a proxy with an old ring would. The kernel accepts them.
func queue(t *testing.T, address string, key []byte, slot api.Slot, epoch api.Epoch) (waiting []waitingRequest) {
	t.Helper()
	for i := range 2 * queued {
		conn, err := net.DialTimeout("tcp", address, time.Second)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		method, body := http.MethodGet, ""
		if i%2 == 0 {
			method, body = http.MethodPut, fmt.Sprint(latePrefix, i)
		}
		_, err = fmt.Fprintf(conn, "%s /kv/%s HTTP/1.1\r\nHost: node\r\n%s: %s\r\n%s: %d\r\n%s: %d\r\nContent-Length: %d\r\n\r\n%s",
			method, key, api.HeaderKey, key, api.HeaderSlot, slot, api.HeaderEpoch, epoch, len(body), body)
		if err != nil {
			t.Fatal(err)
		}
		waiting = append(waiting, waitingRequest{conn, method, []byte(body)})
	}
	return waiting
}

// check reads the response: in its old epoch the node may neither acknowledge a write nor return a value. If it has
// become primary again, it knows the values written in between, and its acknowledgements count.
func (w waitingRequest) check(t *testing.T, old api.Epoch, newest []byte) (acknowledged [][]byte) {
	t.Helper()
	_ = w.conn.SetReadDeadline(time.Now().Add(cluster.Timeout))
	response, err := http.ReadResponse(bufio.NewReader(w.conn), nil)
	if err != nil {
		t.Errorf("a waiting %s got no response: %v", w.method, err)
		return nil
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	if response.StatusCode/100 != 2 {
		return nil
	}
	epoch, err := strconv.ParseUint(response.Header.Get(api.HeaderEpoch), 10, 64)
	late := w.method == http.MethodPut || bytes.HasPrefix(body, []byte(latePrefix)) || bytes.Equal(body, newest)
	if err != nil || api.Epoch(epoch) <= old || !late {
		t.Errorf("the old primary responds to a %s in epoch %d (its own was %d) with %d %s", w.method, epoch, old, response.StatusCode, body)
	}
	if w.method == http.MethodPut {
		return [][]byte{w.value}
	}
	return nil
}

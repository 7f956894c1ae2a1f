package dataplane

import (
	"bufio"
	"io"
	"net/http"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// statelessRing is like ring, for a stateless service.
func (c *testCaches) statelessRing(t *testing.T, number uint64) *ring.View {
	view := c.ring(t, number)
	view.Settings.Keys, view.Settings.NoKey = []string{}, api.NoKeyAny
	return view
}

func TestStatelessRequestGoesToOneNode(t *testing.T) {
	t.Parallel()
	missing := func(w http.ResponseWriter, r *http.Request) {
		if r.Header[api.HeaderKey] != nil || r.Header[api.HeaderCacheEpoch] != nil {
			t.Errorf("the node gets %v", r.Header)
		}
		w.WriteHeader(404)
	}
	c := startCaches(t, missing, missing, missing)
	proxy, _ := start(t, c.statelessRing(t, 1), patient)
	reached := map[string]bool{}
	for _, line := range []string{"GET /kv/a", "PUT /kv/a", "PURGE /kv/a", "BAN /", "GET /a%2F..%2Fb", "GET " + api.AlarmsPath} {
		response, _ := ask(t, proxy, line+" HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n")
		got := c.take()
		if response.StatusCode != 404 || len(got) != 1 {
			t.Fatalf("%s gets %d, and the nodes have got %q", line, response.StatusCode, got)
		}
		reached[got[0][:2]] = true
	}
	if len(reached) != 3 {
		t.Errorf("only %v have got requests", reached)
	}
}

func TestStatelessRequestGoesToTheNextNode(t *testing.T) {
	t.Parallel()
	c := startCaches(t, nil, nil, named)
	proxy, _ := start(t, c.statelessRing(t, 1), patient)
	for range 6 {
		served(t, proxy, requestFor("POST", "a"), "n3")
	}

	c = startCaches(t, crashing, crashing, crashing)
	proxy, _ = start(t, c.statelessRing(t, 1), patient)
	for method, sends := range map[string]int{"GET": 2, "POST": 1} {
		refused(t, proxy, requestFor(method, "a"), 502, "owner_failed")
		if got := c.take(); len(got) != sends {
			t.Errorf("the nodes have got %q", got)
		}
	}
}

func TestStatelessStreamOutlastsItsNodesSlots(t *testing.T) {
	t.Parallel()
	finish := make(chan struct{})
	c := startCaches(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", api.TypeEvents)
		_ = http.NewResponseController(w).Flush()
		select {
		case <-finish:
			_, _ = io.WriteString(w, "data: 1\n\n")
		case <-r.Context().Done():
		}
	}, named)
	allAt := func(number uint64, node ring.NodeIndex) *ring.View {
		return viewOf(t, number, func(table *ring.Table) {
			table.Nodes = c.nodes[:node+1]
			for slot := range table.Epochs {
				table.Epochs[slot], table.Owners[slot] = api.Epoch(number), node
			}
		}, func(settings *api.Settings) { *settings = c.statelessRing(t, 1).Settings })
	}
	proxy, control := start(t, allAt(1, 0), patient)
	conn := dial(t, proxy)
	_, _ = io.WriteString(conn, requestFor("GET", "a"))
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	control.publish(allAt(2, 1))
	control.awaitBeat(t, func(beat api.ProxyBeat) bool { return beat.Version.Number == 2 })
	served(t, proxy, requestFor("GET", "a"), "n2")
	close(finish)
	if rest, err := io.ReadAll(response.Body); err != nil || string(rest) != "data: 1\n\n" {
		t.Errorf("the stream has %q: %v", rest, err)
	}
}

func TestStatelessConnectionsHaveNoKey(t *testing.T) {
	t.Parallel()
	stateless := func(s *api.Settings) { s.Cache, s.Keys, s.NoKey = true, []string{}, api.NoKeyAny }
	view := ringOfHosts(t, 1, stateless, startTLSGreeter(t, "n1"), startTLSGreeter(t, "n2"))
	for _, key := range []func(*Config){byServerName, byClientIP} {
		proxy := startWith(t, listingControl{newFakeControl(view), "acme"}, patient, key, func(c *Config) { c.FirstWait = never })
		connect := func() string { return greeting(asClientOf("shop.acme.com", dialTCP(t, proxy, 7))) }
		if both := connect() + connect(); both != "n1n2" && both != "n2n1" {
			t.Errorf("two connections of one client get %q", both)
		}
	}
}

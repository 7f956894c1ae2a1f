package nodes

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/testkit/fakecontrol"
)

// drainOf returns the progress of a drain of n2, with members that have these responses by path.
func drainOf(t *testing.T, responses map[string]any) *drainProgress {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fakecontrol.Respond(w, responses[r.URL.Path]) }))
	t.Cleanup(server.Close)
	members, err := client.New(client.Config{Members: []string{server.URL}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(members.Close)
	return &drainProgress{members: members, node: "n2", out: connection.NewSession(&cobra.Command{}, members, output.AsTable).Out}
}

func TestDrainNeedsEveryProxy(t *testing.T) {
	drained, idle := api.Version{Generation: 1, Number: 7}, map[api.NodeID]int64{"n2": 0}
	d := drainOf(t, map[string]any{"/v1/nodes/n2": api.Node{Draining: true}, "/v1/proxies": api.ProxyList{Proxies: []api.Proxy{
		{ID: "idle", Status: api.ProxyUp, Version: drained, InFlight: idle},
		{ID: "ended", Status: api.ProxyDown, Ended: true},
		{ID: "silent", Status: api.ProxyDown, Version: drained, LastBeat: api.Duration(time.Hour)},
		{ID: "mute", Status: api.ProxyUp, Version: drained},
		{ID: "late", Status: api.ProxyUp, Version: api.Version{Generation: 1, Number: 6}, InFlight: idle},
	}}})
	obstacles, silent, err := d.findRequests(t.Context(), drained)
	want := "proxy silent sends no beats; proxy mute does not say whether it has requests there; proxy late still uses ring 1-6"
	if got := strings.Join(obstacles, "; "); got != want || err != nil {
		t.Errorf("got %q and %v", got, err)
	}
	since := map[api.ProxyID]time.Time{"back": time.Now().Add(-time.Hour)}
	if err := d.checkSilence(since, silent); err != nil {
		t.Errorf("the drain fails at once: %v", err)
	}
	since["silent"] = since["silent"].Add(-proxySilenceMax)
	if err := d.checkSilence(since, silent); err == nil || !strings.Contains(exit.NextStep(err), "stead proxies dismiss silent") {
		t.Errorf("got %v", err)
	}
}

func TestStandstillHasAReason(t *testing.T) {
	f := func(handsOver bool, cutOff, want string) {
		t.Helper()
		d := drainOf(t, map[string]any{"/v1/nodes": api.NodeList{Nodes: []api.Node{{ID: "n2", Status: api.NodeUp, CutOff: cutOff}}}})
		d.handsOver, d.held = handsOver, map[api.Slot]heldSlot{5: {Slot: 5, Primary: "n2", Want: []api.NodeID{"n1"}}}
		if reasons := d.findWaits(t.Context()); len(reasons) > 0 {
			t.Errorf("a drain that has just begun waits: %v", reasons)
		}
		d.moved = d.moved.Add(-standstillTime)
		if reasons := d.findWaits(t.Context()); len(reasons) != 1 || !strings.Contains(reasons[0].Text, want) {
			t.Errorf("got %v, want %q", reasons, want)
		}
	}
	f(true, "2 of 2 nodes cannot connect to it", "slot 5 needs n2 (2 of 2 nodes cannot connect to it)")
	f(true, "", "n2 has yet to move slot 5 to n1")
	f(false, "", "start or add one")
}

func TestDrainWaitsForQuietSessions(t *testing.T) {
	w, began := &sessionWait{node: "n2", quietFor: time.Minute}, time.Now()
	idle := map[api.NodeID]int64{"n2": 0}
	quiet := func(since time.Duration) api.Proxy {
		return api.Proxy{InFlight: idle, Quiet: map[api.NodeID]api.Duration{"n2": api.Duration(since)}}
	}
	f := func(after time.Duration, want string, proxies ...api.Proxy) {
		t.Helper()
		if got := strings.Join(w.obstacles(proxies, began.Add(after)), "; "); got != want {
			t.Errorf("after %v: got %q, want %q", after, got, want)
		}
	}
	f(0, "", quiet(time.Hour), quiet(time.Minute))
	f(0, "proxy p3 does not say when it last had a request there", quiet(time.Hour), api.Proxy{ID: "p3", InFlight: idle})
	f(0, "its sessions have been quiet for 40s of 1m0s", quiet(time.Hour), api.Proxy{Ended: true, LastBeat: api.Duration(40 * time.Second)})
	f(0, "its sessions have been quiet for 10s of 1m0s", quiet(time.Hour), quiet(10*time.Second))
	f(30*time.Second, "its sessions have been quiet for 40s of 1m0s", quiet(time.Hour)) // the other proxy has left the list
	f(50*time.Second, "", quiet(time.Hour))
}

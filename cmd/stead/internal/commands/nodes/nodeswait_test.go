package nodes

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/testkit/fakecontrol"
	"github.com/stead-io/stead/tests/tier"
)

// TestBeatLog: a node is alive once it has sent two heartbeats since the command started. One may have been in flight when
// the node was killed.
func TestBeatLog(t *testing.T) {
	start := time.Unix(0, 0)
	at := func(ms int) time.Time { return start.Add(time.Duration(ms) * time.Millisecond) }
	f := func(want bool, beats ...int) { // a response at each time, with the time of the last heartbeat
		t.Helper()
		log := NewBeatLog(start)
		for i := 0; i < len(beats); i += 2 {
			ago := api.Duration(at(beats[i]).Sub(at(beats[i+1])))
			log.Record(api.Node{ID: "n1", LastBeat: &ago}, at(beats[i]), at(beats[i]))
		}
		if log.Alive["n1"] != want {
			t.Errorf("%v: got %v", beats, !want)
		}
	}
	f(false)
	f(false, 10, -50)
	f(false, 10, -50, 300, 200)
	f(false, 300, 200, 400, 200, 5000, 200) // it was killed
	f(false, 300, 200, 400, 250)            // the second one is its registration
	f(true, 10, -50, 300, 200, 500, 450)
	log := NewBeatLog(start)
	log.Record(api.Node{ID: "n1"}, at(1), at(1))
	log.Record(api.Node{ID: "n2", Lease: api.LeaseNone}, at(1), at(1))
	ago := api.Duration(0)
	for _, sent := range []int{100, 300} { // the responses take longer than the time between two heartbeats
		log.Record(api.Node{ID: "n3", LastBeat: &ago}, at(sent), at(sent+300))
	}
	if log.Alive["n1"] || !log.Alive["n2"] || log.Alive["n3"] {
		t.Errorf("alive: %v", log.Alive)
	}
}

// waiting is a fake control plane whose state changes with the time since its start.
type waiting struct {
	nodes   func(after time.Duration) []api.Node
	cluster func(after time.Duration) api.Cluster
	// isPartial says that the leader is new.
	isPartial bool
}

// wait runs the command, and returns how long it took.
func (w *waiting) wait(t *testing.T, id api.NodeID, timeout time.Duration) (took time.Duration, err error) {
	t.Helper()
	began := time.Now()
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/nodes", func(out http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("consistency") != "linearizable" {
			t.Error("the nodes may be out of date")
		}
		fakecontrol.Respond(out, api.NodeList{Nodes: w.nodes(time.Since(began)), IsPartial: w.isPartial})
	})
	mux.HandleFunc("GET /v1/cluster", func(out http.ResponseWriter, _ *http.Request) { fakecontrol.Respond(out, w.cluster(time.Since(began))) })
	server := httptest.NewServer(mux)
	defer server.Close()
	made, err := client.New(client.Config{Members: []string{server.URL}, FailFast: true})
	if err != nil {
		t.Fatal(err)
	}
	defer made.Close()
	err = awaitSafeWith(t, made, id, timeout)
	return time.Since(began), err
}

// awaitSafeWith runs the command with a client.
func awaitSafeWith(t *testing.T, with *client.Client, id api.NodeID, timeout time.Duration) error {
	command := &cobra.Command{}
	command.SetContext(t.Context())
	command.SetErr(&strings.Builder{})
	return AwaitSafe(connection.NewSession(command, with, output.AsTable), id, timeout)
}

// beating returns a node that sends a heartbeat every 100 ms until it is killed.
func beating(id api.NodeID, after, killed time.Duration) api.Node {
	const interval = 100 * time.Millisecond
	ago := api.Duration(after - min(after, killed).Truncate(interval))
	return api.Node{ID: id, Status: api.NodeUp, LastBeat: &ago}
}

func TestWaitIsSafe(t *testing.T) {
	tier.Long(t)
	const never = time.Hour
	settled := func(time.Duration) api.Cluster {
		return api.Cluster{Slots: map[api.SlotHealth]int{api.SlotSettled: 200, api.SlotMoving: 56}}
	}
	f := func(name string, w *waiting, id api.NodeID, atLeast time.Duration, want string) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			timeout := 20 * time.Second
			if want != "" {
				timeout = time.Second
			}
			took, err := w.wait(t, id, timeout)
			switch {
			case want == "" && (err != nil || took < atLeast):
				t.Errorf("%v after %v, want success after %v", err, took, atLeast)
			case want != "" && (err == nil || !errors.As(err, new(unsafeError)) || !strings.Contains(err.Error(), want)):
				t.Errorf("got %v, want %q", err, want)
			}
		})
	}
	two := func(killed time.Duration) func(time.Duration) []api.Node {
		return func(after time.Duration) []api.Node {
			return []api.Node{beating("n1", after, killed), beating("n2", after, never)}
		}
	}
	f("primaries elsewhere", &waiting{nodes: two(never), cluster: settled}, "n1", 100*time.Millisecond, "")
	f("killed just before", &waiting{nodes: two(0), cluster: settled}, "", 0, "waiting for heartbeats of 1 node: n1")
	f("killed just before, with a heartbeat in flight", &waiting{nodes: two(100 * time.Millisecond), cluster: settled}, "n1", 0, "waiting for heartbeats of 1 node: n1")
	f("a new leader", &waiting{nodes: two(never), cluster: settled, isPartial: true}, "", 0, "still collects reports")
	f("second copies are due", &waiting{nodes: two(never), cluster: func(after time.Duration) api.Cluster {
		cluster := settled(after)
		cluster.Settings.AutoReplicas, cluster.Settings.Replicas, cluster.Copies = true, 1, 1
		return cluster
	}}, "", 0, "slots are getting 2 copies instead of 1")
	f("never registered", &waiting{nodes: two(never), cluster: settled}, "n3", 0, "n3 is not registered")
	f("copies are missing for a while", &waiting{nodes: two(never), cluster: func(after time.Duration) api.Cluster {
		if after > time.Second {
			return settled(after)
		}
		return api.Cluster{Slots: map[api.SlotHealth]int{api.SlotDegraded: 1}, Degraded: &api.Degraded{Slots: 1, Summary: "1 slot"}}
	}}, "", time.Second, "")
	f("copies are missing", &waiting{nodes: func(after time.Duration) []api.Node {
		nodes := two(never)(after)
		nodes[0].Moves = &api.Moves{Blocked: []api.MoveBlocked{{Slot: 7, To: "n2", Reason: "its disk is full"}}}
		return nodes
	}, cluster: func(time.Duration) api.Cluster {
		return api.Cluster{
			Slots:    map[api.SlotHealth]int{api.SlotDegraded: 3, api.SlotStranded: 1, api.SlotSettled: 252},
			Degraded: &api.Degraded{Slots: 3, Summary: "3 slots have 1 copy"},
		}
	}}, "", 0, "not served: 1 slot; 3 slots have 1 copy; blocked: slot 7 to n2: its disk is full")
	f("about to stop", &waiting{nodes: func(after time.Duration) []api.Node {
		nodes := two(never)(after)
		nodes[1].Stopping = true
		return nodes
	}, cluster: settled}, "n1", 0, "n2 is stopping")
	edited := func(edit func(n2 *api.Node)) *waiting {
		return &waiting{cluster: settled, nodes: func(after time.Duration) []api.Node {
			nodes := two(never)(after)
			nodes[1].Address = "host:7599"
			edit(&nodes[1])
			return nodes
		}}
	}
	cutOff := edited(func(n2 *api.Node) { n2.CutOff = "2 of 2 proxies cannot connect to it" })
	f("cut off", cutOff, "n2", 0, "n2 is cut off: 2 of 2 proxies cannot connect to it at host:7599")
	f("another node is cut off", cutOff, "n1", 0, "n2 is cut off")
	unreached := edited(func(n2 *api.Node) { n2.BrokenFrom.Nodes = []api.NodeID{"n1"} })
	f("unreached", unreached, "n2", 0, "node n1 cannot connect to n2 at host:7599")
	f("cannot connect", unreached, "n1", 0, "node n1 cannot connect to n2 at host:7599")
	f("not checked yet", edited(func(n2 *api.Node) { n2.Checking = true }), "n2", 0, "waiting for connections of 1 node: n2")
	f("down", &waiting{nodes: func(after time.Duration) []api.Node {
		nodes := two(never)(after)
		nodes[0].Status = api.NodeDown
		return nodes
	}, cluster: settled}, "n1", 0, "n1 is down since")
	f("another node is down and replaced", &waiting{nodes: func(after time.Duration) []api.Node {
		nodes := two(never)(after)
		nodes[0].Status = api.NodeDown
		return nodes
	}, cluster: settled}, "n2", 0, "")
}

// TestWaitWithoutControlPlane: members may restart together with a node, but a wrong address is an error.
func TestWaitWithoutControlPlane(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		made, err := client.New(client.Config{Members: []string{"http://127.0.0.1:1"}, FailFast: true})
		if err != nil {
			t.Fatal(err)
		}
		defer made.Close()
		began := time.Now()
		err = awaitSafeWith(t, made, "", 0)
		if took := time.Since(began); !errors.Is(err, client.ErrUnreachable) || errors.As(err, new(unsafeError)) || took < waitUnreachableMax {
			t.Errorf("%v after %v", err, took)
		}
	})
}

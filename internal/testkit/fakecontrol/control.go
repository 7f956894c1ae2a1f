// Package fakecontrol is a control plane with fixed responses, for the tests of commands.
package fakecontrol

import (
	"encoding/json"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

var (
	Cluster    = api.ClusterID(strings.Repeat("0a", 16))
	Version    = api.Version{Generation: 1, Number: 34}
	Moment     = time.Date(2025, time.November, 21, 9, 13, 0, 0, time.UTC)
	fakeFinish = Moment.Add(1234 * time.Millisecond)
	Settings   = api.Settings{
		Service: "kv", State: api.StateNone, Keys: []string{"header:X-Shard-Key", "path:/kv/{key}"},
		NoKey: api.NoKeyReject, SlotBits: api.SlotBitsMin, Replicas: 1, Hash: api.HashSipHash24,
		HashKey: strings.Repeat("5a", 16), Direct: 8 << 20,
	}
)

// Handler is a fake control plane with fixed responses: there are three nodes, n2 is down, and n3 sends no beats.
func Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { // without a problem, a client would try again for 10 s
		api.NewProblem(api.CodeNotFound, "there is no path %s", r.URL.Path).WriteTo(w)
	})
	says := func(pattern string, value any) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) { Respond(w, value) })
	}
	says("GET /v1/nodes", Nodes())
	var isDrained atomic.Bool
	mux.HandleFunc("GET /v1/proxies", func(w http.ResponseWriter, _ *http.Request) {
		list := fakeProxies()
		if isDrained.Load() { // a drain waits for a proxy with an old ring
			list.Proxies = []api.Proxy{{ID: "p1", Status: api.ProxyUp, Version: Version, InFlight: map[api.NodeID]int64{"n2": 0}}}
		}
		Respond(w, list)
	})
	says("GET /v1/traffic", Traffic())
	says("GET /v1/alarms", api.AlarmSummary{Examples: []api.Alarm{
		{Key: "acme", Name: "expire", Status: api.AlarmDead}, {Key: "b%20c", Name: "mail", Status: api.AlarmLate},
	}})
	says("GET /v1/cluster", fakeStatus())
	says("GET /v1/members", fakeMembers())
	mux.HandleFunc("POST /v1/members", addFakeMember)
	mux.HandleFunc("DELETE /v1/members/{id}", removeFakeMember)
	mux.HandleFunc("GET /v1/ring/changes", listFakeChanges)
	says("GET /v1/ring/changes/12", Changes().Changes[0])
	says("GET /v1/ring/changes/13", api.Change{ID: 13, Status: api.ChangeDone})
	says("GET /v1/ring/changes/15", api.Change{ID: 15, Status: api.ChangeDone})
	says("GET /v1/ring/versions", fakeVersions())
	says("GET /v1/ring/diff", fakeDiff())
	says("GET /v1/ring/locate", Ring(34).Location([]byte("acme")))
	says("POST /v1/ring/rebalance", api.ChangeResponse{Version: Version})
	says("POST /v1/nodes/n2/maintenance", api.ChangeResponse{Change: 16, Version: Version})
	mux.HandleFunc("POST /v1/ring/plan", planRings)
	mux.HandleFunc("POST /v1/ring/rollback", rollBack)
	says("PATCH /v1/nodes/n1", api.ChangeResponse{Change: 13, Version: Version, LeavesState: 1})
	addFakeSlots(mux)
	mux.HandleFunc("GET /v1/ring", serveRing)
	mux.HandleFunc("GET /v1/domains", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(`{"domains": []}`)) })
	mux.HandleFunc("POST /v1/nodes/{id}/drain", func(w http.ResponseWriter, r *http.Request) {
		isDrained.Store(true)
		drainOnly("n2")(w, r)
	})
	mux.HandleFunc("POST /v1/nodes/{id}/undrain", drainOnly("n2"))
	mux.HandleFunc("DELETE /v1/nodes/n1", removeByForce)
	mux.HandleFunc("PATCH /v1/cluster", settingsByForce)
	mux.HandleFunc("POST /v1/leader/transfer", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNoContent)
	})
	return mux
}

// Respond writes a value as JSON.
func Respond(w http.ResponseWriter, value any) {
	w.Header().Set("Content-Type", api.TypeJSON)
	_ = json.NewEncoder(w).Encode(value)
}

func drainOnly(known string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if id := r.PathValue("id"); id != known {
			api.NewProblem(api.CodeNodeUnknown, "no node %s is registered", id).WriteTo(w)
			return
		}
		if r.Header.Get("If-Match") != "" {
			api.NewProblem(api.CodePrecondition, "the newest change is 12, not %s", r.Header.Get("If-Match")).WriteTo(w)
			return
		}
		if r.Header.Get(api.HeaderIdempotencyKey) == "sent-before" {
			w.Header().Set(api.HeaderReplayed, "true")
		}
		Respond(w, api.ChangeResponse{Change: 12, Version: Version, LeavesState: 85, Note: "asked by " + r.Header.Get(api.HeaderActor)})
	}
}

func removeByForce(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Get("force") != "lossy" {
		api.NewProblem(api.CodeLastCopy, "n1 holds the state of 86 slots").WriteTo(w)
		return
	}
	Respond(w, api.ChangeResponse{Change: 14, Version: Version, LeavesState: 86})
}

func settingsByForce(w http.ResponseWriter, r *http.Request) {
	var patch api.SettingsPatch
	if json.NewDecoder(r.Body).Decode(&patch) != nil || !patch.Force {
		api.NewProblem(api.CodeSettingGuarded, "3 nodes hold slots").InField("keys").
			WithNext("drain them, or repeat with --force").WriteTo(w)
		return
	}
	changed := api.ChangeResponse{Change: 15, Version: Version, Note: strings.Join(patch.Keys, " and ")}
	if patch.Replicas != nil && *patch.Replicas == 3 {
		changed.Change = 12 // which is running
	}
	Respond(w, changed)
}

// serveRing responds to a poll with the next version, up to 36.
func serveRing(w http.ResponseWriter, r *http.Request) {
	var number uint64 = 34
	if after, err := api.ParseVersion(r.URL.Query().Get("after")); err == nil {
		if number = after.Number + 1; number > 36 {
			<-r.Context().Done()
			return
		}
	}
	w.Header().Set("Content-Type", api.TypeRing)
	_, _ = w.Write(Ring(number).Encode())
}

// Ring returns a ring of 256 slots, which belong to n1, n2 and n3 in turn. Slot 0 is unassigned, and version 35 moves slot 1.
func Ring(number uint64) *ring.View {
	table := ring.NewTable(Cluster, api.SlotBitsMin, 1)
	table.Version = api.Version{Generation: 1, Number: number}
	table.Previous = number - 1
	table.Nodes = []ring.Node{
		{ID: "n1", Address: "127.0.0.1:7500", Status: ring.StatusUp},
		{ID: "n2", Address: "127.0.0.1:7501", Status: ring.StatusDown},
		{ID: "n3", Address: "127.0.0.1:7502", Status: ring.StatusUp},
	}
	for slot := 1; slot < table.Bits.Slots(); slot++ {
		table.Epochs[slot], table.Owners[slot] = 1, ring.NodeIndex(slot%3)
	}
	if number > 34 {
		table.Epochs[1], table.Owners[1] = 2, 2
	}
	view, err := ring.NewView(Settings, table)
	if err != nil {
		panic(err)
	}
	return view
}

// Nodes returns the three nodes.
func Nodes() api.NodeList {
	node := func(id api.NodeID, address string, status api.NodeStatus) api.Node {
		registration := api.Registration{ID: id, Address: address}.WithDefaults()
		return api.Node{Registration: registration, Status: status, Slots: 85, Registered: Moment, Since: Moment}
	}
	heard := api.Duration(120 * time.Millisecond)
	n1 := node("n1", "127.0.0.1:7500", api.NodeUp)
	n1.Zone, n1.LastBeat = "a", &heard
	n2 := node("n2", "127.0.0.1:7501", api.NodeDown)
	n2.Draining = true
	n3 := node("n3", "127.0.0.1:7502", api.NodeUp)
	until := Moment.Add(15 * time.Minute)
	n2.Maintenance = &until
	n3.Lease, n3.OnDown, n3.PublicAddress = api.LeaseNone, api.OnDownReset, "n3.example.com:80"
	return api.NodeList{Nodes: []api.Node{n1, n2, n3}, Version: Version}
}

func fakeProxies() api.ProxyList {
	return api.ProxyList{
		Proxies: []api.Proxy{
			{ID: "p1", Address: "127.0.0.1:8080", Admin: "127.0.0.1:8081", Version: Version, Status: "up", LastBeat: api.Duration(time.Millisecond),
				FloatingStandby: []api.StandbyAddress{{Address: "10.0.0.100"}, {Address: "10.0.0.101", Fault: "interface eth0 has no link"}}},
			{ID: "p2", Address: "127.0.0.1:8090", Version: api.Version{Generation: 1, Number: 33}, Status: "up", Lag: 1, Nack: "other key rules",
				FloatingAddresses: []string{"10.0.0.100"}, Troubles: []api.NodeErrors{{Node: "n1", Connects: 10, Breaks: 2, GivenUp: true}, {Node: "n3", Timeouts: 1}}},
		},
		Version: Version, Time: Moment,
	}
}

func fakeStatus() api.Cluster {
	member := func(name string, leader, alive bool) api.Member {
		return api.Member{
			ID: api.MemberID(name + "-5eed"), Name: name, API: "http://127.0.0.1:7400", Raft: "127.0.0.1:7401",
			Voter: true, Leader: leader, Alive: alive, Applied: 99, Level: 16,
		}
	}
	return api.Cluster{
		Cluster: Cluster, Settings: Settings, Version: Version, Change: 12, Level: 16, Leader: "c1-5eed", Term: 7,
		Members: []api.Member{member("c1", true, true), member("c2", false, true), member("c3", false, false)},
		Nodes:   api.NodeCount{Up: 2, Down: 1, Draining: 1}, Unassigned: 1,
		Slots:  map[api.SlotHealth]int{api.SlotSettled: 4, api.SlotMoving: 2, api.SlotStranded: 1, api.SlotUnassigned: 1},
		Alarms: []string{"evictions are held: n2"}, Time: Moment,
	}
}

// listFakeChanges has changes from 10 on.
func listFakeChanges(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Get("before") == "10" {
		Respond(w, api.ChangeList{Changes: []api.Change{}, Oldest: 10})
		return
	}
	Respond(w, Changes())
}

// Changes returns the history.
func Changes() api.ChangeList {
	at := func(number uint64) api.Version { return api.Version{Generation: 1, Number: number} }
	return api.ChangeList{
		Changes: []api.Change{
			{ID: 12, Kind: "drain", Node: "n2", Cause: "drain n2", Actor: "ann@desk", Time: Moment, First: at(30), Last: at(34),
				Status: api.ChangeRunning, Progress: api.Progress{Done: 80, Total: 85}, LeavesState: 80},
			{ID: 11, Kind: "expire", Node: "n3", Cause: "expire n3", Actor: "system", Time: Moment, First: at(29), Last: at(29),
				Finished: &fakeFinish, Status: api.ChangeDone, Progress: api.Progress{Done: 85, Total: 85}, Lossy: true, Detail: "its slots were given away empty"},
			{ID: 10, Kind: "register", Node: "n1", Cause: "register n1", Actor: "node n1", Time: Moment, Status: api.ChangePending},
		},
		Oldest: 1, Next: 10,
	}
}

func fakeVersions() api.VersionList {
	return api.VersionList{
		Versions: []api.RingVersion{
			{Version: Version, Time: Moment, Change: 12, Cause: "drain n2", Slots: 85},
			{Version: api.Version{Generation: 1, Number: 33}, Time: Moment, Cause: "suspect n2", Nodes: 1},
		},
		Oldest: api.Version{Generation: 1, Number: 1},
	}
}

func fakeDiff() api.RingDiff {
	return api.RingDiff{
		From: api.Version{Generation: 1, Number: 30}, To: Version, Moved: 1, Share: 1.0 / 256,
		Slots: []api.SlotDiff{
			{Slot: 7, Before: api.SlotOwner{Epoch: 1, Replicas: []api.NodeID{"n2"}}, After: api.SlotOwner{Epoch: 2, Replicas: []api.NodeID{"n1"}}},
			{Slot: 9, After: api.SlotOwner{Epoch: 1}},
		},
		Nodes: []api.NodeDiff{
			{ID: "n1", Before: &api.NodeShare{Address: "127.0.0.1:7500", Status: "up", Slots: 85}, After: &api.NodeShare{Address: "127.0.0.1:7500", Status: "up", Slots: 86}},
			{ID: "n2", Before: &api.NodeShare{Address: "127.0.0.1:7501", Status: "up", Slots: 1}},
		},
	}
}

// Traffic returns the figures for stead top.
func Traffic() api.Traffic {
	rates := func(rate float64) api.TrafficRates {
		return api.TrafficRates{Rate: rate, Errors: rate / 100, P50: .9, P99: 14.2}
	}
	return api.Traffic{
		Window: api.Duration(10 * time.Second), Measured: api.Duration(10 * time.Second), TrafficRates: rates(812.5),
		Nodes: []api.NodeTraffic{
			{ID: "n1", TrafficRates: rates(400)}, {ID: "n2"}, {ID: "n3", TrafficRates: rates(112.5), Slow: "p99 is 14 times that of the other nodes"}, {ID: "n4", TrafficRates: rates(300)},
			{ID: "n5", TrafficRates: rates(100), Failing: "1 % of its responses have a status of 500 or higher"},
		},
		Proxies: []api.ProxyTraffic{{ID: "p1", TrafficRates: rates(12.5)}, {ID: "p2", TrafficRates: rates(800)}},
		Slots:   []api.SlotTraffic{{Slot: 17, Node: "n1", Rate: 120}, {Slot: 3, Rate: 1}},
		Keys: []api.KeyTraffic{
			{Key: "acme", Slot: 17, Node: "n1", Rate: 100}, {Key: "a%20%C3%A9", Slot: 17, Node: "n1", Rate: 10}, {Key: "%1B%5B2J", Slot: 3, Rate: 1},
		},
	}
}

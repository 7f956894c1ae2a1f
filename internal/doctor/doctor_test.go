package doctor

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

var noon = time.Date(2025, time.November, 21, 12, 0, 0, 0, time.UTC)

// healthy returns the facts of a healthy cluster with three members, two nodes and a proxy.
func healthy() *Facts {
	version := api.Version{Generation: 1, Number: 9}
	f := &Facts{
		Here: "this machine",
		Cluster: &api.Cluster{
			Cluster: "0a", Settings: api.Settings{SlotBits: 8}, Version: version, Level: api.LevelOldest, Leader: "c1-1",
			Nodes: api.NodeCount{Up: 2}, Time: noon,
		},
		Nodes:   &api.NodeList{Version: version},
		Proxies: &api.ProxyList{Version: version, Proxies: []api.Proxy{{ID: "p1", Address: "p1:1", Status: "up", Version: version}}},
		Changes: []api.Change{{ID: 4, Cause: "expire n9", Lossy: true, Time: noon.Add(-25 * time.Hour)}},
		Builds:  []Build{{"proxy p1", "v1.2.3 abc"}},
	}
	for i := range 3 {
		own := *f.Cluster
		f.Members = append(f.Members, Member{
			ID: api.MemberID(fmt.Sprintf("c%d-1", i+1)), Name: fmt.Sprintf("c%d", i+1), Voter: true, Level: api.LevelOldest, Raft: fmt.Sprintf("c%d:2", i+1),
			Own: &own, Ahead: time.Duration(i) * 100 * time.Millisecond,
			Series: Series{
				"stead_control_applied_index": 5000, "stead_control_following": 1,
				"stead_control_disk_free_bytes": 50 << 30, "stead_control_disk_size_bytes": 100 << 30,
				`stead_build_info{go="go1",revision="abc",version="v1.2.3"}`: 1,
			},
		})
	}
	for _, id := range []api.NodeID{"n1", "n2"} {
		f.Nodes.Nodes = append(f.Nodes.Nodes, api.Node{ID: id, Address: string(id) + ":1", Weight: 1, Status: api.NodeUp, Slots: 128})
		f.Ports = append(f.Ports, Port{Owner: "node " + string(id), Address: string(id) + ":1"})
	}
	return f
}

// TestDisksOK: the message says for which processes the free space is known.
func TestDisksOK(t *testing.T) {
	f := func(edit func(*Facts), want string) {
		t.Helper()
		facts := healthy()
		edit(facts)
		r := &report{check: "disks"}
		if checkDisks(facts, r); len(r.findings) != 0 || r.fine != want {
			t.Errorf("got %+v, %q, want %q", r.findings, r.fine, want)
		}
	}
	f(func(*Facts) {}, "at least 50 % free on each member")
	f(func(f *Facts) { f.NodesFull = map[api.NodeID]bool{"n1": false, "n2": false} }, "at least 50 % free on each member; nodes with enough space: 2")
	f(func(f *Facts) { f.Members = nil }, "unknown: no member reports it")
}

// TestWithoutLeader: without a leader no member hears from the nodes, so no line says that they are well.
func TestWithoutLeader(t *testing.T) {
	f := func(leader api.MemberID, want map[string]string) {
		t.Helper()
		facts := healthy()
		facts.Cluster.Leader, facts.Cluster.Slots = leader, map[api.SlotHealth]int{api.SlotSettled: 256}
		for _, finding := range Examine(facts) {
			if what, known := want[finding.Check]; known && !strings.HasPrefix(finding.What, what) {
				t.Errorf("leader %q: %s: got %q, want %q", leader, finding.Check, finding.What, what)
			}
		}
	}
	f("c1-1", map[string]string{"nodes": "2 up", "copies": "each slot", "moves": "0 changes"})
	f("", map[string]string{"nodes": "not known", "copies": "not known", "moves": "no slots move"})
}

func TestExamine(t *testing.T) {
	f := func(edit func(*Facts), want ...string) {
		t.Helper()
		facts := healthy()
		edit(facts)
		var got []string
		for _, finding := range Examine(facts) {
			if finding.Level > OK {
				got = append(got, fmt.Sprintf("%s %s: %s", finding.Level, finding.Check, finding.What))
			}
			if finding.Level > OK && finding.Do == "" || finding.What == "" {
				t.Errorf("%+v says too little", finding)
			}
		}
		if len(got) != len(want) {
			t.Fatalf("got %q, want %q", got, want)
		}
		for i := range want {
			if !strings.HasPrefix(got[i], want[i]) {
				t.Errorf("got %q, want %q", got[i], want[i])
			}
		}
	}
	f(func(*Facts) {})
	f(func(f *Facts) { // n2 has joined, and the slots for it are in use
		f.Nodes.Nodes[0].Slots, f.Nodes.Nodes[1].Slots = 256, 0
		f.Nodes.Nodes[0].Moves = &api.Moves{Waiting: 128, InUse: &api.SlotsInUse{Slots: 128}}
	})
	f(func(f *Facts) { f.Cluster = nil }, "fail members: no control-plane member answers")
	f(func(f *Facts) { f.Members[2].Err = errors.New("refused") },
		"warn members: c3 at  does not respond: refused", "warn quorum: 2 of 3 voters respond: if another")
	f(func(f *Facts) { f.Members[1].Err, f.Members[2].Err = errors.New("refused"), errors.New("refused") },
		"warn members: c2", "warn members: c3", "fail quorum: 1 of 3 voters respond: nothing can change")
	f(func(f *Facts) { f.Members = f.Members[:1] }, "warn quorum: there is only one member")
	f(func(f *Facts) { f.Cluster.Leader = ""; f.Members[0].Own.Leader = "" },
		"warn members: c1 knows no leader", "warn members: for c2 the leader is c1-1", "warn members: for c3", "fail quorum: 3 of 3 voters respond, but there is no leader")
	f(func(f *Facts) { f.Members[1].Own.Cluster = "0b" }, "fail members: c2 belongs to another cluster, 0b")
	f(func(f *Facts) { f.Members[1].Own.Version.Generation = 2 }, "fail members: c2 is in generation 2, others are in 1")
	f(func(f *Facts) { f.Members[1].Ahead = -1500 * time.Millisecond }, "warn clocks: the clock of c2 is 1.5s behind this machine's")
	f(func(f *Facts) { f.Members[1].Ahead = 2 * time.Second }, "warn clocks: the clock of c2 is 2s ahead of this machine's")
	f(func(f *Facts) { f.Members[1].Ahead, f.Members[1].Unsure = 2*time.Second, 1500*time.Millisecond })
	f(func(f *Facts) { f.Members[1].Series["stead_control_applied_index"] = 3000 }, "warn log: c2 has not applied the last 2000 log entries")
	f(func(f *Facts) { f.Members[1].Series["stead_control_following"] = 0 }, "warn log: c2 does not receive the log")
	f(func(f *Facts) { f.Members[1].Level = 16 }, "fail levels: member c2 is older than the release 16ecb586")
	f(func(f *Facts) { f.Cluster.NextLevel = &api.NextLevel{Level: 17, Due: noon} })
	awaited := &api.NextLevel{Level: 17, Awaited: []api.AwaitedProcess{{Role: "proxy", Name: "p1"}, {Role: "node", Name: "n2", Silent: true}}}
	f(func(f *Facts) { f.Cluster.NextLevel = awaited },
		"warn levels: level 17 waits for a newer build of proxy p1", "warn levels: level 17 waits until the leader hears from node n2")
	f(func(f *Facts) { f.Cluster.NextLevel, f.Cluster.LevelHeld = awaited, true })
	f(func(f *Facts) { f.Builds[0].Build = "v1.2.4" }, "warn builds: 2 different builds are running; v1.2.3 abc: member c1, member c2, member c3; v1.2.4: proxy p1")
	f(func(f *Facts) { f.Members[1].Series["stead_control_disk_free_bytes"] = 5 << 30 }, "warn disks: the disk of c2 is nearly full: 5.0 % free")
	f(func(f *Facts) { f.Members[1].Series["stead_control_disk_free_bytes"] = 1 << 30 }, "fail disks: the disk of c2 is full: 1.0 % free, 1024 MiB")
	f(func(f *Facts) {
		for i := range f.Members {
			f.Members[i].Series = Series{}
		}
	})
	f(func(f *Facts) { f.NodesFull = map[api.NodeID]bool{"n1": false, "n2": false} })
	f(func(f *Facts) { f.NodesFull = map[api.NodeID]bool{"n1": false, "n2": true} },
		"fail disks: the disk of node n2 is nearly full: writes to all slots of which it has a replica are rejected (507)")
	f(func(f *Facts) { f.Ports[0].Err = errors.New("refused") }, "warn ports: cannot be reached from this machine: node n1 at n1:1")
	f(func(f *Facts) { f.WrongNodes = map[api.NodeID]string{"n1": "this is node n1 of cluster b"} },
		"fail ports: the address of node n1 leads to another process: this is node n1 of cluster b")
	f(func(f *Facts) { f.Nodes.Nodes[0].Status = api.NodeDown; f.Ports[0].Err = errors.New("refused") }, "fail nodes: n1 is down and holds 128 slots")
	f(func(f *Facts) {
		f.Nodes.Nodes[0].Status, f.Nodes.Nodes[0].Unhealthy = api.NodeDown, "the health check returned 500"
	}, "fail nodes: n1 is down, because it cannot serve its 128 slots. Its beats say: the health check returned 500")
	f(func(f *Facts) { f.Nodes.Nodes[0].Status = api.NodeSuspect }, "warn nodes: no beats for half their ttl: n1")
	f(func(f *Facts) { f.Nodes.Nodes[0].Slots, f.Nodes.Nodes[1].Slots = 0, 256 },
		"warn ring: n2 holds 256 slots, 2.00 times its share by weight", "warn nodes: up, but without slots: n1")
	f(func(f *Facts) {
		f.Nodes.Nodes[0].Slots, f.Nodes.Nodes[1].Slots, f.Nodes.Nodes[0].Draining = 0, 256, true
	})
	f(func(f *Facts) {
		f.Nodes.Nodes[0].Slots, f.Nodes.Nodes[1].Slots = 192, 64
		f.Nodes.Nodes[0].Weight = 3
	})
	f(func(f *Facts) { f.Nodes.Nodes = nil }, "warn ring: there are no nodes")
	f(func(f *Facts) { f.Nodes = nil }, "warn ring: the nodes are not known", "warn nodes: the nodes are not known")
	f(func(f *Facts) { f.Cluster.Unassigned = 3 }, "fail ring: 3 of 256 slots have no node")
	f(func(f *Facts) {
		for i := range 14 {
			f.Nodes.Nodes = append(f.Nodes.Nodes, api.Node{ID: api.NodeID(fmt.Sprint("x", i)), Weight: 1, Status: api.NodeUp, Slots: 16})
		}
		f.Nodes.Nodes[0].Slots, f.Nodes.Nodes[1].Slots = 16, 16
	}, "warn ring: 256 slots for 16 nodes is 16 each")
	f(func(f *Facts) {
		wait := api.MoveWait{Node: "n3", Slots: 410, Next: "start it"}
		f.Changes = []api.Change{{ID: 7, Cause: "drain n5", Status: api.ChangeRunning, Progress: api.Progress{Waits: []api.MoveWait{wait}}}}
	}, "warn moves: change 7 (drain n5) waits for n3, which is down since 0001-01-01T00:00:00Z: 410 slots")
	f(func(f *Facts) { f.Proxies.Proxies[0].Nack = "other key rules" }, "fail proxies: proxy p1 rejects the ring: other key rules")
	f(func(f *Facts) { f.Proxies.Proxies[0].Lag = 6 }, "warn proxies: proxy p1 is 6 versions behind")
	f(func(f *Facts) { f.Proxies.Proxies[0].Version.Generation = 0 }, "warn proxies: proxy p1 is in generation 0, the ring in 1")
	f(func(f *Facts) { f.Proxies.Proxies[0].Status = "down" }, "warn proxies: proxy p1 has sent no beats", "warn proxies: no proxy is up")
	f(func(f *Facts) {
		f.Proxies.Proxies = append(f.Proxies.Proxies, api.Proxy{ID: "p2", Address: "p2:1", Status: api.ProxyDown})
		f.Ports = append(f.Ports, Port{Owner: "proxy p2", Address: "p2:1", Err: errors.New("refused")})
	}, "warn proxies: proxy p2 has sent no beats")
	withKinds := func(cluster []api.Kind, nodes ...api.Kind) func(*Facts) {
		return func(f *Facts) {
			f.Cluster.Kinds = cluster
			for i, kind := range nodes {
				f.Nodes.Nodes[i].Registration = f.Nodes.Nodes[i].WithKind(kind)
			}
		}
	}
	f(withKinds([]api.Kind{api.KindSQLite}, api.KindSQLite))
	f(withKinds([]api.Kind{api.KindGo, api.KindPlain}, api.KindPlain, api.KindGo))
	f(withKinds([]api.Kind{api.KindKV, api.KindGo}, api.KindKV, api.KindGo),
		"warn nodes: nodes run different kinds of service: go (a service on the Go SDK) on n2; kv (stead node) on n1")
	f(withKinds([]api.Kind{api.KindGo}, api.KindKV, api.KindGo),
		"warn nodes: the cluster's kind of service is go (a service on the Go SDK), but nodes run kv (stead node) on n1")
	f(func(f *Facts) { f.Proxies = nil }, "warn proxies: the proxies are not known")
	f(func(f *Facts) {
		f.Traffic = &api.Traffic{Nodes: []api.NodeTraffic{{ID: "n1"}, {ID: "n2", Slow: "p99 is 14 times that of the other nodes"}}}
	}, "warn traffic: node n2 is slow: p99 is 14 times that of the other nodes")
	f(func(f *Facts) {
		failing := func(id api.NodeID, errors float64) api.NodeTraffic {
			return api.NodeTraffic{ID: id, Rate: 100, NodeErrors: errors, Failing: "so many"}
		}
		f.Traffic = &api.Traffic{Nodes: []api.NodeTraffic{failing("n1", 100), failing("n2", 3), failing("removed", 100)}}
	}, "fail traffic: node n1 has responded with errors in the last minute: so many", "warn traffic: node n2 has responded with errors")
	f(func(f *Facts) {
		f.Traffic = &api.Traffic{Rate: 100, Nodes: []api.NodeTraffic{{ID: "n1"}}}
	})
	f(func(f *Facts) {
		counts := api.AlarmCounts{Waiting: 9, Failing: 3}
		f.KeyAlarms = &api.AlarmSummary{AlarmCounts: counts, Examples: []api.Alarm{{Status: api.AlarmFailing, Failures: 4}}}
	})
	f(func(f *Facts) {
		f.KeyAlarms = &api.AlarmSummary{Waiting: 9, Late: 1, Failing: 3, Dead: 2, Paused: 1, Examples: []api.Alarm{
			{Name: "expire", Key: "acme", Node: "n2", Status: api.AlarmDead, Error: "status 500: no disk"}, {Status: api.AlarmFailing, Failures: 5},
		}}
	}, "warn key-alarms: the service has failed all attempts of 2 alarms, such as expire of key acme on n2: status 500: no disk",
		"warn key-alarms: 1 key got no alarm for more than 10s after it was due", "warn key-alarms: the service fails 3 alarms, which will be sent again",
		"warn key-alarms: paused slots and keys: 1")
	f(func(f *Facts) {
		older := api.Change{ID: 9, Kind: api.ChangeOlderDisk, Node: "n1", Time: f.Cluster.Time, Detail: "it gets 170 slots back"}
		f.Changes = []api.Change{older, older, {ID: 2, Kind: api.ChangeOlderDisk, Node: "n2", Time: f.Cluster.Time.Add(-historySpan)}}
	}, "warn old-disks: node n1 has returned with an older disk (change 9): it gets 170 slots back")
	f(func(f *Facts) {
		f.Nodes.Version, f.Nodes.Nodes[0].Store = api.Version{Generation: 1}, &api.StoreReport{LostRing: &api.Version{Generation: 1, Number: 90}}
	}, "fail old-disks: the members have returned with older disks, and lack changes up to ring 1-90 that node n1 has seen")
	f(func(f *Facts) {
		f.Nodes.Version, f.Nodes.Nodes[0].Store = api.Version{Generation: 2}, &api.StoreReport{LostRing: &api.Version{Generation: 1, Number: 90}}
	})
	troubled := func(down bool, troubles ...api.NodeErrors) func(*Facts) {
		return func(f *Facts) {
			f.Proxies.Proxies[0].Troubles = troubles
			if down {
				f.Nodes.Nodes[1].Status, f.Nodes.Nodes[1].Slots = api.NodeDown, 0
			}
		}
	}
	f(troubled(false, api.NodeErrors{Node: "n1", Connects: 2}, api.NodeErrors{Node: "n2", GivenUp: true}),
		"warn proxies: node n2 is up, but proxy p1 cannot connect to it, and rejects requests for it")
	f(troubled(false, api.NodeErrors{Node: "n2", Connects: 1, Timeouts: 7, Breaks: 3}),
		"warn proxies: 11 recent requests of proxy p1 to node n2 failed: 1 without a connection, 7 with a timeout, 3 interrupted")
	f(troubled(true, api.NodeErrors{Node: "n2", GivenUp: true}), "warn nodes: n2 is down; it holds no slots")
	floating := func(held []string, other ...api.Proxy) func(*Facts) {
		return func(f *Facts) {
			f.Proxies.Proxies[0].FloatingAddresses = held
			for _, proxy := range other {
				proxy.ID, proxy.Version = "p2", f.Proxies.Version
				f.Proxies.Proxies = append(f.Proxies.Proxies, proxy)
			}
		}
	}
	standby := func(status, fault string) api.Proxy {
		return api.Proxy{Status: status, FloatingStandby: []api.StandbyAddress{{Address: "10.0.0.100", Fault: fault}}}
	}
	f(floating([]string{"10.0.0.100"}, standby(api.ProxyUp, "")))
	f(floating([]string{"10.0.0.100"}), "warn proxies: only proxy p1 could have the floating address 10.0.0.100")
	f(floating([]string{"10.0.0.100"}, standby(api.ProxyUp, "eth0 is down")),
		"warn proxies: not every proxy could take the floating address 10.0.0.100; p2: eth0 is down")
	f(floating(nil, standby(api.ProxyUp, "")), "fail proxies: no proxy has the floating address 10.0.0.100")
	f(floating(nil, standby(api.ProxyUp, "eth0 is down")), "fail proxies: no proxy has the floating address 10.0.0.100; p2: eth0 is down")
	f(floating(nil, standby(api.ProxyDown, "")),
		"warn proxies: proxy p2 has sent no beats", "fail proxies: no proxy has the floating address 10.0.0.100; p2 is down")
	f(func(f *Facts) { f.Cluster.Alarms = []string{"change 7 is held"} }, "fail alarms: change 7 is held")
	f(func(f *Facts) {
		f.Cluster.Degraded = &api.Degraded{Slots: 128, Summary: "128 slots have 1 copy"}
		f.Cluster.Alarms = []string{"128 slots have 1 copy"}
		f.Nodes.Nodes[1].Status, f.Nodes.Nodes[1].Slots = api.NodeDown, 0
	}, "warn copies: 128 slots have 1 copy", "warn nodes: n2 is down; other nodes serve its slots")
	f(func(f *Facts) {
		f.Cluster.Degraded = &api.Degraded{Slots: 256, Summary: "256 slots have 1 copy"}
		f.Nodes.Nodes[0].Slots, f.Nodes.Nodes[1].Slots, f.Nodes.Nodes[1].Status = 256, 0, api.NodeDown
	}, "warn copies: 256 slots have 1 copy", "warn nodes: n2 is down; other nodes serve its slots")
	f(func(f *Facts) {
		f.Cluster.Recovering = 128
		f.Nodes.Nodes[1].Status, f.Nodes.Nodes[1].Slots = api.NodeDown, 0
	}, "warn nodes: n2 is down; slots that are not served may wait for it")
	f(func(f *Facts) {
		f.Cluster.Slots = map[api.SlotHealth]int{api.SlotStranded: 19}
		f.Nodes.Nodes[1].Status, f.Nodes.Nodes[1].Slots = api.NodeDown, 0
	}, "warn nodes: n2 is down; slots that are not served may wait for it")
	f(func(f *Facts) { f.Changes[0].Time = noon.Add(-time.Hour) }, "warn history: state was lost in the last 24 hours: change 4 (expire n9)")
	f(func(f *Facts) {
		f.Changes[0] = api.Change{ID: 4, Kind: "settings", Cause: "settings", Lossy: true, Time: noon.Add(-time.Hour)}
	}, "warn history: settings were changed by force in the last 24 hours: change 4 (settings)")
	f(func(f *Facts) {
		f.Cluster.Settings.State = api.StateNone
		f.Changes = []api.Change{
			{ID: 5, Kind: "remove", Cause: "remove n8", Actor: "system", Lossy: true, Time: noon}, // any caller can claim that name
			{ID: 4, Kind: "expire", Cause: "expire n9", Actor: "system", Lossy: true, Time: noon},
		}
	}, "warn history: state was lost in the last 24 hours: change 5 (remove n8)")
}

// TestExamineUnauthenticated: if a member rejects the caller, the advice is not to start it.
func TestExamineUnauthenticated(t *testing.T) {
	found := Examine(&Facts{Silence: "http://c1:1: a token is needed", Unknown: true})
	if len(found) != 1 || !strings.Contains(found[0].Do, "--token-file") {
		t.Errorf("got %+v", found)
	}
}

func TestWorst(t *testing.T) {
	f := func(want Level, levels ...Level) {
		t.Helper()
		var findings []Finding
		for _, level := range levels {
			findings = append(findings, Finding{Level: level})
		}
		if got := Worst(findings); got != want {
			t.Errorf("%v: got %v", levels, got)
		}
	}
	f(OK)
	f(OK, OK, OK)
	f(Warn, OK, Warn, OK)
	f(Fail, Warn, Fail, OK)
}

// describeLines prints findings that have no service.
func describeLines(findings []Finding) string {
	var lines []string
	for _, found := range findings {
		lines = append(lines, fmt.Sprintf("{%v %s %s %s}", found.Level, found.Check, found.What, found.Do))
	}
	return fmt.Sprint(lines)
}

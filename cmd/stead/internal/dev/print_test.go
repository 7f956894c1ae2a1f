package dev

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

var someSummary = Summary{
	Control: []Member{{ID: "c1", API: "http://127.0.0.1:1", DNS: "127.0.0.1:7", PID: 1}},
	Proxies: []Proxy{
		{ID: "p1", URL: "http://127.0.0.1:2", Admin: "http://127.0.0.1:3", PID: 2},
		{ID: "p2", URL: "http://127.0.0.1:4", Admin: "http://127.0.0.1:5", PID: 3},
	},
	Nodes: []Node{{ID: "n1", Address: "127.0.0.1:6", PID: 4}},
}

func TestPrintCluster(t *testing.T) {
	f := func(asJSON bool, want string) {
		t.Helper()
		var stdout strings.Builder
		if err := Print(&stdout, someSummary, api.Settings{Keys: []string{"header:X-Shard-Key"}}, asJSON, "./stead"); err != nil {
			t.Fatal(err)
		}
		if stdout.String() != want {
			t.Errorf("printed\n%swant\n%s", stdout.String(), want)
		}
	}
	f(true, `{"control":[{"id":"c1","api":"http://127.0.0.1:1","dns":"127.0.0.1:7","pid":1}],`+
		`"proxies":[{"id":"p1","url":"http://127.0.0.1:2","admin":"http://127.0.0.1:3","pid":2},`+
		`{"id":"p2","url":"http://127.0.0.1:4","admin":"http://127.0.0.1:5","pid":3}],`+
		`"nodes":[{"id":"n1","address":"127.0.0.1:6","pid":4}]}`+"\n")
	f(false, `ROLE     ID  ADDRESS             PID
proxy    p1  http://127.0.0.1:2  2
proxy    p2  http://127.0.0.1:4  3
control  c1  http://127.0.0.1:1  1
node     n1  127.0.0.1:6         4

curl -X PUT -d hello http://127.0.0.1:2/kv/greeting
curl http://127.0.0.1:4/kv/greeting
export STEAD_CONTROL=127.0.0.1:1
./stead nodes

Ctrl-C stops the cluster.
`)
}

// TestPrintWithoutNodes: there is nothing to send requests to yet.
func TestPrintWithoutNodes(t *testing.T) {
	empty := someSummary
	empty.Nodes = nil
	settings := api.Settings{Keys: []string{"header:X-Shard-Key"}, State: api.StateManaged}
	if hints := nextSteps(empty, settings, "./stead"); strings.Contains(hints, "curl") || !strings.Contains(hints, "STEAD_CONTROL") {
		t.Error(hints)
	}
}

// TestPrintService: with a service the table has its processes, and curl has a key where the first rule looks for it.
func TestPrintService(t *testing.T) {
	summary := someSummary
	summary.Nodes = []Node{{ID: "n1", Address: "127.0.0.1:6", PID: 4, Service: &ServiceProcess{Address: "127.0.0.1:8", Data: "/d", PID: 5}}}
	f := func(asJSON bool, want string) {
		t.Helper()
		var stdout strings.Builder
		if err := Print(&stdout, summary, api.Settings{Keys: []string{"path:/notes/{key}", "header:X-Shard-Key"}}, asJSON, "stead"); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(stdout.String(), want) {
			t.Errorf("printed\n%swithout\n%s", stdout.String(), want)
		}
	}
	f(true, `"nodes":[{"id":"n1","address":"127.0.0.1:6","pid":4,"service":{"address":"127.0.0.1:8","data":"/d","pid":5}}]`)
	f(false, `
node     n1  127.0.0.1:6         4
service  n1  127.0.0.1:8         5

curl http://127.0.0.1:2/notes/acme
curl -i -H 'Stead-Show: node' http://127.0.0.1:4/notes/acme
export STEAD_CONTROL=127.0.0.1:1
`)
}

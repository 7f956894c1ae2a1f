package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/internal/testkit/fakecontrol"
)

// alarmNode is a fake node with some alarms.
type alarmNode struct {
	slots func(round int) []api.Slot // those that it pauses in a round
	slow  bool

	mu      sync.Mutex
	actions []api.AlarmAction
	clients map[string]bool // addresses

	history      []string // what the control plane was told, in the first node
	historyError api.Code // with which it refuses that
}

func (n *alarmNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.clients == nil {
		n.clients = make(map[string]bool)
	}
	n.clients[r.RemoteAddr] = true
	if r.Method == http.MethodPost {
		var action api.AlarmAction
		_ = json.NewDecoder(r.Body).Decode(&action)
		n.actions = append(n.actions, action)
		if action.Key == "" {
			fakecontrol.Respond(w, api.PausedSlots{Slots: n.slots(len(n.actions))})
		}
		return
	}
	at := fakecontrol.Moment
	list := map[string][]api.Alarm{
		"dead": {{Key: "acme", Name: "expire", At: at, Status: api.AlarmDead, Failures: 3, Attempts: 3, Error: "status 500: no disk", Node: "n1"}},
		"late": {{Key: "b%20c", Name: "mail", At: at.Add(time.Minute), Status: api.AlarmLate, Attempts: 20, Node: "n1"}},
		"":     {{Key: "%00%FF", Name: "x", At: at, Status: api.AlarmWaiting, Attempts: 20, Node: "n1"}},
	}[r.URL.Query().Get("status")]
	if r.URL.Query().Get("key") == "acme" {
		list = []api.Alarm{{Name: "a", At: at, Status: api.AlarmDead}, {Name: "b", At: at, Status: api.AlarmWaiting}, {Name: "c", At: at, Status: api.AlarmDead}}
	}
	if n.slow { // the end of the response comes later than its JSON
		defer time.Sleep(10 * time.Millisecond)
		defer func() { _ = http.NewResponseController(w).Flush() }()
	}
	fakecontrol.Respond(w, api.Alarms{Alarms: list, Counts: &api.AlarmCounts{Waiting: 7, Late: 1, Dead: 1}})
}

func (n *alarmNode) serveHistory(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.historyError != "" {
		api.NewProblem(n.historyError, "").WriteTo(w)
		return
	}
	var change api.DataChange
	_ = json.NewDecoder(r.Body).Decode(&change)
	n.history = append(n.history, fmt.Sprintf("%s after %d writes: %s", r.Header.Get(api.HeaderActor), len(n.actions), change.Cause+change.Result))
	fakecontrol.Respond(w, api.ChangeResponse{Change: 7})
}

// runAlarms runs a command about alarms in a cluster whose slots are on n1 and n2. n2 does not respond if it has no slots to pause.
func runAlarms(t *testing.T, n1, n2 *alarmNode, args ...string) (code int, output string) {
	t.Helper()
	first, second := httptest.NewServer(n1), httptest.NewServer(n2)
	defer first.Close()
	defer second.Close()
	if n2 == nil {
		second.Close()
	}
	view := fakecontrol.Ring(34)
	settings := fakecontrol.Settings
	settings.State = api.StateManaged
	table := view.Table.Clone()
	table.Nodes = []ring.Node{
		{ID: "n1", Address: first.Listener.Addr().String(), Status: ring.StatusUp}, {ID: "n2", Address: second.Listener.Addr().String(), Status: ring.StatusUp},
	}
	for slot := range table.Owners {
		table.Epochs[slot], table.Owners[slot] = 1, ring.NodeIndex(slot%2)
	}
	managed, err := ring.NewView(settings, table)
	if err != nil {
		t.Fatal(err)
	}
	control := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			n1.serveHistory(w, r)
			return
		}
		w.Header().Set("Content-Type", api.TypeRing)
		_, _ = w.Write(managed.Encode())
	}))
	defer control.Close()
	var out strings.Builder
	code = run(append([]string{"alarms", "--control", control.URL}, args...), &out, &out)
	return code, strings.ReplaceAll(out.String(), second.Listener.Addr().String(), "n2:1")
}

func TestAlarmsList(t *testing.T) {
	f := func(want string, code int, args ...string) {
		t.Helper()
		got, output := runAlarms(t, &alarmNode{}, nil, args...)
		if output != strings.TrimPrefix(want, "\n") || got != code {
			t.Errorf("%v: exit code %d\n%s", args, got, output)
		}
	}
	const silent = `n2 did not respond: cannot reach node n2: dial tcp n2:1: connect: connection refused
their alarms are missing here
`
	f(`
ALARMS   NUMBER  WHAT TO DO
waiting  7       nothing: they are sent when they are due, also those that are late or failing
late     1       if the number of these keys does not fall, see whether the service hangs or is too slow
failing  0       -
dead     1       repair what has failed, then: stead alarms replay --all
paused   0       -

STATUS  KEY   NAME    DUE                   FAILED   NODE  ERROR
dead    acme  expire  2025-11-21T09:13:00Z  3 of 3   n1    status 500: no disk
late    b c   mail    2025-11-21T09:14:00Z  0 of 20  n1    -
`+silent, 1)
	f(`
STATUS   KEY         NAME  DUE                   FAILED   NODE  ERROR
waiting  --hex 00ff  x     2025-11-21T09:13:00Z  0 of 20  n1    -
`+silent, 1, "--status", "all")
}

// TestAlarmsOneConnection: all parts of a long list come over the same connection.
func TestAlarmsOneConnection(t *testing.T) {
	node := &alarmNode{slow: true}
	if code, output := runAlarms(t, node, node); code != 0 || len(node.clients) != 2 {
		t.Errorf("exit code %d, %d connections to two nodes\n%s", code, len(node.clients), output)
	}
}

// TestAlarmsReplay: without a name, only dead alarms are replayed.
func TestAlarmsReplay(t *testing.T) {
	f := func(want, message string, args ...string) {
		t.Helper()
		node := &alarmNode{}
		code, output := runAlarms(t, node, node, args...)
		var did []string
		for _, action := range node.actions {
			did = append(did, strings.TrimSpace(action.Do+" "+action.Key+" "+action.Name))
		}
		slices.Sort(did)
		if got := strings.Join(did, ", "); got != want || !strings.Contains(output, message) || code != 0 {
			t.Errorf("%v: %s, exit code %d\n%s", args, got, code, output)
		}
	}
	f("replay acme a, replay acme c", "replayed  2 alarms", "replay", "acme")
	f("replay acme b", "replayed  1 alarm", "replay", "acme", "b")
	f("replay acme expire", "replayed  1 alarm", "replay", "--all")
	f("delete acme expire", "deleted  1 alarm", "delete", "--all", "--yes")
	f("pause %00%FF", `paused  key "\x00\xff"`, "pause", "--hex", "00ff")
}

// TestDataHistory: a command is in the history before its first write, and does not write if that fails.
func TestDataHistory(t *testing.T) {
	f := func(refusal api.Code, history string, writes, code int, args ...string) {
		t.Helper()
		node := &alarmNode{historyError: refusal}
		got, output := runAlarms(t, node, node, append(args, "--actor", "ann")...)
		if strings.Join(node.history, "; ") != history || len(node.actions) != writes || got != code {
			t.Errorf("%v: %q, %d writes, exit code %d\n%s", args, node.history, len(node.actions), got, output)
		}
	}
	f("", "ann after 0 writes: alarms delete acme; ann after 2 writes: deleted 2 alarms", 2, exit.CodeDone, "delete", "acme")
	f("", "ann after 0 writes: alarms delete --all; ann after 1 writes: deleted 1 alarm", 1, exit.CodeDone, "delete", "--all", "--yes")
	f("", "", 0, exit.CodeDone, "--key", "acme")
	f(api.CodeInternal, "", 0, exit.CodeFailed, "delete", "acme")
	f(api.CodeInternal, "", 1, exit.CodeDone, "pause", "acme")
}

// TestAlarmsPauseAll: slots that move in the meantime are paused later.
func TestAlarmsPauseAll(t *testing.T) {
	half := func(from, slots int) (list []api.Slot) {
		for slot := from; slot < slots; slot += 2 {
			list = append(list, api.Slot(slot))
		}
		return list
	}
	n1 := &alarmNode{slots: func(int) []api.Slot { return half(0, 256) }}
	n2 := &alarmNode{slots: func(round int) []api.Slot { return half(1, 128*round) }}
	code, output := runAlarms(t, n1, n2, "pause", "--all")
	if code != 0 || len(n2.actions) != 2 || !strings.Contains(output, "192 of 256 slots paused\n") || !strings.HasSuffix(output, "paused  all 256 slots\n") {
		t.Errorf("exit code %d after %d rounds\n%s", code, len(n2.actions), output)
	}
}

// TestAlarmsOddKeys: commands refuse what cannot be a key.
func TestAlarmsOddKeys(t *testing.T) {
	if code, output := runAlarms(t, &alarmNode{}, &alarmNode{}, "--key", ""); code != exit.CodeUsage {
		t.Errorf("an empty key: exit code %d\n%s", code, output)
	}
}

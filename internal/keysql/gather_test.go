package keysql

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/slotclient"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const keysPerSlot = 3

// fakeNode serves all slots. Each has keysPerSlot keys.
type fakeNode struct {
	change func(*Frame) // may be nil
	cutAt  []int        // the first responses break after so many bytes

	mu   sync.Mutex
	view *ring.View
}

func (n *fakeNode) Ring(context.Context) (*ring.View, error) { return n.view, nil }

func (n *fakeNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var request Request
	_ = json.NewDecoder(r.Body).Decode(&request)
	var whole bytes.Buffer
	for _, from := range request.Slots {
		for i := range keysPerSlot + 1 {
			frame, rows := Frame{Slot: from.Slot}, api.QueryRows(nil)
			if i < keysPerSlot {
				frame.Key, frame.Columns, rows = fmt.Sprintf("k%d-%d", from.Slot, i), []string{"a"}, api.QueryRows("[[1],[2]]")
			}
			if n.change != nil {
				n.change(&frame)
			}
			if frame.Key == "" || frame.Key > from.After {
				_ = WriteFrame(&whole, frame, rows)
			}
		}
	}
	if len(n.cutAt) > 0 {
		whole.Truncate(n.cutAt[0])
		n.cutAt = n.cutAt[1:]
	}
	_, _ = w.Write(whole.Bytes())
}

// gathered is what the response to a query for all keys says.
type gathered struct {
	keys, failed []string
	slots        []api.Slot
	last         api.QueryEvent
	err          error // of the query as a whole
}

func gather(t *testing.T, n *fakeNode) (g gathered) {
	t.Helper()
	server := httptest.NewServer(n)
	defer server.Close()
	n.view = &ring.View{Table: &ring.Table{
		Bits: 4, Replicas: 1, Owners: make([]ring.NodeIndex, 16), Nodes: []ring.Node{{ID: "n1", Address: server.Listener.Addr().String()}},
	}}
	nodes := slotclient.New(slotclient.Config{Cluster: n, Scheme: "http", Node: func(api.NodeID) *http.Transport { return &http.Transport{} }}, n.view)
	defer nodes.Close()
	response := httptest.NewRecorder()
	g.err = NewGatherer().Serve(t.Context(), response, nodes, api.KeyQuery{SQL: "SELECT a FROM t", All: true})
	for line := range strings.Lines(response.Body.String()) {
		g.last = api.QueryEvent{}
		switch err := json.Unmarshal([]byte(line), &g.last); {
		case err != nil || g.last.Rows != nil && string(g.last.Rows) != "[[1],[2]]":
			t.Fatalf("%s: %v", line, err)
		case g.last.Rows != nil:
			g.keys = append(g.keys, g.last.Key)
		case g.last.Key != "":
			g.failed = append(g.failed, g.last.Key)
		case g.last.Error != nil && g.last.Slots == nil:
			g.err = g.last.Error
		}
		g.slots = append(g.slots, g.last.Slots...)
	}
	return g
}

func TestEachKeyOnceWhenResponsesBreak(t *testing.T) {
	const frame = len(`{"slot":0,"key":"k0-0","columns":["a"],"bytes":9}` + "\n[[1],[2]]")
	// In the rows of the second key, in the line of the next one, and between a slot's last key and its end.
	g := gather(t, &fakeNode{cutAt: []int{2*frame - 3, frame + 10, frame}})
	slices.Sort(g.keys)
	want := api.QueryProgress{Keys: 16 * keysPerSlot, SlotsDone: 16, Slots: 16, Done: true}
	if len(g.keys) != want.Keys || len(slices.Compact(g.keys)) != want.Keys || g.err != nil || *g.last.Progress != want {
		t.Errorf("%+v, %+v", g, g.last.Progress)
	}
}

func TestNamesWhatIsMissing(t *testing.T) {
	g := gather(t, &fakeNode{change: func(f *Frame) {
		switch {
		case f.Key == "k0-0": // the first one does not decide
			f.Columns = []string{"a", "b"}
		case f.Key == "k3-1":
			f.Error = api.NewProblem(api.CodeQueryFailed, "no such table: t")
		case f.Key == "k4-1":
			f.Columns = nil
		case f.Key == "" && f.Slot == 9:
			f.Error = api.NewProblem(api.CodeStorageFailed, "the disk is damaged")
		}
	}})
	want := api.QueryProgress{Keys: 16*keysPerSlot - 3, FailedKeys: 2, WithoutDatabase: 1, SlotsDone: 15, Slots: 16, Done: true}
	if !slices.Equal(g.failed, []string{"k3-1", "k0-0"}) || !slices.Equal(g.slots, []api.Slot{9}) || *g.last.Progress != want {
		t.Errorf("%+v, %+v", g, g.last.Progress)
	}
}

func TestStopsIfTheStatementIsAtFault(t *testing.T) {
	for code, named := range map[api.Code]int{api.CodeInvalid: 0, api.CodeQueryTimeout: timeoutsMax} {
		g := gather(t, &fakeNode{change: func(f *Frame) { f.Error = api.NewProblem(code, "") }})
		if api.CodeOf(g.err) != code || len(g.failed) != named {
			t.Errorf("%s: %+v", code, g)
		}
	}
}

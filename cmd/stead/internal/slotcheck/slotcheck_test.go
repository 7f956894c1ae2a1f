package slotcheck

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/slotclient"
)

type fixedRing struct{ view *ring.View }

func (r fixedRing) Ring(context.Context) (*ring.View, error) { return r.view, nil }

// newCheck returns a check of a cluster whose only node responds with the results, one after the other. It also returns that node, and
// the queries of the requests.
func newCheck(t *testing.T, wait time.Duration, results ...any) (*Check, api.Node, *[]string) {
	var queries []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		result := results[min(len(queries), len(results)-1)]
		queries = append(queries, r.URL.RawQuery)
		if problem, ok := result.(*api.Problem); ok {
			problem.WriteTo(w)
			return
		}
		_ = json.NewEncoder(w).Encode(result)
	}))
	t.Cleanup(server.Close)
	address := server.Listener.Addr().String()
	view := &ring.View{Table: &ring.Table{Replicas: 1, Owners: []ring.NodeIndex{0}, Nodes: []ring.Node{{ID: "n1", Address: address}}}}
	nodes := slotclient.Config{Cluster: fixedRing{view}, Scheme: "http", Node: func(api.NodeID) *http.Transport { return &http.Transport{} }}
	c := New(Config{Nodes: nodes, Wait: wait, Progress: func(string, int, int) {}}, view)
	t.Cleanup(c.Close)
	return c, api.Node{ID: "n1", Address: address}, &queries
}

// TestReplicas: only a comparison that shows the same states counts as success.
func TestReplicas(t *testing.T) {
	f := func(wait time.Duration, want string, results ...any) {
		t.Helper()
		c, _, queries := newCheck(t, wait, results...)
		err := c.Replicas(t.Context(), []api.Slot{0}, "n1")
		report := c.Report()
		got := fmt.Sprintf("%v %d same %d repaired %q %s", report.IsSound(), report.Same, len(report.Repaired), *queries, api.CodeOf(err))
		for _, open := range report.Open {
			got += string(open.Outcome)
		}
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	is := func(outcome api.CheckOutcome) api.SlotCheck { return api.SlotCheck{Outcome: outcome} }
	f(time.Hour, `true 1 same 0 repaired ["keep=n1"] `, is(api.CheckSame))
	f(time.Hour, `false 0 same 0 repaired ["keep=n1"] differs`, is(api.CheckDiffers))
	f(time.Hour, `true 0 same 1 repaired ["keep=n1" "" ""] `, is(api.CheckRepairing), api.NewProblem(api.CodeNotOwner, ""), is(api.CheckSame))
	f(0, `false 0 same 0 repaired ["keep=n1"] repairing`, is(api.CheckRepairing))
	f(time.Hour, `false 0 same 0 repaired ["keep=n1"] incomplete`, api.NewProblem(api.CodeNotFound, "no such path"))
	f(time.Hour, `false 0 same 0 repaired ["keep=n1"] invalidincomplete`, api.NewProblem(api.CodeInvalid, ""))
}

func TestFiles(t *testing.T) {
	f := func(want NodeResult, requests int, results ...any) {
		t.Helper()
		c, node, queries := newCheck(t, 0, results...)
		err := c.Files(t.Context(), []api.Node{node})
		if report := c.Report(); err != nil || report.Nodes[0] != want || len(*queries) != requests || report.IsSound() != (requests == fileParts) {
			t.Errorf("got %+v after %d requests, %v", report, len(*queries), err)
		}
	}
	f(NodeResult{Node: "n1"}, fileParts, api.FilesCheck{})
	f(NodeResult{Node: "n1", Damaged: "7.sst"}, 2, api.FilesCheck{}, api.FilesCheck{Damaged: "7.sst"})
	f(NodeResult{Node: "n1", Incomplete: "node n1 cannot be checked"}, 1, api.NewProblem(api.CodeNotFound, ""))
}

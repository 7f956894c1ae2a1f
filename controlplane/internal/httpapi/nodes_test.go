package httpapi

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
)

// filesControl is a leader whose nodes have one file that is not replicated.
type filesControl struct{ allParts }

func (filesControl) FilesOf(api.NodeID) *api.FileReport {
	return &api.FileReport{
		Kinds:    []api.FileCount{{Kind: api.FileUnmatched, Count: 1}},
		Examples: []api.FileWarning{{Kind: api.FileUnmatched, Path: "/data/acme.png"}},
	}
}

// TestFilesOfReaders: everyone gets the number of files. Only operators get their names, for one node.
func TestFilesOfReaders(t *testing.T) {
	control := newFakeControl(t, 1)
	control.register("n1", 1001)
	s := &nodeRoutes{replica: control, links: control, beats: filesControl{&unstableLeader{fakeControl: control}}}
	f := func(handle handlerFunc, role transport.Role, names bool) {
		t.Helper()
		r := httptest.NewRequest(http.MethodGet, "/v1/nodes", nil)
		r.SetPathValue("id", "n1")
		if role != "" {
			r = r.WithContext(context.WithValue(r.Context(), callerKey{}, transport.Identity{Role: role, Name: "bob"}))
		}
		w := httptest.NewRecorder()
		err := handle(w, r)
		if body := w.Body.String(); err != nil || !strings.Contains(body, `"unmatched"`) || strings.Contains(body, "acme") != names {
			t.Errorf("%q gets %s, %v", role, body, err)
		}
	}
	f(s.showNode, "", true)
	f(s.showNode, transport.RoleOperator, true)
	f(s.showNode, transport.RoleReader, false)
	f(s.listNodes, transport.RoleOperator, false)
}

// TestErrorsOfNodes: what a node's service or store has said may name a key.
func TestErrorsOfNodes(t *testing.T) {
	node := api.Node{
		Unhealthy: "acme is stuck", Store: &api.StoreReport{Damaged: "cannot read acme"},
		Moves: &api.Moves{Blocked: []api.MoveBlocked{{Slot: 7, Reason: "cannot send acme"}}},
		Load:  &api.Load{Programs: &api.ProgramReport{Failed: &api.FailedKeys{Count: 1, Examples: []api.FailedKey{{Key: "acme"}}}}},
	}
	shown, _ := json.Marshal(nodeWithoutKeys(node))
	own, _ := json.Marshal(node)
	if strings.Contains(string(shown), "acme") || strings.Count(string(shown), api.Withheld) != 3 || strings.Count(string(own), "acme") != 4 {
		t.Errorf("readers get %s, and the leader keeps %s", shown, own)
	}
}

func TestReadersOnlyCountUnresponsiveKeys(t *testing.T) {
	own := &api.ProgramReport{Unresponsive: &api.FailedKeys{Count: 1, Examples: []api.FailedKey{{Key: "acme"}}}}
	shown := nodeWithoutKeys(api.Node{Load: &api.Load{Programs: own}}).Load.Programs
	if shown.Unresponsive.Count != 1 || shown.Unresponsive.Examples != nil || len(own.Unresponsive.Examples) != 1 {
		t.Errorf("readers get %v, and the leader keeps %v", shown.Unresponsive, own.Unresponsive)
	}
}

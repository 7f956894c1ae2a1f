package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

func (h *script) beginErasure(key string) api.ChangeID {
	return h.must(tenants.BeginErasure{Key: key}).Change
}

// confirm has a node confirm tasks, by default those that it has now.
func (h *script) confirm(node string, tasks ...api.ErasureTask) {
	report := tenants.ReportErasures{Node: api.NodeID(node), Store: storeOf(node, 'a')}
	if tasks == nil {
		tasks = h.state.Tenants().ErasureTasks(report.Node)
	}
	for _, task := range tasks {
		report.Results = append(report.Results, api.ErasureResult{ErasureRound: task.ErasureRound})
	}
	h.must(report)
}

func (h *script) expectErasure(id api.ChangeID, want string) {
	h.t.Helper()
	erasure, _ := h.state.Tenants().Erasure(id)
	words := []string{string(erasure.Status)}
	for _, node := range erasure.Pending {
		words = append(words, string(node.Node))
	}
	if got := strings.Join(words, " "); got != want {
		h.t.Fatalf("erasure %d is %q, want %q", id, got, want)
	}
}

// An erasure is done only when every node has confirmed it after the last in-sync replica could send it old records.
func TestErasure(t *testing.T) {
	h := threeNodes(t, 2)
	h.want(h.rows("n1 n2"))
	id := h.beginErasure("acme")
	h.expectErasure(id, "deleting")
	h.must(tenants.StartErasure{ID: id, Key: "acme", Position: api.LogPosition{Epoch: 1, Seq: 5}})
	early := h.state.Tenants().ErasureTasks("n2")
	h.confirm("n1")
	h.confirm("n2", early...)
	h.expectErasure(id, "running n2 n3")
	h.confirm("n2")
	h.expectErasure(id, "running n1 n3")
	h.confirm("n1")
	h.refuse(api.CodeNodeUnknown, tenants.ReportErasures{Node: "n3", Store: storeOf("n3", 'b')})
	h.status("n3", api.NodeDown)
	h.expectErasure(id, "waiting n3")
	h.confirm("n3")
	h.expectErasure(id, "done")
	if erasure, _ := h.state.Tenants().Erasure(id); erasure.Key != "" || len(h.state.Tenants().Erasures().Erasures) > 0 {
		t.Errorf("after its end: %+v", erasure)
	}
}

// An erasure whose member has ended stays in the list, until the next one of its key takes it over. A removed node is named.
func TestErasureInterrupted(t *testing.T) {
	h := threeNodes(t, 2)
	h.want(h.rows("n1 n2"))
	interrupted, refused := h.beginErasure("acme"), h.beginErasure("acme")
	h.must(tenants.StartErasure{ID: refused, Key: "acme", Refused: api.CodeOwnerDown})
	if list := h.state.Tenants().Erasures().Erasures; len(list) != 1 || list[0].ID != interrupted {
		t.Fatalf("the erasures are %+v", list)
	}
	h.must(tenants.StartErasure{ID: h.beginErasure("acme"), Key: "acme", Position: api.LogPosition{Epoch: 1, Seq: 5}})
	for _, node := range []string{"n1", "n2", "n1"} {
		h.confirm(node)
	}
	h.expectErasure(interrupted, "running n3")
	h.must(ringstate.Remove{Node: "n3", Force: true})
	h.expectErasure(interrupted, "incomplete")
	if change, _ := h.state.History().Change(interrupted); !strings.Contains(change.Detail, "not erased on nodes that were removed: [n3]") {
		t.Errorf("the history says %q", change.Detail)
	}
}

func TestErasuresMax(t *testing.T) {
	h := threeNodes(t, 2)
	for i := range api.ErasuresMax {
		h.applyUnchecked(By("alice"), tenants.BeginErasure{Key: fmt.Sprint(i)})
	}
	h.refuse(api.CodeConflict, tenants.BeginErasure{Key: "acme"})
}

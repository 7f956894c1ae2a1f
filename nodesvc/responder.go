package nodesvc

import (
	"log/slog"
	"net/http"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/replication"
)

// responder writes the responses with which the node turns requests away.
type responder struct {
	id     api.NodeID
	slots  *nodeSlots
	dir    *dataDir
	stats  *counters
	logger *slog.Logger
}

// redirect responds with 421, and names the node that serves the slot if that is known.
func (s *responder) redirect(w http.ResponseWriter, r *http.Request, status replication.SlotStatus, slot api.Slot) {
	respondBeforeBody(w, r)
	w.Header().Set(api.HeaderEpoch, formatEpoch(status.Epoch))
	problem := api.NewProblem(api.CodeNotOwner, "node %s does not hold slot %d", s.id, slot)
	if status.Owner != "" {
		w.Header().Set(api.HeaderOwner, string(status.Owner))
		problem.Detail += "; " + string(status.Owner) + " does"
	}
	problem.WriteTo(w)
}

func (s *responder) refuse(w http.ResponseWriter, r *http.Request, problem *api.Problem) {
	s.stats.refused.Add(1)
	respondBeforeBody(w, r)
	problem.WriteTo(w)
}

// respondBeforeBody makes net/http send the response at once. Otherwise, it first reads the rest of the request's body, which a
// client may not send before it has a response. A short body is on its way, so net/http may read it.
//
// The connection is closed after such a response: if net/http reads the rest of the body then, it may break off the next
// request on the connection.
func respondBeforeBody(w http.ResponseWriter, r *http.Request) {
	if 0 <= r.ContentLength && r.ContentLength <= keptBodyMax || r.ProtoMajor != 1 {
		return
	}
	if http.NewResponseController(w).EnableFullDuplex() == nil {
		w.Header().Set("Connection", "close")
	}
}

func draining() *api.Problem {
	return api.NewProblem(api.CodeDraining, "the node is leaving")
}

func noRing() *api.Problem {
	return api.NewProblem(api.CodeNoRing, "the node has not received a ring yet")
}

func formatEpoch(epoch api.Epoch) string { return strconv.FormatUint(uint64(epoch), 10) }

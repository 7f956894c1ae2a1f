package nodesvc

import (
	"log/slog"
	"net/http"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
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
	endpoint.RespondBeforeBody(w, r)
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
	endpoint.RespondBeforeBody(w, r)
	problem.WriteTo(w)
}

func formatEpoch(epoch api.Epoch) string { return strconv.FormatUint(uint64(epoch), 10) }

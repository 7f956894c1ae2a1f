package guard

import (
	"log/slog"
	"net/http"
	"strconv"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// Responder writes the responses with which the node turns requests away.
type Responder struct {
	ID     api.NodeID
	Slots  *nodeslots.Slots
	Dir    *datadir.Dir
	Stats  *Counters
	Logger *slog.Logger
}

// Redirect responds with 421, and names the node that serves the slot if that is known.
func (s *Responder) Redirect(w http.ResponseWriter, r *http.Request, status replication.SlotStatus, slot api.Slot) {
	endpoint.RespondBeforeBody(w, r)
	w.Header().Set(api.HeaderEpoch, FormatEpoch(status.Epoch))
	problem := api.NewProblem(api.CodeNotOwner, "node %s does not hold slot %d", s.ID, slot)
	if status.Owner != "" {
		w.Header().Set(api.HeaderOwner, string(status.Owner))
		problem.Detail += "; " + string(status.Owner) + " does"
	}
	writeRefusal(w, problem)
}

// Refuse responds with a problem of Stead, and counts that.
func (s *Responder) Refuse(w http.ResponseWriter, r *http.Request, problem *api.Problem) {
	s.Stats.Refused.Add(1)
	endpoint.RespondBeforeBody(w, r)
	writeRefusal(w, problem)
}

// writeRefusal writes a problem of Stead, of which a proxy may make a page.
func writeRefusal(w http.ResponseWriter, problem *api.Problem) {
	w.Header().Set(api.HeaderRefusal, problem.Refusal().Encode())
	problem.WriteTo(w)
}

// writeProblem writes a problem that may be the service's own, as most with a status below 500 are.
func writeProblem(w http.ResponseWriter, problem *api.Problem) {
	switch code := problem.Code; {
	case problem.Status >= 500, problem.Status == http.StatusTooManyRequests, code == api.CodeKeyUnknown, code == api.CodeBadKey, code == api.CodeTooLarge:
		writeRefusal(w, problem)
	default:
		problem.WriteTo(w)
	}
}

// FormatEpoch returns the value of the header Stead-Epoch.
func FormatEpoch(epoch api.Epoch) string { return strconv.FormatUint(uint64(epoch), 10) }

// Counters count what the guard has done with requests.
type Counters struct {
	Served, Redirected, Refused, Unparked atomic.Uint64
}

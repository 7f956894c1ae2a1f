package nodeapi

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// partsMax is the most parts into which the check of an operator divides the files.
const partsMax = 1 << 16

// checkHandler returns a handler for an operator's check. The check may take as long as it needs, but ends when the node leaves.
func (s *Routes) checkHandler(check func(context.Context, *nodeslots.Checks, *http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		opened := s.Slots.Opened.Load()
		if opened == nil || opened.Checks == nil {
			s.Slots.NotOpenYet().WriteTo(w)
			return
		}
		limits := http.NewResponseController(w)
		_, _ = limits.SetReadDeadline(time.Time{}), limits.SetWriteDeadline(time.Time{}) // the server of a test may not support them
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		go func() {
			select {
			case <-s.Life.Draining:
				cancel()
			case <-ctx.Done():
			}
		}()
		result, err := check(ctx, opened.Checks, r)
		if w = (&stallWriter{ResponseWriter: w, limits: limits}); err != nil {
			endpoint.ProblemOf(err).WriteTo(w)
			return
		}
		endpoint.WriteJSON(w, result)
	}
}

// checkFiles serves POST /.stead/check.
func (s *Routes) checkFiles(ctx context.Context, checks *nodeslots.Checks, r *http.Request) (any, error) {
	part, parts := 0, 1
	if query := r.URL.Query(); query.Has("part") || query.Has("parts") {
		parts, _ = strconv.Atoi(query.Get("parts")) // 0 is refused
		var err error
		if part, err = strconv.Atoi(query.Get("part")); err != nil || part < 0 || part >= parts || parts > partsMax {
			return nil, api.NewProblem(api.CodeInvalid, "parts is 1 to %d, and part is 0 to parts-1", partsMax).InField("part")
		}
	}
	err := checks.Engine.VerifyFiles(ctx, part, parts, replication.Urgent)
	if damage := nodeslots.FindDamage(s.Slots, s.Life); damage != nil {
		return api.FilesCheck{Damaged: damage.Error()}, nil
	}
	return api.FilesCheck{}, err
}

// checkSlot serves POST /.stead/slots/{slot}/compare.
func (s *Routes) checkSlot(ctx context.Context, checks *nodeslots.Checks, r *http.Request) (any, error) {
	view := s.Slots.View()
	if view == nil {
		return nil, endpoint.NoRing()
	}
	slot, err := strconv.ParseUint(r.PathValue("slot"), 10, 32)
	if err != nil || slot >= uint64(view.Table.Bits.Slots()) {
		return nil, api.NewProblem(api.CodeInvalid, "slots are numbered from 0 to %d", view.Table.Bits.Slots()-1).InField("slot")
	}
	keep := api.NodeID(r.URL.Query().Get("keep"))
	if r.URL.Query().Has("keep") {
		if err := keep.Validate(); err != nil {
			return nil, api.NewProblem(api.CodeInvalid, "%v", err).InField("keep")
		}
	}
	differed, auditErr := checks.Audit(ctx, api.Slot(slot))
	result, err := checks.Compare(ctx, api.Slot(slot), keep, replication.Urgent)
	if result.Audited, result.Differed = auditErr == nil, differed; auditErr != nil && result.Outcome == api.CheckSame {
		result.Outcome, result.Detail = api.CheckIncomplete, "cannot audit the service's files: "+auditErr.Error()
	}
	if keep != "" && result.Outcome == api.CheckRepairing {
		s.Logger.Warn("an operator has chosen the replica to keep", "slot", slot, "keep", keep, "actor", api.Truncate(r.Header.Get(api.HeaderActor)))
	}
	return result, err
}

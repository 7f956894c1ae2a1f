package nodeapi

import (
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
)

// stateType is the media type of a slot's state, as Service.Snapshot writes it.
const stateType = "application/octet-stream"

// slotRequest is an operator's request for one slot.
type slotRequest struct {
	engine nodeslots.Engine
	slot   api.Slot
	w      http.ResponseWriter
	*http.Request
}

func (s *Routes) slotHandler(handle func(slotRequest) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		opened, view := s.Slots.Opened.Load(), s.Slots.View()
		if opened == nil || view == nil {
			s.Slots.NotOpenYet().WriteTo(w)
			return
		}
		slot, err := strconv.ParseUint(r.PathValue("slot"), 10, 32)
		if err != nil || slot >= uint64(view.Table.Bits.Slots()) {
			api.NewProblem(api.CodeInvalid, "slots are numbered from 0 to %d", view.Table.Bits.Slots()-1).InField("slot").WriteTo(w)
			return
		}
		err = handle(slotRequest{opened.Engine, api.Slot(slot), w, r})
		if err == nil {
			return
		}
		if problem := endpoint.ProblemOf(err); problem.Code == api.CodeNotOwner {
			s.Responder.Redirect(w, r, s.Slots.Status(api.Slot(slot)), api.Slot(slot))
		} else {
			s.Logger.Warn("operator's request failed", "path", r.URL.Path, "actor", api.Truncate(r.Header.Get(api.HeaderActor)), "error", err)
			problem.WriteTo(w)
		}
	}
}

func (s *Routes) serveSlots(w http.ResponseWriter, _ *http.Request) {
	opened, problem := s.Slots.Require()
	if problem != nil {
		problem.WriteTo(w)
		return
	}
	endpoint.WriteJSON(w, opened.Engine.Slots())
}

// SlotDigest is the response to GET /.stead/slots/{slot}/digest.
type SlotDigest struct {
	Slot   api.Slot      `json:"slot"`
	Seq    ownership.Seq `json:"seq"`    // the last record in the state
	Digest string        `json:"digest"` // 64 hex digits
}

func serveDigest(r slotRequest) error {
	seq, digest, err := r.engine.Digest(r.slot)
	if err == nil {
		endpoint.WriteJSON(r.w, SlotDigest{Slot: r.slot, Seq: seq, Digest: hex.EncodeToString(digest[:])})
	}
	return err
}

// serveState streams a slot's state. If it fails after the header was sent it aborts the connection, so that no
// client mistakes a part of the state for the whole.
func (s *Routes) serveState(r slotRequest) error {
	out := &stallWriter{ResponseWriter: r.w, limits: http.NewResponseController(r.w)}
	err := r.engine.Backup(r.Context(), r.slot, func(epoch api.Epoch, seq ownership.Seq) (io.Writer, error) {
		header := r.w.Header()
		header.Set("Content-Type", stateType)
		header.Set(api.HeaderEpoch, guard.FormatEpoch(epoch))
		header.Set(api.HeaderSeq, strconv.FormatUint(uint64(seq), 10))
		out.begun = true
		return out, nil
	})
	if err != nil && out.begun {
		s.Logger.Warn("state was sent incompletely", "slot", r.slot, "error", err)
		panic(http.ErrAbortHandler)
	}
	return err
}

// restoreState replaces a slot's state with the request's body.
func (s *Routes) restoreState(r slotRequest) error {
	query := r.URL.Query()
	over, err := strconv.ParseBool(query.Get("over"))
	if query.Has("over") && err != nil {
		return api.NewProblem(api.CodeInvalid, "over must be true or false").InField("over")
	}
	in := &stallReader{Reader: r.Body, limits: http.NewResponseController(r.w)}
	restore := func() error { return r.engine.Restore(r.Context(), r.slot, in, over) }
	if s.BeforeRestore != nil {
		prepare := func(state io.Reader) error { return s.BeforeRestore(r.Context(), r.slot, state) }
		restore = func() error { return r.engine.RestoreAfter(r.Context(), r.slot, in, over, prepare) }
	}
	if s.AroundRestore != nil {
		err = s.AroundRestore(r.Context(), r.slot, restore)
	} else {
		err = restore()
	}
	if err != nil {
		return err
	}
	s.Logger.Warn("state restored", "slot", r.slot, "actor", api.Truncate(r.Header.Get(api.HeaderActor)))
	r.w.WriteHeader(http.StatusNoContent)
	return nil
}

// checkState checks the state in the request's body.
func checkState(r slotRequest) error {
	in := &stallReader{Reader: r.Body, limits: http.NewResponseController(r.w)}
	refusal := r.engine.CheckRestore(r.slot, in)
	if _, err := io.Copy(io.Discard, in); err != nil || refusal != nil { // a client that still sends may not get the response
		return errors.Join(refusal, err)
	}
	r.w.WriteHeader(http.StatusNoContent)
	return nil
}

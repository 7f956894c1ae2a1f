// Package stateroutes serves the paths below /.stead/ at which operators, members and other sidecars list, read and replace the state that a
// sidecar replicates. Each group of paths is a type with a method AddRoutes. It owns only the databases that it is receiving.
//
// Package programroutes has the paths for the programs of keys.
package stateroutes

import (
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"net/http"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/site"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeapi"
)

// Responder has what the handlers of these paths share.
type Responder struct {
	Node   *node.Node
	Logger *slog.Logger
}

// ForKey returns a handler for a request about one key. serve responds itself, or returns the result for a api.KeyChange.
func (s Responder) ForKey(serve func(w http.ResponseWriter, r *http.Request, key []byte) (result string, err error)) http.Handler {
	return nodeapi.OperatorHandler(func(w http.ResponseWriter, r *http.Request) {
		key, problem := api.LookupKey(r.URL.Query())
		if problem != nil {
			problem.WriteTo(w)
			return
		}
		result, err := serve(w, r, key)
		switch {
		case api.CodeOf(err) == api.CodeNotOwner && s.redirectToPrimary(w, r, key):
		case err != nil:
			s.Refuse(w, r, err)
		case result != "":
			s.Logger.Info("an operator's request for a key", "key", string(key), "result", result, "actor", api.Truncate(r.Header.Get(api.HeaderActor)))
			WriteJSON(w, api.KeyChange{Key: api.EncodeKey(key), Result: result, Warning: s.warningOf(key, result)})
		}
	})
}

// redirectToPrimary does nothing for a caller that has named this node: it has a ring of its own.
func (s Responder) redirectToPrimary(w http.ResponseWriter, r *http.Request, key []byte) bool {
	view := s.Node.View()
	primary, hasPrimary := view.Table.Node(view.Table.Primary(view.Slot(key)))
	if !hasPrimary || primary.ID == s.Node.ID() || r.Header.Get(api.HeaderNode) != "" {
		return false
	}
	target := *r.URL
	if target.Scheme, target.Host = "http", primary.Address; r.TLS != nil {
		target.Scheme = "https"
	}
	http.Redirect(w, r, target.String(), http.StatusTemporaryRedirect)
	return true
}

// warningOf returns api.KeyChange.Warning. Such a key is not refused, since a listed host can have any key.
func (s Responder) warningOf(key []byte, result string) string {
	if result != "created" {
		return ""
	}
	reason := site.WhyUnreachable(s.Node.View().Settings, key)
	if reason == "" {
		return ""
	}
	return reason + ", or give it a host with stead domains add"
}

// Refuse responds with an error.
func (s Responder) Refuse(w http.ResponseWriter, r *http.Request, err error) {
	var problem *api.Problem
	switch {
	case errors.Is(err, fs.ErrNotExist):
		problem = api.NewProblem(api.CodeNotFound, "there is no such database")
	case !errors.As(err, &problem):
		problem = api.NewProblem(api.CodeInternal, "%v", err)
	}
	if problem.Code == api.CodeInternal {
		s.Logger.Warn("operator's request failed", "path", r.URL.Path, "actor", api.Truncate(r.Header.Get(api.HeaderActor)), "error", err)
	}
	problem.WriteTo(w)
}

// listSlot responds with what a slot has, if this node serves it.
func (s Responder) listSlot(w http.ResponseWriter, r *http.Request, read func(api.Slot) (list any, err error)) {
	view := s.Node.View()
	slot, err := strconv.ParseUint(r.URL.Query().Get("slot"), 10, 32)
	switch {
	case view == nil:
		err = api.NewProblem(api.CodeNoRing, "")
	case err != nil || slot >= uint64(view.Table.Bits.Slots()):
		err = api.NewProblem(api.CodeInvalid, "slots are numbered from 0 to %d", view.Table.Bits.Slots()-1).InField("slot")
	}
	if err != nil {
		s.Refuse(w, r, err)
		return
	}
	list, err := read(api.Slot(slot))
	if _, serves := s.Node.Epoch(api.Slot(slot)); !serves { // checked afterwards: it may have left meanwhile
		err = api.NewProblem(api.CodeNotOwner, "this node does not serve slot %d", slot)
	}
	if err != nil {
		s.Refuse(w, r, err)
		return
	}
	WriteJSON(w, list)
}

// WriteJSON responds with a value.
func WriteJSON(w http.ResponseWriter, value any) {
	w.Header().Set("Content-Type", api.TypeJSON)
	_ = json.NewEncoder(w).Encode(value)
}

// ReadKey responds with what describe returns for the key of a request, once it is certain that this node serves the key.
func (s Responder) ReadKey(w http.ResponseWriter, r *http.Request, describe func(slot api.Slot, key []byte) (any, error)) error {
	key, problem := api.LookupKey(r.URL.Query())
	if problem != nil {
		return problem
	}
	var result any
	err := s.Node.Read(r.Context(), key, func() (err error) {
		result, err = describe(s.Node.View().Slot(key), key)
		return err
	})
	if err == nil {
		WriteJSON(w, result)
	}
	return err
}

package kv

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
)

// routes dispatches on the path as it was sent. http.ServeMux would clean it, so that different names could become the same.
func (s *Server) routes() http.Handler {
	entries := s.node.Guard(http.HandlerFunc(s.serveEntry))
	fixed := map[string]http.Handler{
		"/v1/slots": readOnly(s.serveSlots),
		"/livez":    probe(serveLive),
		"/readyz":   probe(s.serveReady),
		"/metrics":  s.metrics.handler(),
	}
	own := s.node.Requests.Private(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fixed[rawPath(r.RequestURI)].ServeHTTP(w, r) }))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		path := rawPath(r.RequestURI)
		switch {
		case strings.HasPrefix(path, entryPrefix) || strings.HasPrefix(path, nodesvc.InternalPrefix):
			entries.ServeHTTP(w, r)
		case fixed[path] != nil:
			own.ServeHTTP(w, r)
		case s.node.Requests.RefuseMisdirected(w, r):
		default:
			api.NewProblem(api.CodeNotFound, "%s is not served here", api.Truncate(r.RequestURI)).WithNext("entries are at /kv/{name}").WriteTo(w)
		}
	})
}

func readOnly(handler http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if allow(w, r, http.MethodGet, http.MethodHead) {
			handler(w, r)
		}
	})
}

// probe serves a balancer's check. HAProxy checks with OPTIONS.
func probe(handler http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if allow(w, r, http.MethodGet, http.MethodHead, http.MethodOptions) {
			handler(w, r)
		}
	})
}

// allow reports whether the request has one of these methods. If not, it responds with 405.
func allow(w http.ResponseWriter, r *http.Request, methods ...string) bool {
	if slices.Contains(methods, r.Method) {
		return true
	}
	w.Header().Set("Allow", strings.Join(methods, ", "))
	api.NewProblem(api.CodeMethodNotAllowed, "%s is not one of %s", api.Truncate(r.Method), strings.Join(methods, ", ")).WriteTo(w)
	return false
}

// slotsResponse is the response to GET /v1/slots: the slots of which the node is primary in its version of the ring.
type slotsResponse struct {
	Node    api.NodeID         `json:"node"`
	Version api.Version        `json:"version"`
	Slots   []nodesvc.SlotInfo `json:"slots"` // ascending
}

func (s *Server) serveSlots(w http.ResponseWriter, _ *http.Request) {
	holding := slotsResponse{Node: s.node.ID(), Slots: s.node.Slots()}
	if view := s.node.View(); view != nil {
		holding.Version = view.Table.Version
	}
	w.Header().Set("Content-Type", api.TypeJSON)
	_ = json.NewEncoder(w).Encode(holding)
}

func serveLive(w http.ResponseWriter, _ *http.Request) {
	_, _ = io.WriteString(w, "alive\n")
}

func (s *Server) serveReady(w http.ResponseWriter, _ *http.Request) {
	if problem := s.node.Ready(); problem != nil {
		problem.WriteTo(w)
		return
	}
	_, _ = io.WriteString(w, "ready\n")
}

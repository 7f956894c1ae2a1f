package nodesvc

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/nodesvc/replication/peer"
)

// InternalPrefix is the prefix of the paths that a node with a Service keeps for other nodes and for operators.
const InternalPrefix = api.ReservedPrefix

// stallTimeout limits a single read or write of a slot's state on the network.
const stallTimeout = time.Minute

// stateType is the media type of a slot's state, as Service.Snapshot writes it.
const stateType = "application/octet-stream"

// Internal returns the handler of the paths below InternalPrefix. Guard calls it; only a service that passes requests
// for these paths around the guard has to call it itself.
//
//	GET /.stead/peer                 connections from other nodes
//	GET /.stead/slots                the slots that the node holds, and its role in each
//	GET /.stead/slots/{slot}/digest  digest of the slot's state; replicas with the same records have the same one
//	GET /.stead/slots/{slot}/state   the slot's state, from its primary
//	PUT /.stead/slots/{slot}/state   replaces the state on all replicas; over=true is required if the slot is not empty
//	POST /.stead/slots/{slot}/check  responds as PUT would for the state in the body, and changes nothing
//	POST /.stead/slots/{slot}/compare compares the slot's replicas, at its primary; keep=NODE names the sound one
//	POST /.stead/check               reads the node's files; with part=I&parts=N, one of N parts
//	GET, POST /.stead/alarms         lists and changes the alarms of all slots that the node serves
//
// All but the first are for operators. Checks, reading or replacing a state, and all that concerns alarms, require the header Stead-Actor, which
// names the operator. Proxies remove that header, so such a request cannot come from a client. If a request for a path below /.stead/alarms has a
// sharding key, it is one of a client for the alarms of that key.
func (n *Node) Internal() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+peer.Path, n.acceptPeer)
	mux.HandleFunc("GET /.stead/slots", forOperators(n.serveSlots))
	mux.HandleFunc("GET /.stead/slots/{slot}/digest", forOperators(n.slotHandler(n.serveDigest)))
	mux.HandleFunc("GET /.stead/slots/{slot}/state", forActors(n.slotHandler(n.serveState)))
	mux.HandleFunc("PUT /.stead/slots/{slot}/state", forActors(n.slotHandler(n.restoreState)))
	mux.HandleFunc("POST /.stead/slots/{slot}/check", forActors(n.slotHandler(checkState)))
	mux.HandleFunc("POST /.stead/slots/{slot}/compare", forActors(n.checkHandler(n.checkSlot)))
	mux.HandleFunc("POST /.stead/check", forActors(n.checkHandler(n.checkFiles)))
	mux.HandleFunc("GET "+api.AlarmsPath, forActors(n.operatorAlarms))
	mux.HandleFunc("POST "+api.AlarmsPath, forActors(n.changeAlarms))
	clients := n.guard(n.clientAlarms())
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		api.NewProblem(api.CodeNotFound, "%s %s is not served here", api.Truncate(r.Method), api.Truncate(r.URL.Path)).WriteTo(w)
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(api.HeaderKey) != "" && (r.URL.Path == api.AlarmsPath || strings.HasPrefix(r.URL.Path, api.AlarmsPath+"/")) {
			clients.ServeHTTP(w, r)
			return
		}
		if !n.RefuseWrongNode(w, r) {
			mux.ServeHTTP(w, r)
		}
	})
}

// forOperators refuses requests that came through a proxy and, with TLS, those of everyone but operators.
func forOperators(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(api.HeaderKey) != "" || r.TLS != nil && !hasRole(r, transport.RoleOperator) {
			api.NewProblem(api.CodeForbidden, "%s is only for operators who connect to the node directly", api.Truncate(r.URL.Path)).WriteTo(w)
			return
		}
		next(w, r)
	}
}

// forActors is forOperators for requests that also have to name the operator.
func forActors(next http.HandlerFunc) http.HandlerFunc {
	return forOperators(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(api.HeaderActor) == "" {
			api.NewProblem(api.CodeForbidden, "the request does not name the operator").WithNext("add the header %s", api.HeaderActor).WriteTo(w)
			return
		}
		next(w, r)
	})
}

// OperatorHandler returns a handler for requests of operators who connect to the node directly and name themselves in the header
// Stead-Actor. It refuses all others, in particular those of clients. A request may take as long as it needs, but neither its body
// nor its response may stall. It is for services that add paths of their own below InternalPrefix.
func OperatorHandler(next http.HandlerFunc) http.Handler {
	return forActors(func(w http.ResponseWriter, r *http.Request) {
		limits := http.NewResponseController(w)
		r.Body = struct {
			io.Reader
			io.Closer
		}{&stallReader{Reader: r.Body, limits: limits}, r.Body}
		next(&stallWriter{ResponseWriter: w, limits: limits}, r)
	})
}

// hasRole reports whether the caller's certificate has the role.
func hasRole(r *http.Request, role transport.Role) bool {
	caller, known := transport.PeerIdentity(r.TLS)
	return known && caller.Role == role
}

// slotRequest is an operator's request for one slot.
type slotRequest struct {
	engine engine
	slot   api.Slot
	w      http.ResponseWriter
	*http.Request
}

func (n *Node) slotHandler(handle func(slotRequest) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		opened, view := n.replicator.Load(), n.View()
		if opened == nil || view == nil {
			n.notOpenYet().WriteTo(w)
			return
		}
		slot, err := strconv.ParseUint(r.PathValue("slot"), 10, 32)
		if err != nil || slot >= uint64(view.Table.Bits.Slots()) {
			api.NewProblem(api.CodeInvalid, "slots are numbered from 0 to %d", view.Table.Bits.Slots()-1).InField("slot").WriteTo(w)
			return
		}
		err = handle(slotRequest{opened.engine, api.Slot(slot), w, r})
		if err == nil {
			return
		}
		if problem := problemOf(err); problem.Code == api.CodeNotOwner {
			n.redirect(w, r, n.slotState(api.Slot(slot)), api.Slot(slot))
		} else {
			n.logger.Warn("operator's request failed", "path", r.URL.Path, "actor", api.Truncate(r.Header.Get(api.HeaderActor)), "error", err)
			problem.WriteTo(w)
		}
	}
}

// problemOf returns the problem that err wraps, or else a new one with its text.
func problemOf(err error) *api.Problem {
	var problem *api.Problem
	if errors.As(err, &problem) {
		return problem
	}
	return api.NewProblem(api.CodeInternal, "%v", err)
}

func (n *Node) serveSlots(w http.ResponseWriter, _ *http.Request) {
	opened := n.replicator.Load()
	if opened == nil {
		n.notOpenYet().WriteTo(w)
		return
	}
	writeJSON(w, opened.engine.Slots())
}

// SlotDigest is the response to GET /.stead/slots/{slot}/digest.
type SlotDigest struct {
	Slot   api.Slot      `json:"slot"`
	Seq    ownership.Seq `json:"seq"`    // the last record in the state
	Digest string        `json:"digest"` // 64 hex digits
}

func (n *Node) serveDigest(r slotRequest) error {
	seq, digest, err := r.engine.Digest(r.slot)
	if err == nil {
		writeJSON(r.w, SlotDigest{Slot: r.slot, Seq: seq, Digest: hex.EncodeToString(digest[:])})
	}
	return err
}

// serveState streams a slot's state. If it fails after the header was sent it aborts the connection, so that no
// client mistakes a part of the state for the whole.
func (n *Node) serveState(r slotRequest) error {
	out := &stallWriter{ResponseWriter: r.w, limits: http.NewResponseController(r.w)}
	err := r.engine.Backup(r.Context(), r.slot, func(epoch api.Epoch, seq ownership.Seq) (io.Writer, error) {
		header := r.w.Header()
		header.Set("Content-Type", stateType)
		header.Set(api.HeaderEpoch, formatEpoch(epoch))
		header.Set(api.HeaderSeq, strconv.FormatUint(uint64(seq), 10))
		out.begun = true
		return out, nil
	})
	if err != nil && out.begun {
		n.logger.Warn("state was sent incompletely", "slot", r.slot, "error", err)
		panic(http.ErrAbortHandler)
	}
	return err
}

// restoreState replaces a slot's state with the request's body.
func (n *Node) restoreState(r slotRequest) error {
	query := r.URL.Query()
	over, err := strconv.ParseBool(query.Get("over"))
	if query.Has("over") && err != nil {
		return api.NewProblem(api.CodeInvalid, "over must be true or false").InField("over")
	}
	in := &stallReader{Reader: r.Body, limits: http.NewResponseController(r.w)}
	if err := r.engine.Restore(r.Context(), r.slot, in, over); err != nil {
		return err
	}
	n.logger.Warn("state restored", "slot", r.slot, "actor", api.Truncate(r.Header.Get(api.HeaderActor)))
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

// stallWriter has a deadline for each write instead of one for the whole response: a slot may be large, but a client
// may not stall.
type stallWriter struct {
	http.ResponseWriter
	limits *http.ResponseController
	begun  bool
}

// Write writes a part of the state.
func (s *stallWriter) Write(part []byte) (int, error) {
	_ = s.limits.SetWriteDeadline(time.Now().Add(stallTimeout)) // the server of a test may not support it
	return s.ResponseWriter.Write(part)
}

// Unwrap lets http.ResponseController reach the connection.
func (s *stallWriter) Unwrap() http.ResponseWriter { return s.ResponseWriter }

// stallReader has a deadline for each read instead of one for the whole request.
type stallReader struct {
	io.Reader
	limits *http.ResponseController
}

// Read reads a part of the state.
func (s *stallReader) Read(part []byte) (int, error) {
	_ = s.limits.SetReadDeadline(time.Now().Add(stallTimeout))
	_ = s.limits.SetWriteDeadline(time.Now().Add(2 * stallTimeout)) // of the response that follows
	n, err := s.Reader.Read(part)
	if errors.Is(err, io.EOF) {
		// The server goes on reading, to notice if the client disconnects. At a deadline it would cancel the request.
		_ = s.limits.SetReadDeadline(time.Time{})
	} else if err != nil {
		err = fmt.Errorf("the body is incomplete: %v", err) // not %w: it must not count as any kind of EOF
	}
	return n, err
}

func writeJSON(w http.ResponseWriter, value any) {
	w.Header().Set("Content-Type", api.TypeJSON)
	_ = json.NewEncoder(w).Encode(value)
}

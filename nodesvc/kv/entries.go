package kv

import (
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// contentTypeDefault is the type of values that were stored without one.
const contentTypeDefault = "application/octet-stream"

// serveEntry serves /kv/{name}, after the guard.
func (s *Server) serveEntry(w http.ResponseWriter, r *http.Request) {
	if !allow(w, r, http.MethodGet, http.MethodHead, http.MethodPut, http.MethodDelete) {
		return
	}
	if err := s.entry(w, r); err != nil {
		s.writeError(w, r, err)
	}
}

func (s *Server) entry(w http.ResponseWriter, r *http.Request) error {
	route, found := nodesvc.RouteOf(r.Context())
	if !found {
		return api.NewProblem(api.CodeNoKey, "an entry needs a sharding key and a name")
	}
	name, problem := readName(rawPath(r.RequestURI))
	if problem != nil {
		return problem
	}
	conditions, problem := readConditions(r.Header)
	if problem != nil {
		return problem
	}
	at := entryPlace{Slot: route.Slot, Hash: route.Hash, Key: route.Key, Name: name}
	switch r.Method {
	case http.MethodPut:
		return s.put(w, r, write{method: r.Method, at: at, conditions: conditions})
	case http.MethodDelete:
		return s.write(w, r, write{method: r.Method, at: at, conditions: conditions})
	default:
		return s.get(w, r, at, conditions)
	}
}

func (s *Server) get(w http.ResponseWriter, r *http.Request, at entryPlace, conditions conditions) error {
	var entry storedEntry
	err := s.node.Read(r.Context(), at.Key, func() (err error) {
		entry, err = s.store.Get(at)
		return err
	})
	if err != nil {
		return err
	}
	tag := entry.Version.ETag()
	w.Header().Set("ETag", tag)
	switch conditions.check(r.Method, tag) {
	case http.StatusNotModified:
		w.WriteHeader(http.StatusNotModified)
		return nil
	case http.StatusPreconditionFailed:
		return preconditionFailed()
	}
	w.Header().Set("Content-Type", entry.ContentType)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Content-Length", strconv.Itoa(len(entry.Value)))
	if r.Method == http.MethodGet {
		_, _ = w.Write(entry.Value) // fails if the client has disconnected
	}
	return nil
}

// put reads the whole body before the key is locked: a slow client does not delay others, and an incomplete body stores nothing.
func (s *Server) put(w http.ResponseWriter, r *http.Request, request write) error {
	contentType, problem := readContentType(r.Header)
	if problem != nil {
		return problem
	}
	value, release, problem := s.values.read(w, r)
	defer release()
	if problem != nil {
		return problem
	}
	request.entry = storedEntry{ContentType: contentType, Value: value}
	return s.write(w, r, request)
}

func (s *Server) write(w http.ResponseWriter, r *http.Request, request write) error {
	var problem *api.Problem
	if request.idempotency, problem = readIdempotencyKey(r.Header); problem != nil {
		return problem
	}
	if request.idempotency != "" {
		request.fingerprint = fingerprintOf(r, request)
	}
	request.entry.Version = s.store.versions.next()
	ctx := r.Context()
	if request.method == http.MethodDelete {
		ctx = fulldisk.Freeing(ctx)
	}
	var decision writeDecision
	_, err := s.node.Update(ctx, request.at.Key, func() (_ []byte, err error) {
		decision, err = s.store.prepareWrite(request, time.Now())
		return decision.record, err
	})
	if err != nil {
		return err
	}
	if decision.record == nil {
		w.Header().Set(api.HeaderReplayed, "true")
	}
	writeStatus(w, decision.result)
	return nil
}

// writeStatus responds to a write.
func writeStatus(w http.ResponseWriter, result writeResult) {
	if result.outcome != deleted {
		w.Header().Set("ETag", result.version.ETag())
	}
	if result.outcome == created {
		w.WriteHeader(http.StatusCreated)
	} else {
		w.WriteHeader(http.StatusNoContent)
	}
}

// writeError responds to a request that has failed.
func (s *Server) writeError(w http.ResponseWriter, r *http.Request, err error) {
	var conflict *conflict
	switch {
	case errors.As(err, &conflict):
		if conflict.tag != "" {
			w.Header().Set("ETag", conflict.tag)
		}
		err = preconditionFailed()
	case errors.Is(err, slotstore.ErrAbsent):
		err = api.NewProblem(api.CodeNotFound, "there is no such entry")
	case errors.Is(err, nodesvc.ErrBroken):
		s.logger.Error("the store has failed", "error", err)
		err = api.NewProblem(api.CodeStorageFailed, "a write may or may not be on disk")
	}
	nodesvc.WriteError(w, r, err)
}

func preconditionFailed() *api.Problem {
	return api.NewProblem(api.CodePrecondition, "the entry does not meet the conditions of the request")
}

// readContentType returns the type of the value. It refuses headers that would be lost, and change what the value means.
func readContentType(header http.Header) (string, *api.Problem) {
	for _, name := range []string{"Content-Encoding", "Content-Range"} {
		if value := header.Get(name); value != "" && !strings.EqualFold(value, "identity") {
			return "", api.NewProblem(api.CodeInvalid, "it is not stored with the value; send the complete value without an encoding").InField(name)
		}
	}
	contentType := header.Get("Content-Type")
	if len(contentType) > contentTypeLengthMax {
		return "", api.NewProblem(api.CodeInvalid, "it is longer than %d bytes", contentTypeLengthMax).InField("Content-Type")
	}
	if contentType == "" {
		contentType = contentTypeDefault
	}
	return contentType, nil
}

func valueTooLarge(what string) *api.Problem {
	return api.NewProblem(api.CodeValueTooLarge, "%s: a value is at most %d bytes", what, valueSizeMax)
}

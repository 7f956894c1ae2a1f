package memorystate

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
)

// Local returns the handler for requests of the service itself: GET, PUT, POST and DELETE /state, with the sharding key in the header
// Stead-Key. It must be reachable only from this machine.
func (s *States) Local() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /state", s.serveKey(s.get))
	mux.HandleFunc("PUT /state", s.serveKey(s.put))
	mux.HandleFunc("POST /state", s.serveKey(s.put))
	mux.HandleFunc("DELETE /state", s.serveKey(s.put))
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		api.NewProblem(api.CodeNotFound, "%s %s is not served here; there is only /state", r.Method, api.Truncate(r.URL.Path)).WriteTo(w)
	})
	return mux
}

// call is a request of the service for the state of a key.
type call struct {
	w          http.ResponseWriter
	r          *http.Request
	entry      *entry
	from       position // that the service has
	hasVersion bool
}

// serveKey returns a handler that reads the headers, and calls serve while this node has the key's slot.
func (s *States) serveKey(serve func(context.Context, *call) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		c := &call{w: w, r: r}
		key, err := api.DecodeKey(r.Header.Get(api.HeaderKey))
		if err != nil {
			api.NewProblem(api.CodeBadKey, "%s: %v", api.HeaderKey, err).WriteTo(w)
			return
		}
		if text := r.Header.Get(HeaderState); text != "" {
			if c.from, err = parsePosition(text); err != nil {
				api.NewProblem(api.CodeInvalid, "%v", err).WriteTo(w)
				return
			}
			c.hasVersion = true
		}
		view := s.Node.View()
		if view == nil {
			api.NewProblem(api.CodeNoRing, "the node has not received a ring yet").WriteTo(w)
			return
		}
		c.entry = s.use(view.Slot(key), key)
		defer s.leave(c.entry)
		ctx := c.entry.within(context.WithoutCancel(r.Context()))
		ctx, cancel := context.WithTimeout(ctx, storeTimeout)
		defer cancel()
		err = serve(ctx, c)
		switch {
		case errors.Is(err, errOutdated):
			api.NewProblem(api.CodeConflict, "%v; get the state again", err).WriteTo(w)
		case err != nil:
			nodesvc.WriteError(w, r, err)
		}
	}
}

// get responds with the state. If the service names the version that it is to have, and another process has that already, this process
// gets a new version, and the other process must get the state again when it is next asked.
func (s *States) get(ctx context.Context, c *call) error {
	e := c.entry
	var state []byte
	var version uint64
	_, err := s.Node.Update(ctx, e.key, func() (_ []byte, err error) { // not Read: an earlier update may still be in progress
		if err = s.refresh(e); err == nil {
			state, err = s.value(e)
		}
		if err != nil {
			return nil, err
		}
		e.mu.Lock()
		defer e.mu.Unlock()
		if c.hasVersion && e.taken {
			e.renew(s.versions.Add(1))
			if c.r.Header.Get(headerUndone) != "" {
				e.endStreams() // the service has given up the version that they show
			}
		}
		e.taken = e.taken || c.hasVersion
		e.common = contentOf(state)
		version = e.version
		return nil, nil
	})
	if err != nil {
		return err
	}
	s.count.loads.Add(1)
	c.w.Header().Set(HeaderState, strconv.FormatUint(version, 10))
	c.w.Header().Set("Content-Type", "application/octet-stream")
	c.w.Header().Set("Content-Length", strconv.Itoa(len(state)))
	_, _ = c.w.Write(state)
	return nil
}

// put stores the state in the body, or the record if the method is POST. It responds when that is replicated. Without a version, it
// replaces whatever the service has.
func (s *States) put(ctx context.Context, c *call) (err error) {
	writing := c.entry.beginActivity(true)
	defer func() { writing.end(err == nil) }()
	data, problem := readBody(c.w, c.r)
	if problem != nil {
		if c.hasVersion && problem.Code == api.CodeTooLarge { // the service may send an incomplete state again, but not this one
			s.refuse(c.entry, c.from, unusableError(problem.Detail))
		}
		return problem
	}
	from := c.from
	if !c.hasVersion {
		c.entry.mu.Lock()
		c.entry.renew(s.versions.Add(1))
		c.entry.endStreams()
		from.version = c.entry.version
		c.entry.mu.Unlock()
	}
	err = s.store(ctx, c.entry, proposal{position: from, data: data, isRecord: c.r.Method == http.MethodPost})
	if errors.Is(err, errFull) {
		return api.NewProblem(api.CodeTooLarge, "%v", err)
	}
	if err != nil {
		return err
	}
	c.w.WriteHeader(http.StatusNoContent)
	return nil
}

func readBody(w http.ResponseWriter, r *http.Request) ([]byte, *api.Problem) {
	if r.Method == http.MethodDelete {
		return nil, nil
	}
	if r.ContentLength > SizeMax {
		return nil, api.NewProblem(api.CodeTooLarge, "a state has at most %d bytes, not %d", SizeMax, r.ContentLength)
	}
	state, err := io.ReadAll(http.MaxBytesReader(w, r.Body, SizeMax))
	var tooLong *http.MaxBytesError
	switch {
	case errors.As(err, &tooLong):
		return nil, api.NewProblem(api.CodeTooLarge, "a state has at most %d bytes", SizeMax)
	case err != nil:
		return nil, api.NewProblem(api.CodeInvalid, "the state is incomplete: %v", err)
	}
	return state, nil
}

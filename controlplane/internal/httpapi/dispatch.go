package httpapi

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/control/fsm"
)

// Services has all services of the cluster, as far as this member knows them.
type Services interface {
	// Cluster has their states.
	Cluster() *fsm.Cluster
	// Added returns the APIs of all services but the first, by name.
	Added() []*Server
}

// alone implements Services for a service without others.
type alone struct{ replica Replica }

func (a alone) Cluster() *fsm.Cluster { return fsm.NewCluster(a.replica.State()) }
func (alone) Added() []*Server        { return nil }

// all returns the APIs of all services, in the order of fsm.Cluster.All.
func (s *Server) all() []*Server { return append([]*Server{s.first}, s.services.Added()...) }

// named returns the API of a service, or nil.
func (s *Server) named(name string) *Server {
	for _, server := range s.all() {
		if server.replica.State().Settings.Service == name {
			return server
		}
	}
	return nil
}

// label returns the service's name, or "" if it is the only one.
func (s *Server) label() string { return s.services.Cluster().Label(s.replica.State()) }

// prefix returns what comes before the paths of this service, or "" if it is the only one.
func (s *Server) prefix() string {
	if name := s.label(); name != "" {
		return api.ServicesPrefix + name
	}
	return ""
}

type chosenKey struct{}

// hasChosen reports whether the client has named the service. Otherwise a request for a snapshot or for metrics is about all of them.
func hasChosen(r *http.Request) bool { return r.Context().Value(chosenKey{}) != nil }

// dispatch passes a request on to the service that its path names, or else to the first one.
func (s *Server) dispatch(w http.ResponseWriter, r *http.Request) {
	rest, isNamed := strings.CutPrefix(r.URL.Path, api.ServicesPrefix)
	if !isNamed {
		s.handler.ServeHTTP(w, r)
		return
	}
	name, path, _ := strings.Cut(rest, "/")
	server := s.named(name)
	switch {
	case server == nil:
		s.screen(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.serveUnknown(w, r, name, "/"+path) })).ServeHTTP(w, r)
	case path == "":
		s.handler.ServeHTTP(w, r) // it has no such path
	default:
		r = r.WithContext(context.WithValue(r.Context(), chosenKey{}, true))
		http.StripPrefix(api.ServicesPrefix+name, server.handler).ServeHTTP(noRedirects{w}, r)
	}
}

// noRedirects keeps http.ServeMux from sending a client to a clean path without the service's prefix, which is the first service's.
type noRedirects struct{ http.ResponseWriter }

func (w noRedirects) WriteHeader(status int) {
	if status == http.StatusMovedPermanently || status == http.StatusTemporaryRedirect {
		w.Header().Del("Location")
		status = http.StatusNotFound
	}
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (w noRedirects) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// serveUnknown responds to a request for a service that this member does not have. Only the leader can know that there is none.
func (s *Server) serveUnknown(w http.ResponseWriter, r *http.Request, name, path string) {
	w.Header().Set(api.HeaderCluster, "") // the first service's id would tell the client that this is another cluster
	w.Header().Set(api.HeaderService, "")
	if path == "/livez" {
		livez(w, r)
		return
	}
	_, problem := s.auth.authorize(Endpoint{http.MethodGet, whoamiPath}, r)
	if _, isKept := keptTokenOf(r); problem != nil && !isKept {
		writeProblem(w, problem)
		return
	}
	if problem = s.proveUnknown(r.Context(), name); problem == nil {
		problem = fsm.UnknownService(name)
		if meant := r.Header.Get(api.HeaderCluster); meant != "" {
			problem = api.NewProblem(api.CodeWrongCluster, "the request is for %s with the id %s, and this cluster has no such service", api.Truncate(name), api.Truncate(meant))
		}
	}
	writeProblem(w, problem)
}

// proveUnknown returns nil if the cluster has no service with a name. Otherwise the client should try another member, or this one later.
func (s *Server) proveUnknown(ctx context.Context, name string) *api.Problem {
	index, isKnown := s.committedIndex(ctx)
	if isKnown {
		awaitState(ctx, s.replica, func(state *fsm.State) bool { return state.Index >= index })
	}
	if !isKnown || !s.replica.KnowsCluster() || s.replica.State().Index < index || s.services.Cluster().Find(name) != nil {
		return api.NewProblem(api.CodeNoLeader, "this member does not know yet whether the cluster has a service %s", api.Truncate(name))
	}
	return nil
}

// committedIndex returns the index of the last entry that the leader has applied.
func (s *Server) committedIndex(ctx context.Context) (index uint64, isKnown bool) {
	if s.replica.IsLeader() {
		err := s.replica.Linearize(ctx)
		return s.replica.State().Index, err == nil
	}
	base, isKnown := s.replica.LeaderURL()
	if !isKnown {
		return 0, false
	}
	header, err := s.forward.askReady(ctx, base)
	if err != nil {
		return 0, false
	}
	index, err = strconv.ParseUint(header.Get(api.HeaderIndex), 10, 64)
	return index, err == nil
}

// isFromNode reports whether the client is a node, which sees only its own service.
func isFromNode(r *http.Request) bool {
	caller, _ := callerOf(r)
	return caller.Role == transport.RoleNode
}

// checkCaller refuses a node of another service.
func (s *Server) checkCaller(r *http.Request) *api.Problem {
	caller, isKnown := callerOf(r)
	if settings := s.replica.State().Settings; isKnown && !caller.HoldsFor(settings) {
		return api.NewProblem(api.CodeForbidden, "%s does not belong to service %s", caller, settings.Service).
			WithNext("stead pki issue node %s --service %s", caller.Name, settings.Service)
	}
	return nil
}

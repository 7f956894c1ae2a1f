package nodesvc

import (
	"log/slog"
	"net/http"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
)

// keyRoute is a request below api.NodeKeysPath.
type keyRoute struct {
	method, name string
	serve        KeyFunc
	forNodes     bool // other nodes may send it too, for their services
}

// KeyFunc serves a request below api.NodeKeysPath. It returns an error only before it has begun to respond.
type KeyFunc func(w http.ResponseWriter, r *http.Request) error

// keyRoutes lists the requests about keys. Each part of the node that has some is a line here.
func (n *Node) keyRoutes() []keyRoute {
	return slices.Concat(
		n.jobs.routes(),
		archiveProber{n.archive}.routes(),
		n.drills.routes(),
		keyCreation(n.config.CreateKey).routes(),
		n.newKeyLister().routes(),
		keyImages{n}.routes(),
		newKeyCopier(n).routes(),
		newRebuildRoutes(n).routes(),
		keyDeleter{keyChanger{n}}.routes(),
		newKeyRestorer(n).routes(),
	)
}

// KeyHandler returns a handler for a service's own path below api.NodeKeysPath. It is [OperatorHandler], but also serves the members of
// the control plane, who ask for operators.
func (n *Node) KeyHandler(serve KeyFunc) http.Handler {
	return keyRoute{serve: serve}.handler(n.logger)
}

func (k keyRoute) handler(logger *slog.Logger) http.Handler {
	roles := []transport.Role{transport.RoleOperator, transport.RoleMember}
	if k.forNodes {
		roles = append(roles, transport.RoleNode)
	}
	return forRoles(roles, withActor(withoutStalls(func(w http.ResponseWriter, r *http.Request) {
		err := k.serve(w, r)
		if err == nil {
			return
		}
		problem := problemOf(err)
		if problem.Code == api.CodeInternal {
			logger.Warn("operator's request failed", "path", r.URL.Path, "actor", api.Truncate(r.Header.Get(api.HeaderActor)), "error", err)
		}
		problem.WriteTo(w)
	})))
}

// keyed returns the open slots and their service, or why the node cannot work on keys.
func (s *nodeSlots) keyed() (*openedSlots, Keyed, *api.Problem) {
	opened, problem := s.require()
	if problem != nil || s.view() == nil {
		return nil, nil, s.notOpenYet()
	}
	service, isKeyed := s.service.(Keyed)
	if !isKeyed {
		return nil, nil, api.NewProblem(api.CodeUnsupported, "the service does not know its keys").
			WithNext("a service in Go implements nodesvc.Keyed; one with hooks keeps its state itself")
	}
	return opened, service, nil
}

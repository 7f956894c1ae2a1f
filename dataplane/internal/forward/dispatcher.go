package forward

import (
	"cmp"
	"crypto/tls"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/inbound"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/routetable"
	"github.com/stead-io/stead/internal/routing"
)

// Dispatcher gives each request to the handler of its service; it implements inbound.Handler.
type Dispatcher struct {
	shared *shared
	table  atomic.Pointer[dispatchTable]
	mu     sync.Mutex // serializes replacing the table
}

var _ inbound.Handler = (*Dispatcher)(nil)

// Set makes the dispatcher route by a list, with one handler for each of its services. For an empty list, it needs the first service's
// handler, which then refuses all requests.
func (d *Dispatcher) Set(list api.ServiceList, handlers []*Handler) {
	targets, isSeveral := make([]dispatchTarget, len(handlers)), len(handlers) > 1
	targets[0].handler = handlers[0]
	for i, service := range list.Services {
		targets[i] = dispatchTarget{handler: handlers[i], name: service.Name, cluster: service.Cluster}
		if isSeveral {
			targets[i].label = service.Name
		}
	}
	d.shared.bodies.SetShared(isSeveral)
	d.shared.streams.SetShared(isSeveral)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.table.Store(newDispatchTable(targets, routetable.New(list)))
}

// UpdateHosts is called after a service has got another table of hosts.
func (d *Dispatcher) UpdateHosts() {
	d.mu.Lock()
	defer d.mu.Unlock()
	current := d.table.Load()
	d.table.Store(newDispatchTable(current.targets, current.routes))
}

// Serve implements inbound.Handler.
func (d *Dispatcher) Serve(conn *inbound.Conn) {
	to := d.chooseFor(conn)
	if to.label != "" && to.isChosen {
		defer d.leave(to)
		if to.refusal = d.enter(to, conn.Server()); to.refusal != nil {
			conn.DisableKeepAlive()
		}
		conn.SetStreamBudget(to.handler.streamShare)
	}
	to.handler.serve(conn, to)
}

// Admit implements inbound.Handler.
func (d *Dispatcher) Admit(conn *inbound.Conn) bool {
	to := d.chooseFor(conn)
	return to.handler.admitBody(conn, to)
}

// Refuse implements inbound.Handler.
func (d *Dispatcher) Refuse(conn *inbound.Conn) {
	to := dispatch{dispatchTarget: &d.table.Load().targets[0]}
	if errors.Is(conn.Fault(), inbound.ErrBodyTooLarge) { // the head is valid
		to = d.choose(conn.Head().Host, conn.Head().Target)
	}
	to.handler.refuse(conn, to)
}

// enter counts a request or a tunnel as one of the connections that its service holds, and refuses it if too few are left for the
// other services. Half of all connections are divided evenly: up to its part of those, a service is never refused. leave must follow.
func (d *Dispatcher) enter(to dispatch, server *inbound.Server) *api.Problem {
	held := to.handler.held.Add(1)
	guaranteed := int64(d.shared.limits.Load().Connections / (2 * len(d.table.Load().targets)))
	if held <= max(guaranteed, 1) || upstream.ShareLeft(held, int64(server.Free())) >= 0 {
		return nil
	}
	return upstreamError(api.CodeOverloaded, "this service has %d requests in progress at this proxy; the remaining connections are for other services", held-1)
}

func (*Dispatcher) leave(to dispatch) { to.handler.held.Add(-1) }

// find returns the service with a name, or the first one if the name is empty. It returns nil if there is none.
func (d *Dispatcher) find(name string) *dispatchTarget {
	targets := d.table.Load().targets
	i := slices.IndexFunc(targets, func(target dispatchTarget) bool { return name == "" || target.name == name })
	if i < 0 {
		return nil
	}
	return &targets[i]
}

// Lack returns why the proxy can route the requests of no service, or nil.
func (d *Dispatcher) Lack() (ofFirst *api.Problem) {
	for _, target := range d.table.Load().targets {
		_, problem := target.ring()
		if problem == nil && target.handler.Hosts.Table() == nil {
			problem = noHosts()
		}
		if problem == nil {
			return nil
		}
		ofFirst = cmp.Or(ofFirst, problem)
	}
	return ofFirst
}

// CertificateOf returns the certificate of a host that any service lists, or nil.
func (d *Dispatcher) CertificateOf(name string) (*tls.Certificate, error) {
	match, _ := d.table.Load().hosts.Find([]byte(name))
	if host := match.Certified(time.Now()); host != nil {
		return host.Open()
	}
	return nil, nil
}

// AllowsTrailer reports whether a request may have a trailer of this name. Key headers are not allowed: a node that merges
// trailers into the headers would find another key than the proxy. The server asks before a service is chosen, so those of all count.
func (d *Dispatcher) AllowsTrailer(name []byte) bool {
	isKey := func(rule api.KeyRule) bool { return rule.Source == api.KeyFromHeader && wire.SameName(name, rule.Name) }
	for _, target := range d.table.Load().targets {
		if ring := target.handler.Routes.Ring(); ring != nil && slices.ContainsFunc(ring.Rules, isKey) {
			return false
		}
	}
	return true
}

// RingOf returns the ring of a service for the admin port. An empty name means the first service.
func (d *Dispatcher) RingOf(name string) (*routing.Ring, *api.Problem) {
	target := d.find(name)
	if target == nil {
		return nil, api.NewProblem(api.CodeServiceUnknown, "this proxy knows no service %s", api.Truncate(name))
	}
	if ring := target.handler.Routes.Ring(); ring != nil {
		return ring, nil
	}
	return nil, noRing()
}

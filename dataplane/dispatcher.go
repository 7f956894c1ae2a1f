package dataplane

import (
	"cmp"
	"crypto/tls"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/hosttable"
	"github.com/stead-io/stead/dataplane/internal/inbound"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/routetable"
	"github.com/stead-io/stead/internal/routing"
)

// dispatcher gives each request to the handler of its service; it implements inbound.Handler.
type dispatcher struct {
	shared *shared
	table  atomic.Pointer[dispatchTable]
	mu     sync.Mutex // serializes replacing the table
}

// dispatchTable is what the dispatcher knows at one moment. It never changes.
type dispatchTable struct {
	targets []dispatchTarget // in the order of the list of services
	routes  *routetable.Table
	hosts   *hosttable.Index
	// lacksHosts says that a service may have listed hosts that the proxy has never seen.
	lacksHosts bool
}

// dispatchTarget is a service in a dispatchTable.
type dispatchTarget struct {
	handler *handler
	name    string
	label   string        // for logs and traces; empty if there is only one service
	cluster api.ClusterID // that its ring must have; empty while the proxy has no list
}

// dispatch is the dispatcher's decision about a request.
type dispatch struct {
	*dispatchTarget
	listed hosttable.Match // in the tables of all services
	// refusal is the response, unless the proxy itself serves the request. If no service was chosen, the target is the first one.
	refusal  *api.Problem
	isChosen bool
}

var _ inbound.Handler = (*dispatcher)(nil)

// set makes the dispatcher route by a list, with one handler for each of its services. For an empty list, it needs the first service's
// handler, which then refuses all requests.
func (d *dispatcher) set(list api.ServiceList, handlers []*handler) {
	targets, isSeveral := make([]dispatchTarget, len(handlers)), len(handlers) > 1
	targets[0].handler = handlers[0]
	for i, service := range list.Services {
		targets[i] = dispatchTarget{handler: handlers[i], name: service.Name, cluster: service.Cluster}
		if isSeveral {
			targets[i].label = service.Name
		}
	}
	d.shared.bodyBudget.SetShared(isSeveral)
	d.shared.streamBudget.SetShared(isSeveral)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.table.Store(newDispatchTable(targets, routetable.New(list)))
}

// updateHosts is called after a service has got another table of hosts.
func (d *dispatcher) updateHosts() {
	d.mu.Lock()
	defer d.mu.Unlock()
	current := d.table.Load()
	d.table.Store(newDispatchTable(current.targets, current.routes))
}

func newDispatchTable(targets []dispatchTarget, routes *routetable.Table) *dispatchTable {
	t := &dispatchTable{targets: targets, routes: routes}
	tables := make([]*hosttable.Table, len(targets))
	for i, target := range targets {
		tables[i] = target.handler.hosts.Table()
		t.lacksHosts = t.lacksHosts || tables[i] == nil && !target.handler.isNew
	}
	t.hosts = hosttable.NewIndex(tables)
	return t
}

// choose decides about a request, or about a connection of the TCP port.
func (d *dispatcher) choose(host, target []byte) dispatch {
	t := d.table.Load()
	match, listed := t.hosts.Find(host)
	if t.routes.IsSingle() {
		return dispatch{dispatchTarget: &t.targets[0], listed: match, isChosen: true}
	}
	choice, refusal := t.routes.Choose(host, target, listed)
	if t.lacksHosts && choice.Route == "" && match == (hosttable.Match{}) { // the host may be a customer's
		refusal = noHosts()
	}
	return dispatch{dispatchTarget: &t.targets[choice.Service], listed: match, refusal: refusal, isChosen: refusal == nil}
}

// chooseFor decides about a request. A library names the service that it means, and does not know the routes. The name only refuses the
// request: a client must not reach a service that has no route for it.
func (d *dispatcher) chooseFor(conn *inbound.Conn) dispatch {
	head := conn.Head()
	to := d.choose(head.Host, head.Target)
	meant := steadField(&head.Head, api.HeaderService)
	if meant == nil || !to.isChosen {
		return to
	}
	if ring := to.handler.routes.Ring(); ring != nil && ring.View.Settings.Service != string(meant) {
		to.isChosen = false
		to.refusal = api.NewProblem(api.CodeNoRoute, "no route of service %s matches the request", api.Truncate(string(meant))).
			WithNext("use a host and a path of its routes in the URL")
	}
	return to
}

// Serve implements inbound.Handler.
func (d *dispatcher) Serve(conn *inbound.Conn) {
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
func (d *dispatcher) Admit(conn *inbound.Conn) bool {
	to := d.chooseFor(conn)
	return to.handler.admitBody(conn, to)
}

// Refuse implements inbound.Handler.
func (d *dispatcher) Refuse(conn *inbound.Conn) {
	to := dispatch{dispatchTarget: &d.table.Load().targets[0]}
	if errors.Is(conn.Fault(), inbound.ErrBodyTooLarge) { // the head is valid
		to = d.choose(conn.Head().Host, conn.Head().Target)
	}
	to.handler.refuse(conn, to)
}

// enter counts a request or a tunnel as one of the connections that its service holds, and refuses it if too few are left for the
// other services. Half of all connections are divided evenly: up to its part of those, a service is never refused. leave must follow.
func (d *dispatcher) enter(to dispatch, server *inbound.Server) *api.Problem {
	held := to.handler.held.Add(1)
	guaranteed := int64(d.shared.settings.current().Connections / (2 * len(d.table.Load().targets)))
	if held <= max(guaranteed, 1) || upstream.ShareLeft(held, int64(server.Free())) >= 0 {
		return nil
	}
	return upstreamError(api.CodeOverloaded, "this service has %d requests in progress at this proxy; the remaining connections are for other services", held-1)
}

func (*dispatcher) leave(to dispatch) { to.handler.held.Add(-1) }

// find returns the service with a name, or the first one if the name is empty. It returns nil if there is none.
func (d *dispatcher) find(name string) *dispatchTarget {
	targets := d.table.Load().targets
	i := slices.IndexFunc(targets, func(target dispatchTarget) bool { return name == "" || target.name == name })
	if i < 0 {
		return nil
	}
	return &targets[i]
}

// lack returns why the proxy can route the requests of no service, or nil.
func (d *dispatcher) lack() (ofFirst *api.Problem) {
	for _, target := range d.table.Load().targets {
		_, problem := target.ring()
		if problem == nil && target.handler.hosts.Table() == nil {
			problem = noHosts()
		}
		if problem == nil {
			return nil
		}
		ofFirst = cmp.Or(ofFirst, problem)
	}
	return ofFirst
}

// certificateOf returns the certificate of a host that any service lists, or nil.
func (d *dispatcher) certificateOf(name string) (*tls.Certificate, error) {
	match, _ := d.table.Load().hosts.Find([]byte(name))
	if host := match.Certified(time.Now()); host != nil {
		return host.Open()
	}
	return nil, nil
}

// allowsTrailer reports whether a request may have a trailer of this name. Key headers are not allowed: a node that merges
// trailers into the headers would find another key than the proxy. The server asks before a service is chosen, so those of all count.
func (d *dispatcher) allowsTrailer(name []byte) bool {
	isKey := func(rule api.KeyRule) bool { return rule.Source == api.KeyFromHeader && wire.SameName(name, rule.Name) }
	for _, target := range d.table.Load().targets {
		if ring := target.handler.routes.Ring(); ring != nil && slices.ContainsFunc(ring.Rules, isKey) {
			return false
		}
	}
	return true
}

// ring returns the service's current ring, or why no request may be routed by it.
func (t *dispatchTarget) ring() (*routing.Ring, *api.Problem) {
	switch ring := t.handler.routes.Ring(); {
	case t.handler.routes.IsOutdated():
		return nil, api.NewProblem(api.CodeNoRing, "this proxy has refused the key rules of the service").WithNext(askDoctor)
	case ring == nil:
		return nil, noRing()
	case ring.View.Table.Cluster != t.cluster: // the request may be for a service that the proxy does not know
		return nil, api.NewProblem(api.CodeNoRing, "this proxy has no list of services yet")
	default:
		return ring, nil
	}
}

// service returns what logs and traces call the chosen service.
func (d *dispatch) service() string {
	if !d.isChosen {
		return ""
	}
	return d.label
}

// mayHaveOtherKey reports whether the request may have a key by the rules of another service than the target.
func (d *dispatch) mayHaveOtherKey() bool {
	return d.cluster == "" || !d.isChosen && d.refusal != nil && d.refusal.Code != api.CodeNoRoute
}

package forward

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/hosttable"
	"github.com/stead-io/stead/dataplane/internal/inbound"
	"github.com/stead-io/stead/internal/routetable"
	"github.com/stead-io/stead/internal/routing"
)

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
	handler *Handler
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

func newDispatchTable(targets []dispatchTarget, routes *routetable.Table) *dispatchTable {
	t := &dispatchTable{targets: targets, routes: routes}
	tables := make([]*hosttable.Table, len(targets))
	for i, target := range targets {
		tables[i] = target.handler.Hosts.Table()
		t.lacksHosts = t.lacksHosts || tables[i] == nil && !target.handler.IsNew
	}
	t.hosts = hosttable.NewIndex(tables)
	return t
}

// choose decides about a request, or about a connection of the TCP port.
func (d *Dispatcher) choose(host, target []byte) dispatch {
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
func (d *Dispatcher) chooseFor(conn *inbound.Conn) dispatch {
	head := conn.Head()
	to := d.choose(head.Host, head.Target)
	meant := steadField(&head.Head, api.HeaderService)
	if meant == nil || !to.isChosen {
		return to
	}
	if ring := to.handler.Routes.Ring(); ring != nil && ring.View.Settings.Service != string(meant) {
		to.isChosen = false
		to.refusal = api.NewProblem(api.CodeNoRoute, "no route of service %s matches the request", api.Truncate(string(meant))).
			WithNext("use a host and a path of its routes in the URL")
	}
	return to
}

// ring returns the service's current ring, or why no request may be routed by it.
func (t *dispatchTarget) ring() (*routing.Ring, *api.Problem) {
	switch ring := t.handler.Routes.Ring(); {
	case t.handler.Routes.IsOutdated():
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

package routetable

import (
	"bytes"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/domains"
)

// Table has the routes of all services. It never changes, so goroutines can share it.
type Table struct {
	hosts     map[string]*prefix
	wildcards map[string]*prefix // by what follows "*."
	paths     *prefix            // the routes without a host
	otherwise outcome            // of a request that matches nothing
	isSingle  bool
}

// Listed says what the services' tables of hosts have for the host of a request. The zero value says that they have nothing.
type Listed struct {
	Exact    Listing // of the host itself
	Wildcard Listing // of the wildcard that covers it
}

// Listing is a host's entry in the table of one service.
type Listing struct {
	IsListed bool
	// Service is the index in ServiceList.Services of the service that lists the host.
	Service int
	// IsBound says that the entry has a key, a redirect or the API.
	IsBound bool
}

// Choice names the service that gets a request.
type Choice struct {
	// Service is an index in ServiceList.Services.
	Service int
	// Route is the route that chose the service. It is empty if the host is listed for the service, or if nothing matches the request.
	Route string
}

// outcome is a Choice, or the lack of one.
type outcome struct {
	Choice
	removed string // the name of the removed service that has the route
}

// noService is the Service of an outcome without one.
const noService = -1

// New returns the table for a list of services, whose routes are spelled as [Parse] returns them.
func New(list api.ServiceList) *Table {
	t := &Table{hosts: map[string]*prefix{}, wildcards: map[string]*prefix{}}
	for _, removed := range list.Removed {
		for _, route := range removed.Routes {
			t.add(outcome{Choice{noService, route}, removed.Name})
		}
	}
	for i, service := range list.Services {
		for _, route := range service.Routes {
			t.add(outcome{Choice: Choice{i, route}})
		}
	}
	if len(list.Services) > 0 && len(list.Services[0].Routes) > 0 {
		t.otherwise.Service = noService
	}
	t.isSingle = len(list.Services) <= 1 && len(t.hosts) == 0 && len(t.wildcards) == 0 && t.paths == nil
	return t
}

func (t *Table) add(o outcome) {
	host, path := Split(o.Route)
	switch parent, isWildcard := strings.CutPrefix(host, "*."); {
	case host == "":
		t.paths = t.paths.with(path, o)
	case isWildcard:
		t.wildcards[parent] = t.wildcards[parent].with(path, o)
	default:
		t.hosts[host] = t.hosts[host].with(path, o)
	}
}

// IsSingle reports whether the first service gets every request, because there is no other service and no route. A caller then need not
// look up the host for [Table.Choose].
func (t *Table) IsSingle() bool { return t.isSingle }

// Choose returns the service for a request. The host is the value of Host as the client sent it. The target is the path and query as
// sent; any other target, such as "*" or none, counts as "/". The problem has the code no_route or ambiguous_path.
//
// Choose allocates only for a problem, and for a path that it must read in several ways.
func (t *Table) Choose(host, target []byte, listed Listed) (Choice, *api.Problem) {
	if t.isSingle {
		return Choice{}, nil
	}
	if listed.Exact.IsListed && listed.Exact.IsBound {
		return Choice{Service: listed.Exact.Service}, nil
	}
	path, _, _ := bytes.Cut(target, []byte{'?'})
	if !bytes.HasPrefix(path, []byte{'/'}) {
		path = nil
	}
	candidates := t.candidatesFor(host, listed)
	chosen, isCertain := candidates.match(path)
	if !isCertain {
		if problem := candidates.checkReadings(string(path), chosen.Service); problem != nil {
			return Choice{}, problem
		}
	}
	switch {
	case chosen.removed != "":
		return Choice{}, api.NewProblem(api.CodeNoRoute, "the service for this host and path was removed")
	case chosen.Service == noService:
		return Choice{}, api.NewProblem(api.CodeNoRoute, "no service has a route for this host and path")
	}
	return chosen.Choice, nil
}

// candidates has all that can choose a service for one host.
type candidates struct {
	trees     [3]*prefix // in the order in which they count; each may be nil
	otherwise outcome
}

// candidatesFor applies the order in the package's comment.
func (t *Table) candidatesFor(host []byte, listed Listed) candidates {
	var buffer [domains.HostMax]byte
	name := appendName(buffer[:0], host)
	exact := t.hosts[string(name)]
	var wildcard *prefix
	if dot := bytes.IndexByte(name, '.'); dot > 0 {
		wildcard = t.wildcards[string(name[dot+1:])]
	}
	if listed.Wildcard.IsListed && (listed.Wildcard.IsBound || wildcard == nil) {
		return candidates{[3]*prefix{exact}, outcome{Choice: Choice{Service: listed.Wildcard.Service}}}
	}
	c := candidates{[3]*prefix{exact, wildcard, t.paths}, t.otherwise}
	if listed.Exact.IsListed && exact == nil {
		c.otherwise.Service = listed.Exact.Service
	}
	return c
}

// appendName appends a value of Host in lower case, without its port and its final dot. It appends nothing if no host is that long.
func appendName(dst, host []byte) []byte {
	if end := bytes.IndexByte(host, ']'); end >= 0 && host[0] == '[' {
		host = host[:end+1]
	} else {
		host, _, _ = bytes.Cut(host, []byte{':'})
	}
	if host = bytes.TrimSuffix(host, []byte{'.'}); len(host) > domains.HostMax {
		return dst
	}
	for _, c := range host {
		if 'A' <= c && c <= 'Z' {
			c |= 0x20
		}
		dst = append(dst, c)
	}
	return dst
}

// match returns the outcome for a path as it is written. It is certain if no other reading of the path can have another outcome.
func (c *candidates) match(path []byte) (chosen outcome, isCertain bool) {
	isCertain, dependsOnPath := true, false
	chosen = c.otherwise
	for _, tree := range c.trees {
		if tree == nil {
			continue
		}
		found, isFinal := tree.longest(path)
		isCertain, dependsOnPath = isCertain && isFinal, dependsOnPath || len(tree.longer) > 0
		if found != nil {
			chosen = *found
			break
		}
	}
	mayClimb := dependsOnPath && hasTwoDots(path)
	return chosen, isCertain && !mayClimb
}

package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
)

// AddService adds a service to the cluster. Like RemoveService and FreeRoutes, it is a command for the first service.
type AddService struct {
	Cluster  api.ClusterID `json:"cluster"` // the service's own id
	Settings api.Settings  `json:"settings"`
	Routes   []string      `json:"routes,omitempty"` // from routetable.ParseAll
}

func (c AddService) apply(t *txn) *api.Problem {
	name := c.Settings.Service
	if problem := cmp.Or(t.checkServicesLevel(), api.ValidateAddedName(name), t.cluster.checkRoutes(nil, c.Routes)); problem != nil {
		return problem
	}
	if t.cluster.Find(name) != nil {
		return api.NewProblem(api.CodeConflict, "the cluster has a service %s already", name).InField("name").WithNext("stead services")
	}
	if len(t.cluster.All()) >= api.ServicesMax {
		return api.NewProblem(api.CodeConflict, "the cluster has %d services, which is the maximum", api.ServicesMax)
	}
	if problem := c.founding(t.state.Level).apply(newTxn(New(), t.state.Index, t.header)); problem != nil {
		return problem
	}
	t.recordService("services add "+name, strings.Join(c.Routes, ", "))
	return nil
}

func (c AddService) founding(level int) Bootstrap {
	c.Settings.Added = true
	return Bootstrap{Cluster: c.Cluster, Settings: c.Settings, Level: level}
}

// found returns the first state of the service, after the command was applied to the first service.
func (c AddService) found(first *State, header Header) *State {
	empty := New()
	empty.Founded, empty.Routes, empty.Clock = first.Index, c.Routes, first.Clock
	state, _ := NewCluster(empty).applyTo(empty, first.Index, header, c.founding(first.Level)) // apply has tried it
	return state
}

// RemoveService removes a service that holds nothing. Its routes stay reserved.
type RemoveService struct {
	Name string `json:"name"`
}

func (c RemoveService) apply(t *txn) *api.Problem {
	service := t.cluster.Find(c.Name)
	if service == nil {
		return UnknownService(c.Name)
	}
	if problem := service.checkRemovable(); problem != nil {
		return problem
	}
	routes := service.Routes
	kept := slices.DeleteFunc(slices.Clone(t.state.removedServices), func(removed api.RemovedService) bool {
		if removed.Name == c.Name { // an earlier service with this name
			routes = slices.Sorted(slices.Values(slices.Concat(routes, removed.Routes)))
		}
		return removed.Name == c.Name
	})
	if len(routes) > 0 {
		kept = append(kept, api.RemovedService{Name: c.Name, Routes: routes})
		slices.SortFunc(kept, func(a, b api.RemovedService) int { return strings.Compare(a.Name, b.Name) })
		t.changes.Note = fmt.Sprintf("requests for %s get 404 until you run: stead services free %s", api.Truncate(strings.Join(routes, ", ")), c.Name)
	}
	if len(kept) > api.ServicesMax || len(routes) > api.RoutesMax {
		return api.NewProblem(api.CodeConflict, "too many routes of removed services are still reserved").WithNext("stead services free NAME")
	}
	t.state.removedServices = kept
	t.recordService("services remove "+c.Name, "")
	return nil
}

// checkRemovable refuses a service whose removal would lose state, or send a customer's host to another service.
func (s *State) checkRemovable() *api.Problem {
	name := s.Settings.Service
	refuse := func(what, command string) *api.Problem {
		return api.NewProblem(api.CodeConflict, "service %s still has %s", name, what).WithNext("stead %s --service %s", command, name)
	}
	switch {
	case !s.Settings.Added:
		return api.NewProblem(api.CodeConflict, "%s is the cluster's first service, which cannot be removed", name)
	case s.Nodes.Count() > 0:
		return refuse("nodes; remove them first", "nodes")
	case s.Archives.Current != nil || len(s.Archives.Former) > 0 || s.Archives.Rebuild != nil:
		return refuse("data in an archive; disable and forget it first", "archive status")
	case len(s.tenants.Domains.Hosts) > 0:
		return refuse("listed hosts; remove them first", "domains")
	}
	return nil
}

// FreeRoutes ends the reservation of a removed service's routes.
type FreeRoutes struct {
	Name string `json:"name"`
}

func (c FreeRoutes) apply(t *txn) *api.Problem {
	i := slices.IndexFunc(t.state.removedServices, func(removed api.RemovedService) bool { return removed.Name == c.Name })
	if i < 0 {
		return api.NewProblem(api.CodeNotFound, "no routes of a removed service %s are reserved", api.Truncate(c.Name)).WithNext("stead services")
	}
	t.recordService("services free "+c.Name, strings.Join(t.state.removedServices[i].Routes, ", "))
	t.state.removedServices = slices.Delete(slices.Clone(t.state.removedServices), i, i+1)
	return nil
}

// SetRoutes replaces the routes of a service.
type SetRoutes struct {
	Routes []string `json:"routes,omitempty"` // from routetable.ParseAll
}

func (c SetRoutes) apply(t *txn) *api.Problem {
	if slices.Equal(c.Routes, t.state.Routes) {
		t.changes.Note = "nothing to change"
		return nil
	}
	if problem := cmp.Or(t.checkServicesLevel(), t.cluster.checkRoutes(t.before, c.Routes)); problem != nil {
		return problem
	}
	if len(t.state.Routes) == 0 && !t.state.Settings.Added {
		t.changes.Note = "requests that match no route now get 404"
	}
	shown := func(routes []string) string { return cmp.Or(strings.Join(routes, ","), "none") }
	t.changes.Add(api.ChangeKindRoutes, "", api.ChangeDone).Detail = shown(t.state.Routes) + " -> " + shown(c.Routes)
	t.state.Routes = c.Routes
	return nil
}

// UnknownService is the problem of a request for a service that the cluster does not have.
func UnknownService(name string) *api.Problem {
	return api.NewProblem(api.CodeServiceUnknown, "the cluster has no service %s", api.Truncate(name)).WithNext("stead services")
}

func (t *txn) checkServicesLevel() *api.Problem {
	if t.state.Level >= api.ServicesLevel {
		return nil
	}
	return api.NewProblem(api.CodeUnsupported, "services and routes need level %d, and the cluster is at level %d", api.ServicesLevel, t.state.Level).
		WithNext("once all members, proxies and nodes run this version: stead cluster set level=%d", api.ServicesLevel)
}

func (t *txn) recordService(words, detail string) {
	change := t.changes.Add(api.ChangeKindService, "", api.ChangeDone)
	change.Words, change.Detail = words, detail
}

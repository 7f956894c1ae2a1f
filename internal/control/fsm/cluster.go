package fsm

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
)

// Cluster has the states of all services, at one log index. Like a State, it never changes.
//
// A State knows nothing of the other services. Only the commands in services.go and the checks in claims.go look at them. The state of the
// first service also has what exists once: the members, the removed services, the hosts of routes, and the index of the log's last entry.
type Cluster struct {
	services []*State // the first, and then the others by name
	digest   string   // see api.ServiceList
}

// NewCluster returns the cluster with these states. The others must be ordered by name.
func NewCluster(first *State, others ...*State) *Cluster {
	c := &Cluster{services: append([]*State{first}, others...)}
	c.digest = c.sumUp()
	return c
}

// First returns the state of the first service.
func (c *Cluster) First() *State { return c.services[0] }

// Added returns the states of the other services, by name. The caller must not change the list.
func (c *Cluster) Added() []*State { return c.services[1:] }

// All returns the first state and the others. The caller must not change the list.
func (c *Cluster) All() []*State { return c.services }

// Find returns the state of the service with a name, or nil.
func (c *Cluster) Find(name string) *State {
	if i := slices.IndexFunc(c.services, func(s *State) bool { return s.Settings.Service == name }); i >= 0 {
		return c.services[i]
	}
	return nil
}

// Digest identifies what proxies must know of the services.
func (c *Cluster) Digest() string { return c.digest }

// Label returns how events, metrics and responses name a service: not at all, if it is the only one.
func (c *Cluster) Label(service *State) string {
	if len(c.services) == 1 && !service.Settings.Added {
		return ""
	}
	return service.Settings.Service
}

// List describes the services.
func (c *Cluster) List() api.ServiceList {
	list := api.ServiceList{Removed: c.First().removedServices, Digest: c.digest}
	for _, service := range c.services {
		list.Services = append(list.Services, service.Describe())
	}
	return list
}

// Describe returns the service's entry in a list.
func (s *State) Describe() api.Service {
	isStateless := s.Settings.IsStateless()
	return api.Service{
		Name: s.Settings.Service, Cluster: s.Cluster, Routes: s.Routes, State: s.Settings.State, Cache: s.Settings.Cache && !isStateless,
		Stateless: isStateless, Sessions: s.Settings.Sessions, Nodes: s.Nodes.CountByStatus(),
	}
}

func (c *Cluster) sumUp() string {
	first := c.First()
	if len(c.services) == 1 && len(first.Routes) == 0 && len(first.removedServices) == 0 {
		return ""
	}
	sum := sha256.New()
	for _, service := range c.services {
		_, _ = fmt.Fprintln(sum, service.Settings.Service, service.Cluster, service.Routes) // a hash never fails
	}
	_, _ = fmt.Fprintln(sum, first.removedServices)
	return hex.EncodeToString(sum.Sum(nil)[:8])
}

// forService begins the log entry of an added service. State.Founded follows as a uvarint, and then the entry as the first service has it.
// No command has this number.
const forService = 255

// For returns a log entry as it must be stored for a service.
func For(service *State, entry []byte) []byte {
	if service.Founded == 0 {
		return entry
	}
	return append(binary.AppendUvarint([]byte{forService}, service.Founded), entry...)
}

// cutService undoes For.
func cutService(stored []byte) (founded uint64, entry []byte, err error) {
	if len(stored) == 0 || stored[0] != forService {
		return 0, stored, nil
	}
	founded, size := binary.Uvarint(stored[1:])
	if size <= 0 {
		return 0, nil, errors.New("cannot decode a log entry: it names no service")
	}
	return founded, stored[1+size:], nil
}

// Apply returns the cluster after a log entry. Its errors are those of the function Apply.
func (c *Cluster) Apply(index uint64, stored []byte) (*Cluster, Result, error) {
	founded, entry, err := cutService(stored)
	if err != nil {
		return nil, Result{}, err
	}
	header, command, err := decodeSupported(entry)
	if err != nil {
		return nil, Result{}, err
	}
	next := &Cluster{services: slices.Clone(c.services), digest: c.digest}
	if founded != 0 {
		next.services[0] = new(*c.First())
		next.services[0].Index = index
	}
	i := slices.IndexFunc(c.services, func(s *State) bool { return s.Founded == founded })
	if i < 0 {
		return next, Result{Problem: api.NewProblem(api.CodeServiceUnknown, "the service has been removed"), Index: index}, nil
	}
	var result Result
	next.services[i], result = c.applyTo(c.services[i], index, header, command)
	if result.Problem == nil && !result.Replayed {
		next.follow(c.services[i], next.services[i], Header{Time: header.Time, Origin: By(header.Actor)}, command)
	}
	return next, result, nil
}

// follow does what a command that has changed one service means for the others. The cluster is still under construction.
func (c *Cluster) follow(before, after *State, header Header, command Command) {
	switch command := command.(type) {
	case AddService:
		c.services = append(c.services, command.found(after, header))
		slices.SortFunc(c.Added(), byName)
	case RemoveService:
		c.services = slices.DeleteFunc(c.services, func(s *State) bool { return s.Settings.Service == command.Name })
	case Level:
		for i, service := range c.Added() {
			c.Added()[i], _ = c.applyTo(service, after.Index, header, command)
		}
	case SetRoutes, FreeRoutes, Restore, Rebuild:
	default:
		if after.tenants.Domains.Revision != before.tenants.Domains.Revision && c.digest != "" {
			c.listRouteHosts(header)
		}
		return
	}
	c.releaseClaimedRoutes()
	c.listRouteHosts(header)
	c.digest = c.sumUp()
}

// WithNewGeneration returns the cluster in which each service continues its own state in a new generation.
func (c *Cluster) WithNewGeneration(start GenerationStart) *Cluster {
	next := &Cluster{digest: c.digest}
	for _, service := range c.services {
		next.services = append(next.services, service.WithNewGeneration(service, start))
	}
	return next
}

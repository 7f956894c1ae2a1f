package dataplane

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/ring"
)

// Services lists one service.
func (c *fakeControl) Services(context.Context) (api.ServiceList, error) {
	view, _ := c.current()
	if view == nil {
		return api.ServiceList{}, errNoMember
	}
	return api.ServiceList{Services: []api.Service{{Name: view.Settings.Service, Cluster: view.Table.Cluster}}}, nil
}

func (*fakeControl) ForAdded(api.Service, *slog.Logger) (control, error) {
	return newFakeControl(nil), nil
}

func (*fakeControl) ExpectRing(api.Version) {}

var errNoMember = errors.New("no member responds")

// fakeCluster is a control plane in memory with several services. Itself, it is the first service.
type fakeCluster struct {
	*fakeService

	listMu  sync.Mutex
	list    api.ServiceList
	added   map[api.ClusterID]*fakeService
	changes int
	hasList bool // Services succeeds
}

// fakeService is the API of one service.
type fakeService struct {
	*fakeControl
	name     string
	id       api.ClusterID
	hosts    atomic.Pointer[api.DomainUpdate] // nil: they cannot be read
	isClosed atomic.Bool
}

func newFakeService(name string, number int) *fakeService {
	s := &fakeService{fakeControl: newFakeControl(nil), name: name, id: api.ClusterID(fmt.Sprintf("%032x", number))}
	s.hosts.Store(&api.DomainUpdate{Cluster: s.id})
	return s
}

// newFakeCluster returns a cluster whose first service is called main, and has no ring yet.
func newFakeCluster(number int) *fakeCluster {
	c := &fakeCluster{fakeService: newFakeService("main", number), added: map[api.ClusterID]*fakeService{}, changes: number, hasList: true}
	c.list.Services = []api.Service{{Name: c.name, Cluster: c.id}}
	return c
}

// edit changes the list.
func (c *fakeCluster) edit(change func(*api.ServiceList)) {
	c.listMu.Lock()
	defer c.listMu.Unlock()
	c.list.Services = slices.Clone(c.list.Services)
	change(&c.list)
	c.changes++
	c.list.Digest = fmt.Sprint("digest", c.changes)
}

// add adds a service, or replaces the one with that name. prepare gives it its ring before the proxy can know of it.
func (c *fakeCluster) add(name string, prepare func(*fakeService), routes ...string) (added *fakeService) {
	c.edit(func(list *api.ServiceList) {
		added = newFakeService(name, c.changes+1)
		prepare(added)
		c.added[added.id] = added
		list.Services = slices.DeleteFunc(list.Services, func(s api.Service) bool { return s.Name == name })
		list.Services = append(list.Services, api.Service{Name: name, Cluster: added.id, Routes: routes})
	})
	return added
}

// remove removes a service, and keeps its routes.
func (c *fakeCluster) remove(name string) {
	c.edit(func(list *api.ServiceList) {
		list.Removed = append(list.Removed, api.RemovedService{Name: name, Routes: list.Find(name).Routes})
		list.Services = slices.DeleteFunc(list.Services, func(s api.Service) bool { return s.Name == name })
	})
}

func (c *fakeCluster) setHasList(hasList bool) {
	c.listMu.Lock()
	defer c.listMu.Unlock()
	c.hasList = hasList
}

func (c *fakeCluster) Services(context.Context) (api.ServiceList, error) {
	c.listMu.Lock()
	defer c.listMu.Unlock()
	if !c.hasList {
		return api.ServiceList{}, errNoMember
	}
	return c.list, nil
}

func (c *fakeCluster) ForAdded(added api.Service, _ *slog.Logger) (control, error) {
	c.listMu.Lock()
	defer c.listMu.Unlock()
	if service := c.added[added.Cluster]; service != nil {
		return service, nil
	}
	return newFakeControl(nil), nil
}

func (c *fakeCluster) ProxyBeat(ctx context.Context, id api.ProxyID, beat api.ProxyBeat) (api.ProxyBeatResponse, error) {
	response, err := c.fakeControl.ProxyBeat(ctx, id, beat)
	c.listMu.Lock()
	defer c.listMu.Unlock()
	response.Routes, response.Domains, response.Services = c.list.Digest, c.revision(), map[string]api.ServiceOrders{}
	for name, report := range beat.Services {
		if service := c.added[report.Cluster]; service != nil {
			response.Services[name] = api.ServiceOrders{Version: report.Version, Domains: service.revision()}
		}
	}
	return response, err
}

// awaitProxy waits as the leader does after a change of the list.
func (c *fakeCluster) awaitProxy(t *testing.T) {
	t.Helper()
	c.listMu.Lock()
	digest := c.list.Digest
	c.listMu.Unlock()
	c.awaitBeat(t, func(beat api.ProxyBeat) bool { return beat.Routes == digest })
}

func (s *fakeService) revision() api.Version {
	return cmp.Or(s.hosts.Load(), new(api.DomainUpdate)).Revision
}

func (s *fakeService) DomainUpdate(context.Context, api.ProxyID, api.Version) (api.DomainUpdate, error) {
	if hosts := s.hosts.Load(); hosts != nil {
		return *hosts, nil
	}
	return api.DomainUpdate{}, errNoMember
}

// Relay responds with the service's name and the path.
func (s *fakeService) Relay(_ context.Context, request client.RelayedRequest) (client.RelayedResponse, error) {
	return client.RelayedResponse{Status: 200, Body: []byte(s.name + " " + request.Path)}, nil
}

func (s *fakeService) Close() { s.isClosed.Store(true) }

// listHosts replaces the table of hosts.
func (s *fakeService) listHosts(records ...*api.DomainRecord) {
	s.hosts.Store(&api.DomainUpdate{Cluster: s.id, Revision: api.Version{Generation: 1, Number: s.revision().Number + 1}, IsWhole: true, Changed: records})
}

// setRing publishes the next ring, in which one node, or none, has all slots. By default the service takes requests without a key.
func (s *fakeService) setRing(t testing.TB, set func(*api.Settings), nodes ...ring.Node) {
	t.Helper()
	number := uint64(1)
	if view, _ := s.current(); view != nil {
		number = view.Table.Version.Number + 1
	}
	s.publish(viewOf(t, number, func(table *ring.Table) {
		table.Cluster, table.Nodes = s.id, nodes
		for slot := range table.Epochs {
			if len(nodes) > 0 {
				table.Epochs[slot], table.Owners[slot] = api.Epoch(number), 0
			}
		}
	}, func(settings *api.Settings) {
		settings.Service, settings.Added, settings.NoKey, settings.HashKey = s.name, s.name != "main", api.NoKeyAny, string(s.id)
		if set != nil {
			set(settings)
		}
	}))
}

// naming returns a function that gives a service the node n1, which responds with some text and the request's key.
func naming(t testing.TB, text string, set func(*api.Settings)) func(*fakeService) {
	return serving(t, set, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, text+r.Header.Get(api.HeaderKey))
	})
}

// serving returns a function that gives a service the node n1 with a handler.
func serving(t testing.TB, set func(*api.Settings), handle http.HandlerFunc) func(*fakeService) {
	node := httptest.NewServer(handle)
	t.Cleanup(node.Close)
	return func(s *fakeService) { s.setRing(t, set, up("n1", node.Listener.Addr().String())) }
}

// twoServices returns a cluster with the services main and shop, which has the route shop.test. Their nodes respond with these names.
func twoServices(t testing.TB) (cluster *fakeCluster, shop *fakeService) {
	cluster = newFakeCluster(1000)
	naming(t, "main", nil)(cluster.fakeService)
	return cluster, cluster.add("shop", naming(t, "shop", nil), "shop.test")
}

// visit sends a GET for HOST/PATH, and returns the body of a 200, or else the code of the problem.
func visit(t *testing.T, proxy *Proxy, url string, headers ...string) string {
	t.Helper()
	host, path, _ := strings.Cut(url, "/")
	response, body := ask(t, proxy, "GET /"+path+" HTTP/1.1\r\nHost: "+host+"\r\nConnection: close\r\n"+strings.Join(append(headers, ""), "\r\n")+"\r\n")
	var problem api.Problem
	if response.StatusCode == http.StatusOK || json.Unmarshal([]byte(body), &problem) != nil {
		return body
	}
	return string(problem.Code)
}

// expectVisits checks pairs of HOST/PATH and what visit returns.
func expectVisits(t *testing.T, proxy *Proxy, pairs ...string) {
	t.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		if got := visit(t, proxy, pair[0]); got != pair[1] {
			t.Errorf("%s: got %q, want %q", pair[0], got, pair[1])
		}
	}
}

// manyServices returns a cluster whose added services have the routes example.com/NAME and NAME.test, and list the host www.NAME.test.
// The last one is called "some".
func manyServices(t testing.TB, added int, nodes ...ring.Node) *fakeCluster {
	cluster := newFakeCluster(1000)
	cluster.setRing(t, nil, nodes...)
	for i := range added {
		name := fmt.Sprint("s", i)
		if i == added-1 {
			name = "some"
		}
		cluster.add(name, func(s *fakeService) {
			s.setRing(t, nil, nodes...)
			s.listHosts(&api.DomainRecord{Host: "www." + name + ".test", Key: "www"})
		}, "example.com/"+name, name+".test")
	}
	return cluster
}

package dataplane

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/tests/wait"
)

func inDirectory(dir string) func(*Config) { return func(c *Config) { c.DataDir = dir } }

// withoutMembers returns a control plane that does not respond.
func withoutMembers() control { return &unreachableControl{newFakeControl(nil)} }

type unreachableControl struct{ *fakeControl }

func (*unreachableControl) DomainUpdate(context.Context, api.ProxyID, api.Version) (api.DomainUpdate, error) {
	return api.DomainUpdate{}, errNoMember
}

func (*unreachableControl) ForAdded(api.Service, *slog.Logger) (control, error) {
	return withoutMembers(), nil
}

func closeProxy(t *testing.T, proxy *Proxy) {
	t.Helper()
	if err := proxy.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// TestServicesComeAndGo: a beat names a list only when requests follow it.
func TestServicesComeAndGo(t *testing.T) {
	t.Parallel()
	dir, cluster, log := t.TempDir(), newFakeCluster(1000), &recordedLog{level: slog.LevelWarn}
	naming(t, "main", nil)(cluster.fakeService)
	proxy := startWith(t, cluster, inDirectory(dir), log.set)
	log.take() // the limit on open files
	expectVisits(t, proxy, "shop.test/", "main")

	shop := cluster.add("shop", naming(t, "shop", nil), "shop.test")
	cluster.awaitProxy(t)
	expectVisits(t, proxy, "shop.test/", "shop")
	cluster.awaitBeat(t, func(beat api.ProxyBeat) bool {
		report := beat.Services["shop"]
		return report.Cluster == shop.id && report.Version.Number == 1 && report.Traffic != nil && len(report.Traffic.Nodes) == 1
	})

	cluster.add("shop", naming(t, "second shop", nil), "shop.test")
	cluster.awaitProxy(t)
	expectVisits(t, proxy, "shop.test/", "second shop")
	wait.For(t, "the end of the first shop", shop.isClosed.Load)

	cluster.remove("shop")
	cluster.awaitProxy(t)
	expectVisits(t, proxy, "shop.test/", "no_route", "a.test/", "main")
	closeProxy(t, proxy)
	if left, _ := os.ReadDir(filepath.Join(dir, "services")); len(left) > 0 {
		t.Errorf("the data directory still has %v", left)
	}
	if warnings := log.take(); len(warnings) > 0 {
		t.Errorf("the proxy warns: %q", warnings)
	}
}

func TestServicesFromDisk(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cluster, shop := twoServices(t)
	shop.listHosts(&api.DomainRecord{Host: "customer.test", Key: "-acme"})
	cluster.add("ringless", func(*fakeService) {}, "ringless.test")
	closeProxy(t, startWith(t, cluster, inDirectory(dir)))

	again := startWith(t, withoutMembers(), inDirectory(dir))
	expectVisits(t, again, "a.test/", "main", "shop.test/", "shop", "customer.test/", "shop-acme", "ringless.test/", "no_ring")
	closeProxy(t, again)

	if err := os.WriteFile(filepath.Join(dir, listFileName), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	expectVisits(t, startWith(t, withoutMembers(), inDirectory(dir)), "a.test/", "no_ring", "shop.test/", "no_ring")
}

// TestWithoutList: a ring alone does not say which requests are for its service, neither now nor after a restart.
func TestWithoutList(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cluster, _ := twoServices(t)
	cluster.setHasList(false)
	closeProxy(t, startWith(t, cluster, inDirectory(dir)))
	proxy := startWith(t, cluster, inDirectory(dir))
	expectVisits(t, proxy, "shop.test/", "no_ring", "a.test/", "no_ring")
	if proxy.Ready() == nil {
		t.Error("the proxy is ready")
	}
	cluster.setHasList(true)
	cluster.awaitProxy(t)
	expectVisits(t, proxy, "shop.test/", "shop", "a.test/", "main")
}

// TestWithoutHostsOfAService: an unknown host may be a customer's, unless the service is newer than the proxy's first list.
func TestWithoutHostsOfAService(t *testing.T) {
	t.Parallel()
	cluster, shop := twoServices(t)
	cluster.add("assets", naming(t, "assets", nil), "assets.test")
	shop.hosts.Store(nil)
	proxy := startWith(t, cluster)
	expectVisits(t, proxy, "shop.test/", "no_ring", "customer.test/", "no_ring", "assets.test/", "assets")

	shop.listHosts(&api.DomainRecord{Host: "customer.test", Key: "-acme"})
	cluster.awaitBeat(t, func(beat api.ProxyBeat) bool { return beat.Services["shop"].Domains.Revision == shop.revision() })
	cluster.add("new", func(s *fakeService) { s.hosts.Store(nil) }, "new.test")
	cluster.awaitProxy(t)
	expectVisits(t, proxy, "customer.test/", "shop-acme", "a.test/", "main", "new.test/", "no_ring")
}

// TestEmptyControlPlaneKeepsServices: the first service has no nodes, so its ring gives way to that of any cluster.
func TestEmptyControlPlaneKeepsServices(t *testing.T) {
	t.Parallel()
	dir, cluster, empty := t.TempDir(), newFakeCluster(1000), newFakeCluster(2000)
	cluster.setRing(t, nil)
	empty.setRing(t, nil)
	cluster.add("shop", naming(t, "shop", nil), "shop.test")
	closeProxy(t, startWith(t, cluster, inDirectory(dir)))
	for range 2 {
		proxy := startWith(t, empty, inDirectory(dir))
		expectVisits(t, proxy, "shop.test/", "shop")
		closeProxy(t, proxy)
	}
}

// TestListWaitsDuringRestart: the successor owns the data directory.
func TestListWaitsDuringRestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cluster, _ := twoServices(t)
	proxy := startWith(t, cluster, inDirectory(dir))
	proxy.services.releaseDisk()
	cluster.add("new", naming(t, "new", nil), "new.test")
	list, err := cluster.Services(t.Context())
	if err = proxy.services.take(t.Context(), list, err); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(dir, "services", "new")); !errors.Is(err, fs.ErrNotExist) || proxy.services.disk.has(list) {
		t.Errorf("the proxy has written to the directory: %v", err)
	}
	proxy.AbortRestart()
	cluster.awaitProxy(t)
	expectVisits(t, proxy, "new.test/", "new")
}

// gatheringCluster has services whose rings arrive only when all of them are being fetched.
type gatheringCluster struct {
	*fakeCluster
	asking *sync.WaitGroup
}

type gatheringService struct {
	control
	asking *sync.WaitGroup
}

func (c gatheringCluster) ForAdded(added api.Service, logger *slog.Logger) (control, error) {
	service, err := c.fakeCluster.ForAdded(added, logger)
	return gatheringService{service, c.asking}, err
}

func (s gatheringService) Ring(ctx context.Context) (*ring.View, error) {
	s.asking.Done()
	s.asking.Wait()
	return s.control.Ring(ctx)
}

func TestServicesOpenTogether(t *testing.T) {
	t.Parallel()
	cluster := gatheringCluster{manyServices(t, 49, up("n1", startNode(t, resp(okResponse)).address())), new(sync.WaitGroup)}
	cluster.asking.Add(49)
	expectVisits(t, startWith(t, cluster), "s7.test/", "ok")
}

func TestInvalidLists(t *testing.T) {
	t.Parallel()
	first := api.Service{Name: "main", Cluster: "c1"}
	for _, services := range [][]api.Service{nil, {first, {Name: "../ring", Cluster: "c2"}}, {first, {Name: "a"}}, {first, first}} {
		if checkList(api.ServiceList{Services: services}) == nil {
			t.Errorf("%v is accepted", services)
		}
	}
}

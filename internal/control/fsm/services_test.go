package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/archives"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

// team is a cluster whose first service is kv.
type team struct {
	t *testing.T
	*Cluster
	seed int // of ids
}

func newTeam(t *testing.T, seed int) *team {
	c := &team{t: t, Cluster: NewCluster(New()), seed: seed}
	c.must("", NewBootstrap(testSettings(), api.ServicesLevel, c.hex))
	return c
}

func (c *team) hex(bytes int) string {
	c.seed++
	return fmt.Sprintf("%0*x", 2*bytes, c.seed)
}

// try applies a command to a service, or to the first one. The cluster must survive a snapshot afterwards.
func (c *team) try(service string, command Command) api.Code {
	c.t.Helper()
	entry, err := Encode(Header{Time: 1_700_000_000_000 + int64(c.First().Index), Origin: By("ann")}, command)
	if err != nil {
		c.t.Fatal(err)
	}
	if service != "" {
		entry = For(c.Find(service), entry)
	}
	next, result, err := c.Apply(c.First().Index+1, entry)
	if err != nil {
		c.t.Fatal(err)
	}
	c.Cluster = next
	if again, err := DecodeCluster(bytes.NewReader(c.encoded())); err != nil || again.Digest() != c.Digest() {
		c.t.Fatalf("after %T, the snapshot gives %v", command, err)
	}
	if result.Problem != nil {
		return result.Problem.Code
	}
	return ""
}

func (c *team) must(service string, command Command) {
	c.t.Helper()
	c.expect("", service, command)
}

func (c *team) expect(want api.Code, service string, command Command) {
	c.t.Helper()
	if got := c.try(service, command); got != want {
		c.t.Fatalf("%T for %q ends with %q, not %q", command, service, got, want)
	}
}

func (c *team) encoded() []byte {
	var encoded bytes.Buffer
	if err := c.Encode(&encoded); err != nil {
		c.t.Fatal(err)
	}
	return encoded.Bytes()
}

func (c *team) adding(name string, routes ...string) AddService {
	settings := testSettings()
	settings.Service = name
	founding := NewBootstrap(settings, api.ServicesLevel, c.hex)
	return AddService{Cluster: founding.Cluster, Settings: founding.Settings, Routes: routes}
}

func (c *team) expectChoice(host, path, want string) {
	c.t.Helper()
	service, _, problem := c.Choose([]byte(host), []byte(path))
	got := service.Settings.Service
	if problem != nil {
		got = string(problem.Code)
	}
	if got != want {
		c.t.Errorf("%s%s goes to %s, not to %s", host, path, got, want)
	}
}

func staticNode(id api.NodeID) ringstate.Register {
	return ringstate.Register{Registration: api.Registration{ID: id, Address: "127.0.0.1:9000", Weight: 1, Lease: api.LeaseNone, OnDown: api.OnDownWait}}
}

func TestOneServiceKeepsItsBytes(t *testing.T) {
	c := newTeam(t, 0)
	var alone bytes.Buffer
	if err := c.First().Encode(&alone); err != nil || !bytes.Equal(alone.Bytes(), c.encoded()) || c.Digest() != "" {
		t.Errorf("the snapshot of one service is not that of its state, or it has the digest %q: %v", c.Digest(), err)
	}
	if entry := []byte{1, '{'}; !bytes.Equal(For(c.First(), entry), entry) {
		t.Error("an entry of the first service has changed")
	}
}

func TestServicesAreApart(t *testing.T) {
	c := newTeam(t, 0)
	c.must("", c.adding("shop", "shop.example.com"))
	c.must("", c.adding("assets", "/assets"))
	first := c.First()
	c.must("shop", staticNode("n1"))
	if c.First().Nodes.Count() != 0 || c.Find("assets").Nodes.Count() != 0 || c.Find("shop").Nodes.Count() != 1 {
		t.Error("a node has reached another service")
	}
	if c.First().Index != first.Index+1 || c.First().Version() != first.Version() {
		t.Errorf("the first service is at index %d and ring %s", c.First().Index, c.First().Version())
	}
	c.expect(api.CodeConflict, "", c.adding("shop"))
	c.expect(api.CodeConflict, "", c.adding("kv"))
	c.expect(api.CodeInvalid, "", c.adding("Shop"))
	c.expect(api.CodeConflict, "", c.adding("other", "/assets"))
	c.expect(api.CodeConflict, "shop", SetRoutes{Routes: []string{"/assets"}})
}

func TestServiceLimit(t *testing.T) {
	c := newTeam(t, 0)
	for i := 1; i < api.ServicesMax; i++ {
		entry, _ := Encode(Header{}, c.adding(fmt.Sprint("s", i)))
		c.Cluster, _, _ = c.Apply(c.First().Index+1, entry)
	}
	c.expect(api.CodeConflict, "", c.adding("more"))
	if len(c.All()) != api.ServicesMax {
		t.Errorf("%d services", len(c.All()))
	}
}

func TestServicesNeedTheirLevel(t *testing.T) {
	c := &team{t: t, Cluster: NewCluster(New())}
	c.must("", NewBootstrap(testSettings(), api.ServicesLevel-1, c.hex))
	c.expect(api.CodeUnsupported, "", c.adding("shop"))
	c.expect(api.CodeUnsupported, "", SetRoutes{Routes: []string{"/a"}})
	if api.LevelSupported != api.ServicesLevel {
		t.Error("before a cluster with several services can rise, its leader must wait for the nodes of all of them; see leader.isLevelDue")
	}
}

func TestRemovedService(t *testing.T) {
	c := newTeam(t, 0)
	c.must("", c.adding("shop", "/cart", "shop.example.com"))
	c.must("shop", staticNode("n1"))
	c.expect(api.CodeConflict, "", RemoveService{Name: "shop"})
	c.expect(api.CodeConflict, "", RemoveService{Name: "kv"})
	c.expect(api.CodeServiceUnknown, "", RemoveService{Name: "none"})
	c.must("shop", ringstate.Remove{Node: "n1", Force: true})
	c.must("shop", tenants.AddDomain{Host: "customer.org", Key: "k"})
	c.expect(api.CodeConflict, "", RemoveService{Name: "shop"})
	c.must("shop", tenants.RemoveDomains{Host: "customer.org"})
	late, _ := Encode(Header{}, staticNode("n2"))
	late = For(c.Find("shop"), late)
	c.must("", RemoveService{Name: "shop"})
	c.expectChoice("shop.example.com", "/", "no_route")

	c.must("", c.adding("shop", "/cart"))
	if next, result, err := c.Apply(c.First().Index+1, late); err != nil || result.Problem == nil || next.Find("shop").Nodes.Count() != 0 {
		t.Errorf("a command for the removed service has reached the new one: %v", err)
	}
	c.expectChoice("example.com", "/cart/1", "shop")
	c.expectChoice("shop.example.com", "/", "no_route")
	c.must("", FreeRoutes{Name: "shop"})
	c.expectChoice("shop.example.com", "/", "kv")
	c.expect(api.CodeNotFound, "", FreeRoutes{Name: "shop"})
	if hosts := c.First().Tenants().Domains().Hosts; len(hosts) != 0 {
		t.Errorf("%s is still listed", hosts[0].Host)
	}
}

func TestHostsOfServices(t *testing.T) {
	c := newTeam(t, 0)
	c.must("", c.adding("shop", "*.shops.example.com", "example.com/shop"))
	c.must("", c.adding("assets", "/assets", "example.com/assets"))
	if got := c.First().Tenants().Domains().RouteHosts(); !slices.Equal(got, []string{"*.shops.example.com", "example.com"}) {
		t.Errorf("the hosts of routes are %v", got)
	}
	c.expect(api.CodeConflict, "", tenants.RemoveDomains{Host: "example.com"})
	if hosts := c.First().ForArchive().Tenants().Domains().Hosts; len(hosts) > 0 {
		t.Errorf("the first service's archive has %s", hosts[0].Host)
	}

	c.must("shop", tenants.AddDomain{Host: "customer.org", Key: "k"})
	c.must("shop", tenants.AddDomain{Host: "*.agency.org", Key: "k"})
	c.must("", tenants.AddDomain{Host: "api.example.com", API: true})
	c.expectChoice("Customer.org:443", "/assets/a.css", "shop")
	c.expectChoice("a.agency.org", "/assets/a.css", "shop")
	c.expectChoice("api.example.com", "/assets/a.css", "kv")
	c.expectChoice("example.com", "/other", "kv")
	for _, host := range []string{"customer.org", "a.agency.org", "example.com", "*.example.com"} {
		c.expect(api.CodeHostTaken, "assets", tenants.AddDomain{Host: host, Key: "x"})
	}
	for _, route := range []string{"customer.org/assets", "a.agency.org", "api.example.com"} {
		c.expect(api.CodeHostTaken, "assets", SetRoutes{Routes: []string{route}})
	}
	c.expect(api.CodeHostTaken, "", tenants.AddDomain{Host: "example.com", Key: "x"})
	c.expect(api.CodeHostTaken, "assets", tenants.AddDomain{Host: "a.shops.example.com", Key: "x", ByToken: true})
	c.expect(api.CodeHostTaken, "shop", tenants.AddDomain{Host: "example.com", Key: "x", ByToken: true})
	c.must("shop", tenants.AddDomain{Host: "a.shops.example.com", Key: "x", ByToken: true})

	c.must("assets", tenants.AddDomain{Host: "example.com"}) // as for a certificate of one's own
	c.expectChoice("example.com", "/shop", "shop")
	c.expectChoice("example.com", "/other", "kv")
	if c.First().Tenants().Domains().Find("example.com") != nil {
		t.Error("two services list one host")
	}
	c.must("assets", tenants.RemoveDomains{Host: "example.com"})
	if c.First().Tenants().Domains().Find("example.com") == nil {
		t.Error("the host of a route gets no certificate")
	}
}

func TestRouteHostGetsKey(t *testing.T) {
	c := newTeam(t, 0)
	c.must("", SetRoutes{Routes: []string{"example.com"}})
	before := c.First().Tenants().Domains().Revision
	c.must("", tenants.AddDomain{Host: "example.com", Key: "k"})
	if changed := c.First().Tenants().Domains().After(before).Changed; len(changed) != 1 || changed[0].Key != "k" {
		t.Errorf("proxies learn %v", changed)
	}
	c.must("", SetRoutes{})
	if c.First().Tenants().Domains().KeyOf("example.com") != "k" {
		t.Error("the host has gone with its route")
	}
}

func TestRestoreOfOneService(t *testing.T) {
	c := newTeam(t, 0)
	c.must("", c.adding("shop", "/old"))
	c.must("", c.adding("chat", "/chat"))
	c.must("shop", staticNode("n1"))
	restore, err := NewRestore(c.Find("shop"), true)
	if err != nil {
		t.Fatal(err)
	}
	c.must("shop", SetRoutes{Routes: []string{"/new"}})
	c.expect(api.CodeWrongCluster, "chat", restore)
	c.expect(api.CodeWrongCluster, "", restore)
	chat, first := c.Find("chat"), c.First()
	c.must("shop", restore)
	if shop := c.Find("shop"); shop.Generation != 2 || !slices.Equal(shop.Routes, []string{"/new"}) || c.Find("chat") != chat || c.First().Version() != first.Version() {
		t.Errorf("shop is in generation %d with the routes %v, or another service has changed", shop.Generation, shop.Routes)
	}

	other := newTeam(t, 100)
	other.must("", other.adding("store"))
	other.must("store", restore)
	if store := other.Find("store"); store == nil || !store.Settings.Added || store.Cluster != c.Find("shop").Cluster || !slices.Equal(store.Routes, []string{"/old"}) {
		t.Errorf("another cluster has %+v", other.List())
	}
	alone := newTeam(t, 200)
	alone.must("", restore)
	if settings := alone.First().Settings; settings.Added || settings.Service != "shop" || len(alone.First().Routes) > 0 {
		t.Errorf("as a first service, it has %+v and the routes %v", settings, alone.First().Routes)
	}
	rebuilt := newTeam(t, 300)
	rebuilt.must("", rebuilt.adding("shop"))
	rebuilt.must("shop", Rebuild{Snapshot: restore.Snapshot})
	if routes := rebuilt.Find("shop").Routes; !slices.Equal(routes, []string{"/old"}) {
		t.Errorf("a rebuilt service has the routes %v", routes)
	}
}

func TestArchiveOfTwoServices(t *testing.T) {
	c := newTeam(t, 0)
	c.must("", c.adding("shop"))
	c.must("", c.adding("copy"))
	shop, copied := c.Find("shop"), c.Find("copy")
	shop.Archives.Current = &archives.Archive{ID: "current"}
	shop.Archives.Former = []api.FormerArchive{{ID: "former"}}
	copied.Archives.Former = []api.FormerArchive{{ID: "current"}, {ID: "former"}, {ID: "own"}}
	for id, isOwn := range map[string]bool{"current": false, "former": false, "own": true} {
		if problem := c.CheckArchiveIsOwn(copied, id); (problem == nil) != isOwn {
			t.Errorf("archive %s: %v", id, problem)
		}
	}
}

func TestDamagedSnapshotOfServices(t *testing.T) {
	c := newTeam(t, 0)
	c.must("", c.adding("shop"))
	whole := string(c.encoded())
	second := strings.LastIndex(whole, "}"+fmt.Sprint(len(whole)-strings.LastIndex(whole, snapshotMagic))) + 1
	for name, damaged := range map[string]string{
		"without its last service": whole[:second], "cut short": whole[:len(whole)-1], "with more": whole + "x",
		"with a lower number":  strings.Replace(whole, servicesMagic+"2", servicesMagic+"1", 1),
		"with a service twice": strings.Replace(whole, servicesMagic+"2", servicesMagic+"3", 1) + whole[second:],
		"altered":              strings.Replace(whole, `"shop"`, `"shoq"`, 1),
	} {
		if _, err := DecodeCluster(strings.NewReader(damaged)); !errors.Is(err, ErrSnapshot) {
			t.Errorf("a snapshot %s gives %v", name, err)
		}
	}
}

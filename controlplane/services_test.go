package controlplane

import (
	"bytes"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// addService adds a service of mode none with a node n1, and returns it when the node has its slots.
func (c *cluster) addService(name string, port int, routes ...string) api.Service {
	c.t.Helper()
	var added api.ServiceChanged
	asked := api.ServiceAdd{Name: name, Routes: routes, State: api.StateNone, SlotBits: api.SlotBitsMin}
	if status := c.send("POST", "/v1/services", asked, &added); status != http.StatusOK {
		c.t.Fatalf("adding %s: %d", name, status)
	}
	node := api.Registration{ID: "n1", Address: "127.0.0.1:" + strconv.Itoa(port), Lease: api.LeaseNone}
	if status := c.sendTo(c.anyFollower, "POST", "/services/"+name+"/v1/nodes", node, nil); status != http.StatusCreated {
		c.t.Fatalf("registering in %s: %d", name, status)
	}
	wait.For(c.t, "the node to get its slots", func() bool { return c.showService(name).Unassigned == 0 })
	return added.Service
}

func (c *cluster) anyFollower() *Member {
	for _, member := range c.members {
		if member != nil && !member.IsLeader() {
			return member
		}
	}
	return nil
}

func (c *cluster) showService(name string) (shown api.Cluster) {
	c.t.Helper()
	if status := c.sendTo(c.anyFollower, "GET", "/services/"+name+"/v1/cluster", nil, &shown); status != http.StatusOK {
		c.t.Fatalf("showing %s: %d", name, status)
	}
	return shown
}

func TestServicesOutliveTheirLeader(t *testing.T) {
	t.Parallel()
	c := &cluster{t: t, dir: t.TempDir(), edit: func(config *Config) {
		config.SnapshotInterval, config.SnapshotThreshold, config.TrailingLogs = snapshotIntervalMin, 1, 1
	}}
	c.open()
	shop, chat := c.addService("shop", 9001, "Shop.example.com/"), c.addService("chat", 9002, "/chat")
	leader := slices.Index(c.members[:], c.leading())
	c.stop(leader)
	c.addService("late", 9003)
	c.start(leader)
	wait.For(t, "the member to catch up", func() bool { return c.members[leader].Ready() == nil && len(c.members[leader].services.Added()) == 3 })

	shown := c.showService("shop")
	if shown.Cluster != shop.Cluster || shown.Cluster == chat.Cluster || shown.Nodes.Up != 1 || len(shown.Members) != 3 ||
		!slices.Equal(shown.Routes, []string{"shop.example.com"}) || !slices.Equal(shown.Services, []string{"default", "chat", "late", "shop"}) {
		t.Errorf("shop is %+v", shown)
	}
	if first := c.showService("default"); first.Nodes.Up != 0 {
		t.Errorf("the first service has %+v", first.Nodes)
	}
	response, _ := roundTrip(t, c.members[leader], "GET", "/services/chat/v1/ring", nil)
	if got := response.Header; got.Get(api.HeaderCluster) != string(chat.Cluster) || got.Get(api.HeaderService) != "chat" {
		t.Errorf("the ring of chat has the headers %v", got)
	}
	_, metrics := roundTrip(t, c.members[leader], "GET", "/metrics", nil)
	for _, line := range []string{`stead_nodes{service="shop",status="up"} 1`, `stead_nodes{service="default",status="up"} 0`, "\nstead_control_voters 3"} {
		if !strings.Contains(string(metrics), line) {
			t.Errorf("the metrics lack %s", line)
		}
	}
	var explained api.Explanation
	c.send("POST", "/v1/ring/explain", api.ExplainRequest{Target: "http://example.com/chat/1", Headers: []string{"X-Shard-Key: k"}}, &explained)
	if explained.Service != "chat" || explained.Route != "/chat" || explained.Replicas[0].Address != "127.0.0.1:9002" {
		t.Errorf("the request goes to %+v", explained)
	}
}

func TestUnknownService(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.addService("shop", 9001)
	for i := range c.members {
		var problem api.Problem
		if status := c.sendTo(c.member(i), "POST", "/services/shoq/v1/nodes", registration("n2", 9002), &problem); problem.Code != api.CodeServiceUnknown {
			t.Errorf("member %d responds with %d %s", i, status, problem.Code)
		}
	}
	response, content := roundTrip(t, c.leading(), "GET", "/services/shoq/v1/ring", nil, api.HeaderCluster+": "+strings.Repeat("a", 32))
	if !bytes.Contains(content, []byte(api.CodeWrongCluster)) || response.Header.Get(api.HeaderCluster) != "" {
		t.Errorf("a node of a lost cluster gets %s", content)
	}
	for _, path := range []string{"/services/shop//v1/cluster", "/services/shop/v1/../v1/cluster", "/services/shop", "/services/shop/services/default/v1/cluster"} {
		if response, _ := roundTrip(t, c.leading(), "GET", path, nil); response.StatusCode != http.StatusNotFound {
			t.Errorf("%s gets %d from %s", path, response.StatusCode, response.Request.URL.Path)
		}
	}
}

func TestOneBeatForAllServices(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	shop := c.addService("shop", 9001)
	c.addService("chat", 9002)
	version := c.showService("shop").Version
	beat := api.ProxyBeat{Address: "127.0.0.1:8080", Level: api.LevelSupported, Domains: &api.ProxyDomains{}, Services: map[string]api.ServiceBeat{
		"shop": {Cluster: shop.Cluster, Version: version}, "chat": {Cluster: shop.Cluster, Version: version},
	}}
	var response api.ProxyBeatResponse
	c.send("POST", "/v1/proxies/p1/beat", beat, &response)
	if len(response.Services) != 1 || response.Services["shop"].Version != version || response.Routes != c.leading().services.Cluster().Digest() {
		t.Errorf("the response is %+v", response)
	}
	for name, want := range map[string]api.Version{"shop": version, "chat": {}} {
		var list api.ProxyList
		if c.send("GET", "/services/"+name+"/v1/proxies", nil, &list); len(list.Proxies) != 1 || list.Proxies[0].Version != want {
			t.Errorf("%s has the proxies %+v", name, list.Proxies)
		}
	}
}

func TestSnapshotOfAllServices(t *testing.T) {
	t.Parallel()
	lost := newCluster(t)
	shop, chat := lost.addService("shop", 9001, "shop.example.com"), lost.addService("chat", 9002, "/chat")
	fetch := func(path string) (content []byte, facts api.SnapshotInfo) {
		_, content = roundTrip(t, lost.anyFollower(), "GET", path, nil)
		facts, err := ReadSnapshot(bytes.NewReader(content))
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		return content, facts
	}
	whole, facts := fetch("/v1/snapshot")
	for path, want := range map[string]string{"/v1/snapshot?scope=service": "default", "/services/default/v1/snapshot": "default", "/services/shop/v1/snapshot": "shop"} {
		if _, part := fetch(path); len(part.Added) != 0 || part.Settings.Service != want {
			t.Errorf("%s has %s and %d more", path, part.Settings.Service, len(part.Added))
		}
	}
	restore := func(into *cluster, path string, want int) {
		t.Helper()
		if response, content := roundTrip(t, into.anyFollower(), "PUT", path, whole); response.StatusCode != want {
			t.Fatalf("%s: %s", path, content)
		}
	}
	restore(lost, "/services/shop/v1/snapshot", http.StatusOK)
	if lost.showService("shop").Version.Generation != 2 || lost.showService("chat").Version.Generation != 1 || lost.showService("default").Version.Generation != 1 {
		t.Error("the restore of one service has changed none, or others")
	}

	used, fresh := newCluster(t), newCluster(t)
	used.addService("other", 9003)
	restore(used, "/v1/snapshot", http.StatusConflict)
	restore(fresh, "/v1/snapshot", http.StatusOK)
	var list api.ServiceList
	fresh.send("GET", "/v1/services", nil, &list)
	if list.Digest != lost.leading().services.Cluster().Digest() || list.Services[0].Cluster != facts.Cluster ||
		list.Find("shop").Cluster != shop.Cluster || list.Find("chat").Cluster != chat.Cluster || list.Find("chat").Nodes.Up != 1 {
		t.Errorf("the new cluster has %+v", list)
	}
}

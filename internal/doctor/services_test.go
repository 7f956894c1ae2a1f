package doctor

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

// TestExamineServices edits the healthy facts of the services shop and blog. Each edit gets both, because they share members and proxies.
func TestExamineServices(t *testing.T) {
	f := func(edit func(f *Facts, isBlog bool), want ...string) {
		t.Helper()
		var services []ServiceFacts
		for _, name := range []string{"shop", "blog"} {
			facts := healthy()
			facts.Cluster.Settings.Service, facts.Cluster.Settings.Added, facts.Cluster.Services = name, name == "blog", []string{"shop", "blog"}
			facts.Members[0].API = "http://c1:1"
			edit(facts, name == "blog")
			services = append(services, ServiceFacts{name, facts})
		}
		var got []string
		findings := ExamineServices(services)
		for _, found := range findings {
			isContradicted := slices.ContainsFunc(findings, func(other Finding) bool {
				return found.Level == OK && other.Level > OK && other.Check == found.Check && (found.Service == "" || found.Service == other.Service)
			})
			if found.Level > OK || found.Do != "" || isContradicted {
				got = append(got, fmt.Sprintf("%s/%s: %s (%s)", found.Service, found.Check, found.What, found.Do))
			}
		}
		if !slices.EqualFunc(got, want, strings.HasPrefix) {
			t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
	f(func(*Facts, bool) {})
	f(func(f *Facts, _ bool) { f.Members[2].Err = errors.New("refused") }, "/members: c3 at", "/quorum: 2 of 3")
	f(func(f *Facts, _ bool) { f.Members[1].Series["stead_control_disk_free_bytes"] = 1 }, "/disks: the disk of c2 is full")
	f(func(f *Facts, _ bool) { f.Proxies.Proxies[0].Status = api.ProxyDown }, "/proxies: proxy p1 has sent no beats", "/proxies: no proxy is up")
	f(func(f *Facts, _ bool) {
		f.Traffic = &api.Traffic{Proxies: []api.ProxyTraffic{{ID: "p1", Slow: "it pauses"}}}
	}, "/traffic: proxy p1 is slow")
	f(func(f *Facts, _ bool) { f.Cluster.Alarms = []string{"member c1 is odd", "slots wait"} },
		"/alarms: member c1 is odd", "shop/alarms: slots wait", "blog/alarms: slots wait")
	f(func(f *Facts, _ bool) { f.Nodes.Nodes[0].Status = api.NodeDown }, "shop/nodes: n1 is down", "blog/nodes: n1 is down")
	f(func(f *Facts, isBlog bool) {
		f.Ports = append(f.Ports, Port{Owner: "proxy p1", Address: "p1:1", Err: errors.New("refused")})
		if isBlog {
			f.Ports[0].Err, f.Proxies.Proxies[0].Lag = errors.New("refused"), 9
		}
	}, "/ports: cannot be reached from this machine: proxy p1 at p1:1 (", "blog/ports: cannot be reached from this machine: node n1 at n1:1 (",
		"blog/proxies: proxy p1 is 9 versions behind")
	f(func(f *Facts, isBlog bool) {
		f.Nodes.Nodes, f.Ports, f.Cluster.Settings.State, f.Archive = nil, nil, api.StateManaged, &api.ArchiveStatus{}
		if isBlog {
			f.Cluster.Settings.State = api.StateNone
		}
	}, "blog/ring: there are no nodes (register your server: curl http://c1:1/services/blog/v1/nodes ")
	f(func(f *Facts, isBlog bool) {
		if isBlog {
			f.Cluster, f.Silence = nil, "timeout"
		}
	}, "blog/ring: no member has described the service: timeout")
}

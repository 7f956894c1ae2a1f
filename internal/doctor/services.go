package doctor

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/stead-io/stead/api"
)

// In a cluster with several services, the checks run once on the facts that belong to no service, and once on the facts of each service.

// Checks that are only about members and proxies, and those that are also about nodes. All others are about a service.
var (
	clusterChecks = []string{"members", "quorum", "log", "levels", "builds"}
	mixedChecks   = []string{"clocks", "disks", "ports", "tls", "proxies"}
)

// ServiceFacts are the facts of one service.
type ServiceFacts struct {
	Name  string
	Facts *Facts // its Cluster is nil if no member has described the service
}

// GatherService is Gather for another service of the cluster that first describes. It does not examine the members again, and asks only
// those that have responded. It returns nil if the service was removed in the meantime.
func GatherService(ctx context.Context, first *Facts, config Config) *Facts {
	ctx, cancel := context.WithTimeout(ctx, gatherTimeout)
	defer cancel()
	g := &gatherer{Config: config, isForwarded: first.isForwarded}
	if g.isForwarded {
		ctx = forwarded(ctx)
	}
	facts := &Facts{Here: first.Here, Members: first.Members, Tunnels: first.Tunnels, NodesUnasked: config.Metrics == nil}
	if err := g.askService(ctx, facts); api.CodeOf(err) == api.CodeServiceUnknown {
		return nil
	} else if err != nil {
		facts.Silence = rootCause(err).Error()
		return facts
	}
	if first.ReportsOverdue {
		g.ReportsWait = 0
	}
	g.askClusterUntilComplete(ctx, facts)
	nodes := &Facts{Nodes: facts.Nodes}
	var asking sync.WaitGroup
	g.askAboutState(ctx, &asking, facts)
	g.askAboutAddresses(ctx, &asking, nodes)
	asking.Wait()
	facts.Certificates, facts.Ports = nodes.Certificates, slices.Concat(nodes.Ports, slices.DeleteFunc(slices.Clone(first.Ports), Port.isOfNode))
	g.recheckLag(ctx, facts)
	return facts
}

// askService sets the Cluster of the facts.
func (g *gatherer) askService(ctx context.Context, facts *Facts) error {
	err := errors.New("no member was asked")
	for _, way := range facts.ways() {
		err = g.with(ctx, way.API, func(ctx context.Context, asker Asker) error {
			cluster, err := asker.Cluster(ctx)
			if err == nil {
				facts.Cluster = &cluster
			}
			return err
		})
		if err == nil || api.CodeOf(err) == api.CodeServiceUnknown {
			break
		}
	}
	return err
}

// ExamineServices is Examine for all services of a cluster, beginning with the first. The findings about members and proxies come first,
// and have no service.
func ExamineServices(services []ServiceFacts) []Finding {
	shared := examine(services[0].Facts.ofCluster(), func(string) bool { return true })
	shared = slices.DeleteFunc(shared, func(found Finding) bool { return !isAboutCluster(found) })
	var own []Finding
	for _, service := range services {
		for _, found := range examineService(service.Facts) {
			isRepeated := slices.Contains(shared, found) || found.Level == OK && slices.Contains(mixedChecks, found.Check)
			if found.Service = service.Name; !isRepeated {
				own = append(own, found)
			}
		}
	}
	shared = slices.DeleteFunc(shared, func(fine Finding) bool {
		return fine.Level == OK && slices.ContainsFunc(own, func(found Finding) bool { return found.Check == fine.Check })
	})
	return append(shared, own...)
}

// isAboutCluster reports whether a finding in the facts of ofCluster holds. Those facts have no nodes.
func isAboutCluster(found Finding) bool {
	isOfProcess := found.Level > OK && (found.Check == "traffic" || found.Check == "alarms")
	return isOfProcess || slices.Contains(clusterChecks, found.Check) || slices.Contains(mixedChecks, found.Check)
}

func examineService(f *Facts) []Finding {
	if f.Cluster == nil {
		return []Finding{{Level: Warn, Check: "ring", What: "no member has described the service: " + f.Silence, Do: "run stead doctor again"}}
	}
	return examine(f.ofService(), func(check string) bool { return !slices.Contains(clusterChecks, check) })
}

// ofCluster returns the facts about members and proxies that are the same for all services.
func (f *Facts) ofCluster() *Facts {
	shared, cluster := *f, *f.Cluster
	cluster.Alarms = slices.DeleteFunc(slices.Clone(cluster.Alarms), func(warning string) bool { return !isOfMember(warning) })
	shared.Cluster, shared.Nodes, shared.NodesFull, shared.WrongNodes, shared.Load = &cluster, &api.NodeList{}, nil, nil, nil
	shared.Ports = slices.DeleteFunc(slices.Clone(f.Ports), Port.isOfNode)
	shared.Certificates = slices.DeleteFunc(slices.Clone(f.Certificates), Certificate.isOfNode)
	if f.Traffic != nil {
		shared.Traffic = &api.Traffic{Proxies: f.Traffic.Proxies}
	}
	shared.Proxies = editProxies(f.Proxies, func(proxy *api.Proxy) bool {
		proxy.Version, proxy.Lag, proxy.Nack, proxy.Troubles = f.Proxies.Version, 0, "", nil
		return true
	})
	return &shared
}

// ofService returns the facts without those of ofCluster. The members stay, because advice names them. So ExamineServices removes what is
// found about them again.
func (f *Facts) ofService() *Facts {
	own, cluster := *f, *f.Cluster
	cluster.Alarms = slices.DeleteFunc(slices.Clone(cluster.Alarms), isOfMember)
	own.Cluster = &cluster
	own.Ports = slices.DeleteFunc(slices.Clone(f.Ports), func(port Port) bool { return !port.isOfNode() && port.Err != nil })
	own.Certificates = slices.DeleteFunc(slices.Clone(f.Certificates), func(c Certificate) bool { return !c.isOfNode() })
	if f.Traffic != nil {
		traffic := *f.Traffic
		traffic.Proxies, own.Traffic = nil, &traffic
	}
	own.Proxies = editProxies(f.Proxies, func(proxy *api.Proxy) bool {
		proxy.FloatingAddresses, proxy.FloatingStandby = nil, nil
		return proxy.Status != api.ProxyDown
	})
	return &own
}

// editProxies returns a copy of a list, with the proxies for which edit returns true.
func editProxies(list *api.ProxyList, edit func(*api.Proxy) bool) *api.ProxyList {
	if list == nil {
		return nil
	}
	edited := *list
	edited.Proxies = nil
	for _, proxy := range list.Proxies {
		if edit(&proxy) {
			edited.Proxies = append(edited.Proxies, proxy)
		}
	}
	return &edited
}

func isOfMember(warning string) bool {
	return strings.HasPrefix(warning, "member ") || strings.HasPrefix(warning, "webhook ")
}

func (p Port) isOfNode() bool        { return strings.HasPrefix(p.Owner, "node ") }
func (c Certificate) isOfNode() bool { return strings.HasPrefix(c.Owner, "node ") }

// isUnused reports whether the facts are of a first service that a team leaves empty, because it has added others.
func (f *Facts) isUnused() bool {
	cluster := f.Cluster
	return !cluster.Settings.Added && len(cluster.Services) > 1 && len(cluster.Routes) == 0 && f.Nodes != nil && len(f.Nodes.Nodes) == 0
}

// serviceFlag returns what a command for a node needs if the facts are of an added service.
func serviceFlag(f *Facts) string {
	if !f.Cluster.Settings.Added {
		return ""
	}
	return " --service " + f.Cluster.Settings.Service
}

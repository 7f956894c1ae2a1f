package doctor

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/transport"
)

// Limits of Gather.
const (
	askTimeout     = 3 * time.Second // for the requests to one process
	dialTimeout    = 2 * time.Second
	gatherTimeout  = 30 * time.Second
	catchUpTime    = 4 * api.ProxyBeatInterval // for a proxy to get a ring and report it
	concurrency    = 32                        // requests or connections at a time
	changesRead    = 100                       // of the ring
	changesReadMax = 1000                      // if those are all recent
)

// Asker is a client of one control-plane member.
type Asker interface {
	Cluster(context.Context) (api.Cluster, error)
	Nodes(context.Context) (api.NodeList, error)
	Node(context.Context, api.NodeID) (api.Node, error)
	Proxies(context.Context) (api.ProxyList, error)
	Traffic(ctx context.Context, window time.Duration) (api.Traffic, error)
	Alarms(context.Context) (api.AlarmSummary, error)
	Restrictions(context.Context) (api.Restrictions, error)
	RingChanges(ctx context.Context, limit int) (api.ChangeList, error)
	Metrics(context.Context) ([]byte, error)
	Close()
}

// Config configures Gather.
type Config struct {
	// Members are the base URLs of the first members. Gather finds the others.
	Members []string
	// Ask returns a client of the member with a base URL.
	Ask func(address string) (Asker, error)
	// Metrics returns the metrics of a proxy or node of a cluster. With TLS, it must have the given identity. If another node
	// uses the address, the error is a problem with the code wrong_node. If it is nil, proxies and nodes get no requests.
	Metrics func(ctx context.Context, cluster api.ClusterID, who transport.Identity, address string) ([]byte, error)
	// Dial connects to an address. If it is nil, Gather does not check whether the advertised ports are open.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// TLS has the CA for the certificates that processes show after Dial. If it is nil, Gather does not ask for them.
	TLS *transport.TLS
	// Here is the process that calls Gather, for the findings. By default it is "this machine".
	Here string
	// MayBeOutside says that the caller is no member, and may reach the members only through tunnels or load balancers in Members.
	MayBeOutside bool
	// ReportsWait is how long to wait for a leader that still collects reports. It can be 0 if Gather is soon called again.
	ReportsWait time.Duration
	// MissingReleases asks the nodes for keys without a release, once they have a revision of the api.ProgramList. With an error, it
	// returns what it has found. If it is nil, keys are not checked.
	MissingReleases func(ctx context.Context, revision uint64) ([]MissingRelease, error)
}

// Gather sends requests to all processes of a cluster. The context should request stale responses, so that each member reports
// its own state.
func Gather(ctx context.Context, config Config) *Facts {
	ctx, cancel := context.WithTimeout(ctx, gatherTimeout)
	defer cancel()
	g := &gatherer{Config: config, asked: map[string]*Member{}}
	began := time.Now()
	g.askMembers(ctx, config.Members)
	if config.MayBeOutside {
		g.retryTunnels(ctx)
	}
	facts := &Facts{Cluster: g.newest(), Here: cmp.Or(config.Here, "this machine"), NodesUnasked: config.Metrics == nil}
	if facts.Cluster == nil {
		facts.Silence, facts.Unknown = g.explainSilence()
		facts.Refusal = g.unknownService()
		return facts
	}
	g.cluster = facts.Cluster.Cluster
	facts.Members = g.membersOf(ctx, facts.Cluster)
	facts.Cluster = g.newest()
	if config.MayBeOutside {
		g.findOutOfReach(ctx, facts, began)
	}
	if facts.isForwarded = g.isForwarded; g.isForwarded {
		ctx = forwarded(ctx)
	}
	cluster := *facts.Cluster
	addWarnings(&cluster, facts)
	facts.Cluster = &cluster
	facts.Apart = g.otherClusters(facts.Cluster)
	g.askClusterUntilComplete(ctx, facts)
	var asking sync.WaitGroup // each of these may wait for processes that hang
	if config.Metrics != nil {
		asking.Go(func() { g.askProxies(ctx, facts) })
	}
	asking.Go(func() { g.askCommit(ctx, facts) })
	g.askAboutState(ctx, &asking, facts)
	g.askAboutAddresses(ctx, &asking, facts)
	asking.Wait()
	g.awaitWrites(ctx, facts)
	g.recheckLag(ctx, facts)
	return facts
}

type gatherer struct {
	Config
	cluster     api.ClusterID // once the first addresses have responded
	isForwarded bool          // the leader responds only through other members or tunnels

	mu    sync.Mutex
	asked map[string]*Member // by base URL
}

// askAboutState begins to ask the nodes about themselves, their keys and the archive.
func (g *gatherer) askAboutState(ctx context.Context, asking *sync.WaitGroup, facts *Facts) {
	if g.Metrics != nil {
		asking.Go(func() { g.askNodes(ctx, facts) })
		asking.Go(func() { g.askDownNodes(ctx, facts) })
	}
	asking.Go(func() { g.askMissingReleases(ctx, facts) })
	asking.Go(func() { g.askBucket(ctx, facts) })
}

// askAboutAddresses begins to connect to all processes in the facts, for their ports and certificates.
func (g *gatherer) askAboutAddresses(ctx context.Context, asking *sync.WaitGroup, facts *Facts) {
	asking.Go(func() { g.askCertificates(ctx, facts) })
	if g.Dial != nil {
		asking.Go(func() { g.dialAll(ctx, facts) })
	}
}

// askMembers sends requests to the members that have not had one yet.
func (g *gatherer) askMembers(ctx context.Context, bases []string) {
	var asking sync.WaitGroup
	for _, base := range bases {
		if g.asked[base] == nil {
			member := &Member{}
			g.asked[base] = member
			asking.Go(func() { g.askMember(ctx, base, member) })
		}
	}
	asking.Wait()
}

func (g *gatherer) askMember(ctx context.Context, base string, member *Member) {
	member.Err = g.with(ctx, base, func(ctx context.Context, asker Asker) error {
		begin := time.Now()
		cluster, err := asker.Cluster(ctx)
		if err != nil {
			return err
		}
		took := time.Since(begin)
		member.Own = &cluster
		member.Ahead, member.Unsure = cluster.Time.Sub(begin.Add(took/2)), took/2
		member.Series = parseMetrics(asker.Metrics(ctx))
		return nil
	})
}

// with calls ask with a client of a member.
func (g *gatherer) with(ctx context.Context, base string, ask func(context.Context, Asker) error) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	asker, err := g.Ask(base)
	if err != nil {
		return err
	}
	defer asker.Close()
	return ask(ctx, asker)
}

// newest returns the response of the member that has applied the most. Members that know a leader are preferred. If several are
// equal, it is the leader's, which has more warnings.
func (g *gatherer) newest() (best *api.Cluster) {
	later := func(a, b *api.Cluster) bool {
		if (a.Leader == "") != (b.Leader == "") {
			return a.Leader != ""
		}
		return a.Version.Compare(b.Version) > 0 || a.Version == b.Version && a.Term > b.Term
	}
	for _, base := range slices.Sorted(maps.Keys(g.asked)) {
		own := g.asked[base].Own
		isForeign := own != nil && g.cluster != "" && own.Cluster != g.cluster
		if own == nil || isForeign {
			continue
		}
		leads := slices.ContainsFunc(own.Members, func(member api.Member) bool { return member.Leader && member.API == base })
		if best == nil || later(own, best) || leads && !later(best, own) {
			best = own
		}
	}
	return best
}

// addWarnings adds the warnings that members have only about themselves.
func addWarnings(cluster *api.Cluster, facts *Facts) {
	for _, member := range facts.measured() {
		if member.Own == nil {
			continue
		}
		for _, warning := range member.Own.Alarms {
			isOwn := strings.HasPrefix(warning, "member "+member.Name+" ")
			if member.isTunnel {
				isOwn = strings.HasPrefix(warning, "member ")
			}
			if isOwn && !slices.Contains(cluster.Alarms, warning) {
				cluster.Alarms = append(slices.Clip(cluster.Alarms), warning)
			}
		}
	}
}

// explainSilence returns why no member responded, and whether one has rejected the certificate or token.
func (g *gatherer) explainSilence() (why string, unknown bool) {
	var reasons []string
	for base, member := range g.asked {
		reasons = append(reasons, base+": "+member.Err.Error())
		code := api.CodeOf(member.Err)
		unknown = unknown || errors.Is(member.Err, client.ErrUntrusted) || code == api.CodeUnauthenticated || code == api.CodeForbidden
	}
	slices.Sort(reasons)
	return strings.Join(reasons, "; "), unknown
}

// unknownService returns the error of a member that does not know the service, or nil.
func (g *gatherer) unknownService() error {
	for _, member := range g.asked {
		if api.CodeOf(member.Err) == api.CodeServiceUnknown {
			return member.Err
		}
	}
	return nil
}

// membersOf returns the members of the cluster with their responses.
func (g *gatherer) membersOf(ctx context.Context, cluster *api.Cluster) []Member {
	var bases []string
	for _, listed := range cluster.Members {
		bases = append(bases, listed.API)
	}
	g.askMembers(ctx, bases)
	var members []Member
	for _, listed := range cluster.Members {
		member := *g.asked[listed.API]
		member.Member = listed
		members = append(members, member)
	}
	return members
}

// otherClusters returns the members of other control planes. It compares ids, because a member may have another address here than
// in the list of members.
func (g *gatherer) otherClusters(cluster *api.Cluster) []OtherCluster {
	listed := map[api.MemberID]bool{}
	for _, member := range cluster.Members {
		listed[member.ID] = true
	}
	var others []OtherCluster
	for _, base := range slices.Sorted(maps.Keys(g.asked)) {
		own := g.asked[base].Own
		shares := own == nil || slices.ContainsFunc(own.Members, func(member api.Member) bool { return listed[member.ID] })
		if !shares && len(own.Members) > 0 {
			others = append(others, OtherCluster{base, own})
		}
	}
	return others
}

// askCluster gets the nodes, the history, the proxies, their traffic, and the alarms of keys, from the first members that return them.
func (g *gatherer) askCluster(ctx context.Context, facts *Facts) {
	for _, member := range facts.ways() {
		_ = g.with(ctx, member.API, func(ctx context.Context, asker Asker) error { // the checks report what is missing
			if nodes, err := asker.Nodes(ctx); facts.Nodes == nil && err == nil {
				facts.Nodes = &nodes
			}
			if changes, err := askChanges(ctx, asker, facts.Cluster.Time); facts.Changes == nil && err == nil {
				facts.Changes = changes
			}
			if keys, err := asker.Restrictions(ctx); facts.Restrictions == nil && err == nil {
				facts.Restrictions = &keys
			}
			askLeftState(ctx, asker, facts)
			askErasures(ctx, asker, facts)
			askArchive(ctx, asker, facts)
			askPrograms(ctx, asker, facts)
			if facts.Cluster.Leader == "" {
				return nil // only a leader knows the proxies
			}
			if proxies, err := asker.Proxies(ctx); facts.Proxies == nil && err == nil {
				facts.Proxies = &proxies
			}
			if traffic, err := asker.Traffic(ctx, time.Minute); facts.Traffic == nil && err == nil {
				facts.Traffic = &traffic
			}
			if alarms, err := asker.Alarms(ctx); facts.KeyAlarms == nil && err == nil {
				facts.KeyAlarms = &alarms
			}
			askLoad(ctx, asker, facts)
			askDomains(ctx, asker, facts)
			askFileNames(ctx, asker, facts.Nodes)
			return nil
		})
		if facts.Nodes != nil && facts.Changes != nil && facts.Proxies != nil {
			return
		}
	}
}

// recheckLag reduces the lag of proxies to what they still lack of the same ring after catchUpTime. While slots move, the ring gets many
// versions between two beats.
func (g *gatherer) recheckLag(ctx context.Context, facts *Facts) {
	first := facts.Proxies
	if first == nil || !slices.ContainsFunc(first.Proxies, func(p api.Proxy) bool { return p.Status != api.ProxyDown && p.Lag > lagMax }) {
		return
	}
	select {
	case <-time.After(catchUpTime):
	case <-ctx.Done():
		return
	}
	_ = g.with(ctx, facts.ways()[0].API, func(ctx context.Context, asker Asker) error { // after an error, the lag stays
		later, err := asker.Proxies(ctx)
		for _, proxy := range later.Proxies {
			i := slices.IndexFunc(first.Proxies, func(p api.Proxy) bool { return p.ID == proxy.ID })
			if i >= 0 && proxy.Version.Generation == first.Version.Generation {
				first.Proxies[i].Lag = first.Version.Number - min(proxy.Version.Number, first.Version.Number)
			}
		}
		return err
	})
}

func leaderFirst(members []Member) []Member {
	ordered := slices.Clone(members)
	slices.SortStableFunc(ordered, func(a, b Member) int {
		switch {
		case a.Leader == b.Leader:
			return 0
		case a.Leader:
			return -1
		default:
			return 1
		}
	})
	return ordered
}

// askProxies gets the build of each proxy that is up, and whether it accepts alarms.
func (g *gatherer) askProxies(ctx context.Context, facts *Facts) {
	if facts.Proxies == nil {
		return
	}
	forEach(facts.Proxies.Proxies, func(proxy *api.Proxy) {
		if !adminShared(proxy) || proxy.Status != api.ProxyUp {
			return
		}
		who := transport.Identity{Role: transport.RoleProxy, Name: string(proxy.ID)}
		series, _ := g.metrics(ctx, facts.Cluster.Cluster, who, api.HostPort(proxy.Admin)) // none: the build is not known
		g.mu.Lock()
		defer g.mu.Unlock()
		if found := series.build(); found != "" {
			facts.Builds = append(facts.Builds, Build{"proxy " + string(proxy.ID), found})
		}
	})
	slices.SortFunc(facts.Builds, func(a, b Build) int { return strings.Compare(a.Process, b.Process) })
}

// adminShared says whether other machines can reach a proxy's admin port. By default it is open to programs on the proxy's machine
// only: at 127.0.0.1, where other machines find a port of their own, or none.
func adminShared(proxy *api.Proxy) bool {
	return proxy.Admin != "" && (!api.IsLoopback(proxy.Admin) || api.IsLoopback(proxy.Address))
}

// forEach calls do for each item, some at the same time, and waits until all have returned.
func forEach[T any](items []T, do func(*T)) {
	var running sync.WaitGroup
	slots := make(chan struct{}, concurrency)
	for i := range items {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			do(&items[i])
		})
	}
	running.Wait()
}

// dialAll connects to all addresses that members, nodes and proxies advertise.
func (g *gatherer) dialAll(ctx context.Context, facts *Facts) {
	for _, member := range facts.Members {
		facts.Ports = append(facts.Ports, Port{Owner: "Raft of member " + member.Label(), Address: member.Raft})
	}
	if facts.Nodes != nil {
		for _, node := range facts.Nodes.Nodes {
			facts.Ports = append(facts.Ports, Port{Owner: "node " + string(node.ID), Address: node.Address})
		}
	}
	if facts.Proxies != nil {
		for _, proxy := range facts.Proxies.Proxies {
			facts.Ports = append(facts.Ports, Port{Owner: "proxy " + string(proxy.ID), Address: proxy.Address})
			if adminShared(&proxy) {
				facts.Ports = append(facts.Ports, Port{Owner: "admin port of proxy " + string(proxy.ID), Address: proxy.Admin})
			}
		}
	}
	forEach(facts.Ports, func(port *Port) { port.Err = g.dial(ctx, api.HostPort(port.Address)) })
}

func (g *gatherer) dial(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := g.Dial(ctx, address)
	if err != nil {
		return err
	}
	return conn.Close()
}

// mayAsk reports whether the doctor sends requests to a node. It sends none without the cluster's TLS, and none to a stranger who may have
// the address of an unlisted node.
func mayAsk(node api.Node) bool { return !api.IsPlain(node.Address) && !node.StaysDown() }

// askNodes finds out which nodes have a nearly full disk, and whose addresses other nodes use. Only nodes with managed state
// report the former, if their service exports metrics on the node's port.
func (g *gatherer) askNodes(ctx context.Context, facts *Facts) {
	facts.NodesFull, facts.WrongNodes = map[api.NodeID]bool{}, map[api.NodeID]string{}
	if facts.Nodes == nil {
		return
	}
	forEach(facts.Nodes.Nodes, func(node *api.Node) {
		if !mayAsk(*node) {
			return
		}
		who := transport.Identity{Role: transport.RoleNode, Name: string(node.ID)}
		series, err := g.metrics(ctx, facts.Cluster.Cluster, who, api.HostPort(node.Address))
		g.mu.Lock()
		defer g.mu.Unlock()
		if problem, ok := errors.AsType[*api.Problem](err); ok && problem.Code == api.CodeWrongNode {
			facts.WrongNodes[node.ID] = problem.Detail
		}
		full, known := series["stead_node_disk_full"]
		if known && node.Status != api.NodeDown && facts.Cluster.Settings.State == api.StateManaged {
			facts.NodesFull[node.ID] = full != 0
		}
	})
}

// metrics returns the metrics of a proxy or node, none if they are not available.
func (g *gatherer) metrics(ctx context.Context, cluster api.ClusterID, who transport.Identity, address string) (Series, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	text, err := g.Metrics(ctx, cluster, who, address)
	return parseMetrics(text, err), err
}

// parseMetrics parses metrics in the Prometheus text format, and ignores other lines.
func parseMetrics(text []byte, err error) Series {
	series := Series{}
	if err != nil {
		return series
	}
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		end := strings.LastIndexByte(line, ' ')
		if end < 0 || line[0] == '#' {
			continue
		}
		if value, err := strconv.ParseFloat(line[end+1:], 64); err == nil {
			series[line[:end]] = value
		}
	}
	return series
}

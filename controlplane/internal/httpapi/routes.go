package httpapi

import (
	"log/slog"
	"net/http"

	"github.com/stead-io/stead/controlplane/internal/keycreator"
	"github.com/stead-io/stead/internal/keysql"
	"github.com/stead-io/stead/internal/site"
)

// handlerFunc is a handler that returns its error.
type handlerFunc func(w http.ResponseWriter, r *http.Request) error

// servedBy says which member must serve a request.
type servedBy int

const (
	anyMember       servedBy = iota // any member, from its own state
	onLeader                        // the leader; other members forward the request, and wait if there is no leader
	onLeaderNow                     // the leader; if there is none, the client gets a problem at once and tries another member
	onLeaderOrStale                 // the leader, or any member with ?consistency=stale
	onLeaderOrAlone                 // the leader; if there is none, or its version is too old, or with ?consistency=stale, any member
)

type route struct {
	method, path string
	at           servedBy
	handle       handlerFunc
}

// routeGroup is a part of the API. Its type has the handlers as methods, and what they need as fields.
type routeGroup interface {
	routes() []route
}

// attachGroups makes the groups of routes. A new group is one more element of the list at its end. Package access says who may
// send the group's requests: by default, operators may write, and all roles but clients may read.
func (s *Server) attachGroups(config Config) {
	control, logger := config.Control, config.Logger
	commands := &commandWriter{replica: control, proposer: control, replace: config.Replace}
	progress := &progressReporter{replica: control, beats: control, links: control, replace: config.Replace}
	informed, scheme := &informedNodes{}, &site.Scheme{}

	nodes := &nodeRoutes{
		replica: control, beats: control, links: control, commands: commands, informed: informed, archive: s.archive, monitor: config.Monitor, scheme: scheme,
		members: s.members, registrar: newRegistrar(control, control),
	}
	history := &historyRoutes{replica: control, commands: commands, progress: progress}
	plans := &planRoutes{replica: control, proposer: control, beats: control, commands: commands}
	proxies := &proxyRoutes{replica: control, beats: control, links: control, addresses: control, scheme: scheme, members: s.members}
	cluster := &clusterRoutes{replica: control, links: control, members: control, health: control, beats: control, commands: commands, plans: plans, replace: config.Replace}
	owners := keyOwners{commands: commands, nodes: s.keyNodes}
	hosts := &domainRoutes{replica: control, beats: control, roster: control, owners: owners, issuer: config.Issuer}
	lives := &lifeRoutes{commands: commands, hosts: hosts, informed: informed}
	s.metrics.registry.MustRegister(domainCollector{hosts}, stoppedRollouts(control))
	s.overviews = newOverviewFeed(control, &overviewBuilder{
		replica: control, beats: control, roster: control, members: control, progress: progress, cluster: cluster.cluster,
		examination: &examination{
			members: control,
			local: localMember{
				replica: control, beats: control, auth: s.auth, registry: s.metrics.registry,
				cluster: cluster.cluster, nodes: nodes.nodes, proxies: proxies.proxies, changes: history.changes, archive: s.archive.status, hosts: hosts,
			},
			remote: remoteMember{http: config.HTTP, auth: s.auth, cluster: cluster.cluster},
		},
	}, s.subscribers, logger)

	for _, group := range []routeGroup{
		nodes, history, plans, proxies, hosts, lives, cluster, s.overviews, s.auth,
		&feedRoutes{replica: control, ring: s.ring, slots: s.slots, members: s.members, subscribers: s.subscribers, logger: logger},
		&locateRoutes{replica: control}, &pastRoutes{replica: control},
		&slotRoutes{replica: control, links: control, commands: commands, metrics: s.metrics},
		&restrictionRoutes{replica: control, commands: commands, informed: informed, owners: owners, logger: logger},
		&limitRoutes{replica: control, owners: owners, informed: informed},
		&rebuildRoutes{limitRoutes{replica: control, owners: owners, informed: informed}},
		&keyRecordRoutes{commands: commands},
		&programRoutes{replica: control, commands: commands},
		&jobRoutes{replica: control, commands: commands, nodes: s.keyNodes},
		&keyQueryRoutes{replica: control, nodes: s.keyNodes, gatherer: keysql.NewGatherer()},
		&erasureRoutes{replica: control, commands: commands, nodes: s.keyNodes, archive: s.archive, lives: lives, owners: owners},
		s.archive, &archiveSettingRoutes{replica: control, commands: commands, nodes: s.keyNodes},
		&drillRoutes{nodes: s.keyNodes},
		&keyListRoutes{replica: control, nodes: s.keyNodes, hosts: hosts},
		&keyChangeRoutes{nodes: s.keyNodes, lives: lives, owners: owners, history: keyHistory{commands: commands, logger: logger}},
		&keyCreationRoutes{replica: control, nodes: s.keyNodes, hosts: hosts, creator: keycreator.New(control, control)},
		&keyConditionRoutes{replica: control, beats: control, hosts: hosts, nodes: s.keyNodes},
		&keyProgramRoutes{replica: control, nodes: s.keyNodes, owners: owners, history: keyHistory{commands: commands, logger: logger}},
		&restoreRoutes{replica: control, nodes: s.keyNodes, owners: owners, history: keyHistory{commands: commands, logger: logger}},
		&tokenRoutes{replica: control, commands: commands},
		&alarmRoutes{beats: control},
		&loadRoutes{replica: control, beats: control},
		&rosterRoutes{replica: control, roster: control},
		&commitCheckRoutes{commit: config.CheckCommit},
		&memberRoutes{members: control, feed: s.members},
		&snapshotRoutes{replica: control, proposer: control, commands: commands, decoders: make(chan struct{}, decodersMax)},
	} {
		s.routes = append(s.routes, group.routes()...)
	}
}

// Endpoint is a method and path that the control API serves. {name} in Path matches one segment.
type Endpoint struct{ Method, Path string }

// Endpoints lists all endpoints. docs/reference/openapi.json must describe each.
func Endpoints() []Endpoint {
	var list []Endpoint
	for _, route := range New(Config{Logger: slog.New(slog.DiscardHandler)}).routes {
		list = append(list, Endpoint{route.method, route.path})
	}
	for _, path := range []string{"/livez", "/readyz", "/metrics"} {
		list = append(list, Endpoint{"GET", path})
	}
	return list
}

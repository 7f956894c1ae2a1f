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
	commands := &commandWriter{replica: control.Replica, proposer: control.Proposer, replace: config.Replace}
	s.commands = commands
	progress := &progressReporter{replica: control.Replica, beats: control.Beats, links: control.Links, replace: config.Replace}
	informed, scheme := &informedNodes{}, &site.Scheme{}

	nodes := &nodeRoutes{
		replica: control.Replica, beats: control.Beats, links: control.Links, commands: commands, informed: informed, archive: s.archive, monitor: config.Monitor, scheme: scheme,
		members: s.members, registrar: newRegistrar(control.Replica, control.Proposer),
	}
	history := &historyRoutes{replica: control.Replica, commands: commands, progress: progress}
	plans := &planRoutes{replica: control.Replica, proposer: control.Proposer, beats: control.Beats, commands: commands}
	proxies := &proxyRoutes{replica: control.Replica, beats: control.Beats, links: control.Links, addresses: control.Addresses, scheme: scheme, members: s.members, server: s}
	s.proxies = proxies
	services := &serviceRoutes{server: s}
	cluster := &clusterRoutes{
		replica: control.Replica, links: control.Links, members: control.Members, health: control.Health, beats: control.Beats,
		commands: commands, plans: plans, replace: config.Replace, services: services,
	}
	owners := keyOwners{commands: commands, nodes: s.keyNodes}
	hosts := &domainRoutes{replica: control.Replica, beats: control.Beats, roster: control.Roster, owners: owners, issuer: config.Issuer}
	lives := &lifeRoutes{commands: commands, hosts: hosts, informed: informed}
	s.metrics.registry.MustRegister(domainCollector{hosts}, stoppedRollouts(control.Replica))
	s.overviews = newOverviewFeed(control.Replica, &overviewBuilder{
		replica: control.Replica, beats: control.Beats, roster: control.Roster, members: control.Members, progress: progress, cluster: cluster.cluster,
		examination: &examination{
			members: control.Members,
			local: localMember{
				replica: control.Replica, beats: control.Beats, auth: s.auth, registry: s.metrics.alone(),
				cluster: cluster.cluster, nodes: nodes.nodes, proxies: proxies.proxies, changes: history.changes, archive: s.archive.status, hosts: hosts,
			},
			remote: remoteMember{prefix: s.prefix, http: config.HTTP, auth: s.auth, cluster: cluster.cluster},
		},
	}, s.subscribers, logger)

	for _, group := range []routeGroup{
		nodes, history, plans, proxies, hosts, lives, cluster, s.overviews, s.auth,
		&feedRoutes{replica: control.Replica, ring: s.ring, slots: s.slots, members: s.members, subscribers: s.subscribers, label: s.label, logger: logger},
		&sourceRoutes{replica: control.Replica, beats: control.Beats, commands: commands},
		&purgeRoutes{replica: control.Replica, beats: control.Beats, commands: commands},
		&locateRoutes{replica: control.Replica, server: s}, services, &pastRoutes{replica: control.Replica},
		&slotRoutes{replica: control.Replica, links: control.Links, commands: commands, metrics: s.metrics},
		&restrictionRoutes{replica: control.Replica, commands: commands, informed: informed, owners: owners, logger: logger},
		&limitRoutes{replica: control.Replica, owners: owners, informed: informed},
		&rebuildRoutes{limitRoutes{replica: control.Replica, owners: owners, informed: informed}},
		&programRoutes{replica: control.Replica, commands: commands},
		&jobRoutes{replica: control.Replica, commands: commands, nodes: s.keyNodes},
		&keyQueryRoutes{replica: control.Replica, nodes: s.keyNodes, gatherer: keysql.NewGatherer()},
		&erasureRoutes{replica: control.Replica, commands: commands, nodes: s.keyNodes, archive: s.archive, lives: lives, owners: owners},
		s.archive, &archiveSettingRoutes{replica: control.Replica, commands: commands, nodes: s.keyNodes, server: s},
		&drillRoutes{nodes: s.keyNodes},
		&keyListRoutes{replica: control.Replica, nodes: s.keyNodes, hosts: hosts},
		&keyChangeRoutes{nodes: s.keyNodes, lives: lives, owners: owners, history: keyHistory{commands: commands, logger: logger}},
		&keyCreationRoutes{replica: control.Replica, nodes: s.keyNodes, hosts: hosts, creator: keycreator.New(control.Replica, control.Proposer)},
		&keyConditionRoutes{replica: control.Replica, beats: control.Beats, hosts: hosts, nodes: s.keyNodes},
		&keyProgramRoutes{replica: control.Replica, nodes: s.keyNodes, owners: owners, history: keyHistory{commands: commands, logger: logger}},
		&restoreRoutes{replica: control.Replica, nodes: s.keyNodes, owners: owners, history: keyHistory{commands: commands, logger: logger}},
		&tokenRoutes{replica: control.Replica, commands: commands},
		&alarmRoutes{beats: control.Beats},
		&loadRoutes{replica: control.Replica, beats: control.Beats},
		&rosterRoutes{replica: control.Replica, roster: control.Roster},
		&targetRoutes{replica: control.Replica, services: s.services, members: control.Members, roster: control.Roster},
		&commitCheckRoutes{commit: config.CheckCommit},
		&memberRoutes{members: control.Members, feed: s.members},
		&snapshotRoutes{server: s, replica: control.Replica, proposer: control.Proposer, commands: commands, decoders: make(chan struct{}, decodersMax)},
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

package httpapi

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/controlplane/internal/issuer"
	"github.com/stead-io/stead/internal/access"
	"github.com/stead-io/stead/internal/console"
	"github.com/stead-io/stead/internal/control/planner"
	"github.com/stead-io/stead/internal/http/pageguard"
	"github.com/stead-io/stead/internal/reach"
)

// Limits of the HTTP server.
const (
	readHeaderTimeout = 5 * time.Second
	readTimeout       = 15 * time.Second
	idleTimeout       = 2 * time.Minute
	headerMax         = 256 << 10 // so large that handlers can refuse a long key with a proper problem
	// Limit (cluster): the body of a request to the control API.
	bodyMax = 1 << 20
)

// Config configures the API.
type Config struct {
	Control Control
	// Services has all services of the cluster. Nil means that this one is alone.
	Services Services
	// First is the API of the first service, if this one is for another. The two share what a member has only once.
	First *Server
	// HTTP is the client for requests to the leader.
	HTTP *http.Client
	// Security protects the connections to nodes, which the member asks about keys.
	Security transport.Security
	// Monitor finds the nodes that do not respond to the member. It may be nil.
	Monitor *reach.Monitor
	// Collectors export the metrics of the service's other parts, and MemberCollectors those of the parts that belong to no service.
	Collectors, MemberCollectors []prometheus.Collector
	// Identified: clients have certificates, which the listener verifies. Tokens are accepted in addition. With neither, every
	// client may do everything.
	Identified bool
	Tokens     *access.Tokens
	// Replace says how long a node must be down before others get its slots.
	Replace planner.ReplaceTimes
	// CheckCommit commits a log entry that changes nothing. It may be nil.
	CheckCommit func(context.Context) error
	// Issuer says how hosts get certificates.
	Issuer issuer.Config
	// Zone is that of the members' DNS, if they serve one. Tokens cannot list its names.
	Zone   string
	Logger *slog.Logger
}

// Server serves the control API of one service. It authorizes each request and gets it to the right member; the groups in routes.go handle
// it. The Server of the first service gets all requests, and passes on those for the others.
type Server struct {
	control  Control
	replica  Replica
	first    *Server // may be this one
	services Services
	handler  http.Handler
	// The APIs of other services use these groups.
	proxies  *proxyRoutes
	commands *commandWriter
	zone     string // in lower case, without a final dot
	routes   []route
	auth     *authenticator
	forward  *forwarder
	metrics  *metrics
	logger   *slog.Logger
	http     *http.Server

	// These publish to the clients that wait, while Run is running.
	ring        *fanout
	slots       *fanout
	members     *memberFeed
	overviews   *overviewFeed
	subscribers streamLimit

	roster   *rosterFollower
	keyNodes *keyNodes
	archive  *archiveRoutes
	pages    pageguard.Guard
}

// New returns a server. Long-polls get a response only while Run is running.
func New(config Config) *Server {
	control := config.Control
	s := &Server{
		control: control, replica: control.Replica, first: config.First, services: config.Services, logger: config.Logger,
		zone:    strings.ToLower(strings.TrimSuffix(config.Zone, ".")),
		auth:    &authenticator{identified: config.Identified, tokens: config.Tokens},
		forward: &forwarder{replica: control.Replica, http: config.HTTP, noTimeout: withoutTimeout(config.HTTP), identified: config.Identified},
		ring:    newFanout(control.Replica, ringFeed),
		slots:   newFanout(control.Replica, slotFeed),
	}
	if s.services == nil {
		s.services = alone{control.Replica}
	}
	if s.first == nil {
		s.first, s.members = s, newMemberFeed(control.Replica, control.Members)
		s.metrics = &metrics{memberMetrics: newMemberMetrics(control, config.MemberCollectors)}
		s.subscribers = newSubscribers(s.metrics.member)
	} else {
		s.members, s.metrics, s.subscribers = s.first.members, &metrics{memberMetrics: s.first.metrics.memberMetrics}, s.first.subscribers
	}
	s.roster = &rosterFollower{replica: control.Replica, members: control.Members, roster: control.Roster, forward: s.forward, logger: config.Logger}
	s.keyNodes = newKeyNodes(control.Replica, config.Security, config.Monitor)
	s.archive = &archiveRoutes{replica: control.Replica, proposer: control.Proposer, logger: config.Logger, drilled: make(chan struct{}, 1)}
	s.pages = newPageGuard(s.auth, control.Members)
	s.metrics.registerService(control, s.ring, s.slots, append(config.Collectors, archiveCollector{s.archive}))
	s.attachGroups(config)
	s.handler = s.ownHandler()
	s.http = &http.Server{
		Handler:           http.HandlerFunc(s.dispatch),
		ReadHeaderTimeout: readHeaderTimeout,
		ReadTimeout:       readTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    headerMax,
		ErrorLog:          slog.NewLogLogger(config.Logger.Handler(), slog.LevelDebug),
	}
	return s
}

// HTTP returns the server to run on the member's listener.
func (s *Server) HTTP() *http.Server { return s.http }

// Run publishes the ring and the slots to long-polls, and overviews to streams, until ctx ends. Then it ends all of them.
func (s *Server) Run(ctx context.Context) {
	var publishing sync.WaitGroup
	publishing.Go(func() { s.slots.run(ctx) })
	if s.first == s {
		publishing.Go(func() { s.members.run(ctx) })
	}
	publishing.Go(func() { s.overviews.run(ctx) })
	publishing.Go(func() { s.archive.recordDrills(ctx) })
	s.ring.run(ctx)
	publishing.Wait()
	s.keyNodes.client.Close()
}

// FollowRoster copies the leader's roster to this member until ctx ends. Without a leader the last one stays.
func (s *Server) FollowRoster(ctx context.Context) { s.roster.run(ctx) }

func (s *Server) ownHandler() http.Handler {
	byPath := make(map[string]map[string]http.Handler)
	for _, route := range s.routes {
		if byPath[route.path] == nil {
			byPath[route.path] = make(map[string]http.Handler)
		}
		byPath[route.path][route.method] = s.metrics.measure(route.path, s.serve(route))
	}
	mux := http.NewServeMux()
	for path, methods := range byPath {
		mux.Handle(path, methodSwitch(methods))
	}
	mux.Handle("/livez", probe(livez))
	mux.Handle("/readyz", probe(s.readyz))
	mux.Handle("/metrics", methodSwitch(map[string]http.Handler{
		"GET": s.auth.wrap("/metrics", http.HandlerFunc(s.showMetrics)),
	}))
	mux.Handle(console.Path, console.Handler())
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if startsConsole(r) {
			w.Header().Set("Location", strings.TrimPrefix(console.Path, "/")) // relative, for servers that add a prefix to paths
			w.WriteHeader(http.StatusSeeOther)
			return
		}
		problem := api.NewProblem(api.CodeNotFound, "%s is not a path of the control API", api.Truncate(r.URL.Path))
		if r.URL.Path == "/" {
			problem = problem.WithNext("the console is at %s, and the API below /v1/, as in /v1/cluster", console.Path)
		}
		problem.WriteTo(w)
	})
	return s.screen(mux)
}

// startsConsole reports whether a request is that of a person who has typed this member's address into a browser.
func startsConsole(r *http.Request) bool {
	return r.URL.Path == "/" && r.Method == http.MethodGet && strings.Contains(r.Header.Get("Accept"), "text/html")
}

// probe serves a balancer's check. HAProxy checks with OPTIONS.
func probe(handler http.HandlerFunc) http.Handler {
	return methodSwitch(map[string]http.Handler{"GET": handler, "OPTIONS": handler})
}

// methodSwitch calls the handler of a request's method, and responds with 405 to other methods.
func methodSwitch(methods map[string]http.Handler) http.Handler {
	var allowed []string
	for method := range methods {
		allowed = append(allowed, method)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		method := r.Method
		if method == http.MethodHead {
			method = http.MethodGet
		}
		if handler, known := methods[method]; known {
			handler.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Allow", strings.Join(allowed, ", "))
		api.NewProblem(api.CodeMethodNotAllowed, "%s allows %s", api.Truncate(r.URL.Path), strings.Join(allowed, ", ")).WriteTo(w)
	})
}

// screen refuses the pages of other sites, and requests that are for a node. Such pages must not learn the cluster's id, by which nodes
// know a proxy.
func (s *Server) screen(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		problem := s.pages.Check(r)
		if problem == nil {
			s.setHeaders(w.Header())
		}
		if r.Header.Get(api.HeaderNode) != "" { // from a proxy; the node's address now leads here
			w.Header().Set(api.HeaderNode, string(s.replica.ID()))
			problem = api.NewProblem(api.CodeWrongNode, "this is member %s of the control plane", s.replica.ID())
		}
		if problem != nil {
			problem.WriteTo(w)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// setHeaders adds the cluster, the service, the log index and the leader to a response. The cluster is empty while it is not known.
func (s *Server) setHeaders(header http.Header) {
	known := s.replica.KnowsCluster() // before State, which may change
	state := s.replica.State()
	header.Set(api.HeaderCluster, "")
	if known {
		header.Set(api.HeaderCluster, string(state.Cluster))
	}
	header.Set(api.HeaderService, s.label())
	header.Set(api.HeaderIndex, strconv.FormatUint(state.Index, 10))
	header.Set(api.HeaderLeader, string(s.replica.Leader()))
}

// serve handles a request on the right member, and writes the error if there is one.
func (s *Server) serve(route route) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body := &trackedBody{ReadCloser: r.Body}
		r.Body = body
		err := limitBody(route.path, w, r)
		if err == nil {
			err = s.response(route, w, r)
		}
		if err != nil || route.path == snapshotPath { // a forwarded snapshot may have an early response, too
			drainBody(route.path, w, r, body)
		}
		if err == nil {
			return
		}
		var problem *api.Problem
		if !errors.As(err, &problem) {
			s.logger.Error("request failed", "method", r.Method, "path", r.URL.Path, "error", err)
			problem = api.NewProblem(api.CodeInternal, "%s %s failed", r.Method, api.Truncate(r.URL.Path))
		}
		if route.method == http.MethodPost && route.path == nodesPath {
			problem = adviseRefused(problem)
		}
		writeProblem(w, problem)
	})
}

func (s *Server) response(route route, w http.ResponseWriter, r *http.Request) error {
	r, problem := s.auth.authorize(Endpoint{route.method, route.path}, r)
	if problem != nil {
		return problem
	}
	w = s.auth.whileKnown(w, r)
	if problem := checkQuery(r); problem != nil {
		return problem
	}
	if problem := s.checkCluster(r); problem != nil {
		return problem
	}
	consistency := r.URL.Query().Get("consistency")
	switch consistency {
	case "", "default", "stale", "linearizable":
	default:
		return api.NewProblem(api.CodeInvalid, "%q is not stale, default or linearizable", api.Truncate(consistency)).InField("consistency")
	}
	if _, isKept := keptTokenOf(r); isKept { // see confirmToken
		route.at = onLeader
	}
	leaderless := route.at == onLeaderOrStale || route.at == onLeaderOrAlone
	switch {
	case route.at == anyMember && consistency != "linearizable" || leaderless && consistency == "stale":
		return s.perform(route, consistency, w, r)
	case route.at == onLeaderOrAlone && consistency != "linearizable":
		if err := s.lead(route, consistency, w, r); api.CodeOf(err) != api.CodeNoLeader {
			return err
		}
		return s.perform(route, "stale", w, r)
	case route.at == anyMember || route.at == onLeaderNow:
		return s.lead(route, consistency, w, r)
	default:
		return s.leadWithRetry(route, consistency, w, r)
	}
}

// checkCluster refuses a request that names another cluster: the client's address for a member now leads here.
func (s *Server) checkCluster(r *http.Request) *api.Problem {
	meant := api.ClusterID(r.Header.Get(api.HeaderCluster))
	if meant == "" || !s.replica.KnowsCluster() {
		return nil
	}
	own := s.replica.State().Cluster
	if meant == own {
		return nil
	}
	return api.NewProblem(api.CodeWrongCluster, "the request is for cluster %s, this is cluster %s", api.Truncate(string(meant)), own)
}

// lead performs a request here if this member is the leader, and otherwise forwards it.
func (s *Server) lead(route route, consistency string, w http.ResponseWriter, r *http.Request) error {
	if !s.replica.IsLeader() {
		return s.forward.forward(w, r)
	}
	return s.perform(route, consistency, w, r)
}

// perform performs a request on this member.
func (s *Server) perform(route route, consistency string, w http.ResponseWriter, r *http.Request) error {
	withoutCluster := route.path == "/v1/peers" || route.path == whoamiPath
	if !withoutCluster && (s.replica.State().Cluster == "" || consistency != "stale" && !s.replica.KnowsCluster()) {
		return api.NewProblem(api.CodeNoLeader, "this member does not know the cluster yet: it is not founded, or the member has not caught up")
	}
	if problem := s.checkCluster(r); problem != nil { // this member may have learned its cluster since the request came
		return problem
	}
	if problem := s.checkCaller(r); problem != nil && !withoutCluster {
		return problem
	}
	r, err := confirmToken(s.replica, s.zone, Endpoint{route.method, route.path}, r)
	if err != nil {
		return err
	}
	r, problem := withConditions(r)
	if problem != nil {
		return problem
	}
	if consistency == "linearizable" && route.method == http.MethodGet {
		if err := s.replica.Linearize(r.Context()); err != nil {
			return err
		}
	}
	return route.handle(w, r)
}

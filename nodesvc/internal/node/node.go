package node

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/random"
	"github.com/stead-io/stead/nodesvc/internal/archiving"
	"github.com/stead-io/stead/nodesvc/internal/direct/public"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/health"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
	"github.com/stead-io/stead/nodesvc/internal/node/controlclient"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
	"github.com/stead-io/stead/nodesvc/internal/node/knownring"
	"github.com/stead-io/stead/nodesvc/internal/node/lifecycle"
	"github.com/stead-io/stead/nodesvc/internal/node/membership"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeapi"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
	"github.com/stead-io/stead/nodesvc/internal/node/slotaccess"
)

// Node composes the parts of a node. Its methods, and those of the parts, are safe for concurrent use.
type Node struct {
	Access       *slotaccess.Access // updates, reads and holds
	Requests     *guard.Guard       // requests of proxies
	Origins      *guard.Origins     // which requests have made an update
	API          *nodeapi.Routes    // requests of operators and other nodes
	Alarms       *keyalarms.Alarms
	AlarmSender  *guard.AlarmSender
	Keys         *keyops.Operations
	Restrictions *limits.Restrictions // limits, suspensions and releases
	Limiter      *limits.Limiter
	Membership   *membership.Membership // registration and heartbeats
	Cluster      *controlclient.Cluster // other calls to the control plane

	config       Config
	logger       *slog.Logger
	dir          *datadir.Dir
	registration api.Registration
	control      controlclient.Plane
	closeControl func() // closes the client that Open created, if any

	closeResolver func()         // stops looking up the names of other nodes
	public        *public.Server // nil: clients reach the node only through proxies

	life      *lifecycle.Lifecycle
	health    *health.Service
	canary    *health.Canary
	stats     guard.Counters
	limits    *limits.Source
	slots     *nodeslots.Slots
	rings     *knownring.Follower
	responder *guard.Responder
	archive   *archiving.Agent

	leaveOnce sync.Once
	leaveErr  error
	closeOnce sync.Once
	closeErr  error

	stop    context.CancelFunc
	running sync.WaitGroup
}

// Open locks the data directory and starts the node, see nodesvc.Open.
func Open(config Config) (*Node, error) {
	if err := config.Validate(); err != nil {
		return nil, fmt.Errorf("cannot open node: %w", err)
	}
	if config.openEngine == nil {
		config.openEngine = nodeslots.OpenEngine
	}
	n := &Node{config: config, logger: config.logger()}
	buckets, err := archiving.NewBuckets(config.Archive.KeyFile, config.Archive.CredentialsFile, config.Archive.UsesMetadata)
	if err != nil {
		return nil, fmt.Errorf("cannot open node: %w", err)
	}
	if n.control, n.closeControl, err = config.connect(n.logger); err != nil {
		return nil, err
	}
	dir, err := config.openDir()
	if err != nil {
		n.closeControl()
		return nil, err
	}
	n.dir = dir
	if n.public, err = config.listenPublic(n.logger); err != nil {
		n.closeControl()
		dir.Close()
		return nil, fmt.Errorf("cannot serve clients: %w", err)
	}
	n.config.Security, n.closeResolver = config.Security.ForService(n.serviceSettings).WithResolver()
	n.registration = config.registration()
	if n.public != nil {
		n.registration.PublicAddress = n.public.Address
	}
	n.registration.StoreID = dir.Identity.StoreID
	n.registration.Boot = dir.Identity.Boot
	n.registration.Nonce = random.Hex(16)
	n.newParts(buckets)
	n.start()
	return n, nil
}

// logger returns the node's logger, which is never nil.
func (c Config) logger() *slog.Logger {
	return cmp.Or(c.Logger, slog.New(slog.DiscardHandler)).With("node", c.ID)
}

// connect creates a client of the control plane, unless the configuration has one. The function closes what it has created.
func (c Config) connect(logger *slog.Logger) (controlclient.Plane, func(), error) {
	if c.ControlPlane != nil {
		return controlclient.Complete(c.ControlPlane), func() {}, nil
	}
	control, err := client.New(client.Config{
		Members:  c.Control,
		Service:  c.ServiceName,
		Security: c.Security,
		Token:    c.Token,
		Actor:    "node " + string(c.ID),
		Logger:   logger,
	})
	if err != nil {
		return nil, nil, err
	}
	control.FollowMembers(c.DataDir)
	return control, control.Close, nil
}

// Members returns the addresses with which another client of the node's control plane should begin. Those in Config.Control may have
// been replaced.
func (n *Node) Members() []string {
	if addresses := n.control.Addresses(); len(addresses) > 0 {
		return addresses
	}
	return n.config.Control
}

// openDir opens the data directory, if it is one for this node.
func (c Config) openDir() (*datadir.Dir, error) {
	layout := datadir.LayoutPlain
	if c.Service != nil {
		layout = datadir.LayoutSlots
	}
	dir, err := datadir.Open(c.DataDir, c.ID, layout)
	if err != nil {
		return nil, err
	}
	if err := dir.CheckKind(c.kind()); err != nil {
		dir.Close()
		return nil, err
	}
	return dir, nil
}

// start starts all goroutines of the node; Close stops them.
func (n *Node) start() {
	ctx, stop := context.WithCancel(context.Background())
	n.stop = stop
	layout, hasHadRing := n.dir.StoredLayout()
	if hasHadRing {
		ctx = client.WithCluster(ctx, layout.Cluster)
	}
	var savedVersion api.Version
	if n.config.savesRings() {
		saved := n.rings.SavedRing() // read before the watch below replaces it
		n.slots.Ring.SetFormer(saved)
		if saved != nil {
			n.limits.Load()
			savedVersion, hasHadRing = saved.Table.Version, true
		}
		n.running.Go(func() { n.rings.StartFromSavedRing(ctx, saved) })
		n.running.Go(func() { n.rings.SaveRings(ctx) })
	}
	if n.config.ServiceName != "" && !hasHadRing {
		n.running.Go(func() { n.failIfServiceUnknown(ctx) })
	}
	memberCtx := n.Membership.Begin(ctx, savedVersion)
	n.rings.BeforeFirst = func(view *ring.View) { n.limits.Fetch(ctx, view) }
	n.running.Go(func() { _ = n.control.Watch(ctx, nil, n.rings.Update) })
	n.running.Go(func() { n.awaitAdmission(ctx) })
	n.running.Go(func() { n.health.Run(ctx, api.NodeBeatInterval) })
	n.running.Go(func() { n.canary.Run(ctx) })
	if n.config.Service != nil {
		n.running.Go(func() { n.runSlots(ctx) })
		n.running.Go(func() { n.archive.Run(ctx) })
	}
	n.running.Go(func() {
		if err := n.Membership.Run(memberCtx); err != nil {
			n.life.Fail(err)
		}
	})
}

// Ready returns nil if the node can serve requests now, and otherwise the reason why not. Use it for readiness checks.
func (n *Node) Ready() *api.Problem {
	if n.life.Gate.IsClosed() {
		return endpoint.Draining()
	}
	if n.View() == nil {
		return endpoint.NoRing()
	}
	if n.slots.IsOpening() {
		return n.slots.NotOpenYet()
	}
	if reason := n.unhealthyReason(time.Now()); reason != "" {
		return api.NewProblem(api.CodeServiceUnhealthy, "%s", reason)
	}
	return nil
}

// unhealthyReason returns why the node must not count as alive now: its service or its disk does not work. "" means
// that it may.
func (n *Node) unhealthyReason(now time.Time) string {
	if reason := n.health.FailureReason(now); reason != "" {
		return reason
	}
	return n.canary.FailureReason(now)
}

// Done returns a channel that is closed when the node has failed for good. Err then returns the reason. The process
// should exit and be started again.
func (n *Node) Done() <-chan struct{} { return n.life.Failure.Failed() }

// Err returns why the node has failed, or nil if it has not.
func (n *Node) Err() error { return n.life.Failure.Err() }

// canaryOf returns the function that checks the node's disk, or nil if the node has none.
func (c Config) canaryOf(dir *datadir.Dir) func() error {
	switch {
	case dir.Path == "":
		return nil
	case c.canaryWrite != nil:
		return c.canaryWrite
	default:
		return dir.WriteCanary
	}
}

package nodesvc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/random"
	"github.com/stead-io/stead/nodesvc/internal/archiving"
	"github.com/stead-io/stead/nodesvc/internal/controlclient"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/health"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
	"github.com/stead-io/stead/nodesvc/internal/public"
)

// Node makes this process a node of the cluster. Its methods are safe for concurrent use.
type Node struct {
	config       Config
	logger       *slog.Logger
	dir          *dataDir
	registration api.Registration
	control      controlclient.Plane
	closeControl func() // closes the client that Open created, if any

	closeResolver func()         // stops looking up the names of other nodes
	public        *public.Server // nil: clients reach the node only through proxies

	life         *lifecycle
	health       *health.Service
	canary       *health.Canary
	stats        counters
	clock        requestClock
	restrictions *limits.Restrictions
	limiter      *limits.Limiter
	limits       *limits.Source

	slots       *nodeSlots
	rings       *ringFollower
	membership  *membership
	responder   *responder
	guard       *guard
	holder      *slotHolder
	alarms      *keyalarms.Alarms
	alarmSender *alarmSender
	jobs        *jobRoutes
	keys        *keyops.Operations
	archive     *archiving.Agent
	origins     origins

	leaveOnce sync.Once
	leaveErr  error
	closeOnce sync.Once
	closeErr  error

	stop    context.CancelFunc
	running sync.WaitGroup
}

// Open locks the data directory and starts the node. In the background the node watches the ring, registers as soon
// as the service is healthy, and sends heartbeats. Open does not wait for the control plane, which may be
// unreachable.
//
// If the control plane refuses the node for good, or the node fails later, Done is closed and Err returns the reason.
func Open(config Config) (*Node, error) {
	if err := config.Validate(); err != nil {
		return nil, fmt.Errorf("cannot open node: %w", err)
	}
	if config.openEngine == nil {
		config.openEngine = openEngine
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
		dir.close()
		return nil, fmt.Errorf("cannot serve clients: %w", err)
	}
	n.config.Security, n.closeResolver = config.Security.WithResolver()
	n.registration = config.registration()
	if n.public != nil {
		n.registration.PublicAddress = n.public.Address
	}
	n.registration.StoreID = dir.identity.StoreID
	n.registration.Boot = dir.identity.Boot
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
	if n.config.ControlPlane != nil {
		return n.config.Control
	}
	return n.control.Addresses()
}

// openDir opens the data directory, if it is one for this node.
func (c Config) openDir() (*dataDir, error) {
	layout := layoutPlain
	if c.Service != nil {
		layout = layoutSlots
	}
	dir, err := openDir(c.DataDir, c.ID, layout)
	if err != nil {
		return nil, err
	}
	if err := dir.checkKind(c.kind()); err != nil {
		dir.close()
		return nil, err
	}
	return dir, nil
}

// newParts creates the parts of a node that has its data directory, and connects them.
func (n *Node) newParts(buckets *archiving.Buckets) {
	n.life, n.clock = newLifecycle(), newRequestClock()
	n.health, n.canary = health.NewService(n.config.Healthy, n.config.TTL), health.NewCanary(n.canaryWrite(), n.config.TTL)
	n.slots = newNodeSlots(newRingHolder(n.config.ID), n.config.Service, newParking(n.config))
	n.newLimits()
	n.rings = &ringFollower{
		config: n.config, ring: n.slots.ring, dir: n.dir, arrived: make(chan struct{}), life: n.life, logger: n.logger,
	}
	n.membership = n.newMembership()
	n.rings.newGeneration = n.membership.wake
	n.responder = &responder{id: n.config.ID, slots: n.slots, dir: n.dir, stats: &n.stats, logger: n.logger}
	n.guard = &guard{
		slots: n.slots, life: n.life, clock: &n.clock, public: n.public, parkWait: n.config.ParkWait,
		responder: n.responder, stats: &n.stats, restrictions: n.restrictions, limiter: n.limiter,
	}
	n.holder = &slotHolder{slots: n.slots, life: n.life}
	n.alarms = n.newAlarms()
	n.alarmSender = &alarmSender{
		slots: n.slots, site: &n.membership.site, health: n.health, restrictions: n.restrictions, responder: n.responder, stats: &n.stats, logger: n.logger,
	}
	n.keys = n.newKeyOperations()
	n.archive = n.newArchiveAgent(buckets)
	n.membership.alarms.Alarms, n.membership.archive = n.alarms, n.archive
	n.jobs = &jobRoutes{slots: n.slots, life: n.life, membership: n.membership, sender: n.alarmSender, restorer: n.archive.JobRestorer()}
}

func (n *Node) newMembership() *membership {
	m := &membership{
		control:      n.control,
		registration: n.registration,
		dir:          n.dir,
		slots:        n.slots,
		unhealthy:    n.unhealthyReason,
		accepted:     n.recordKind,
		lost:         newLostPeers(),
		limits:       n.limits,
		enforces:     n.enforcement(),
		meter:        n.limiter.Meter,
		files:        filesReport{read: n.config.Files},
		programs:     n.config.Programs,
		stats:        &n.stats,
		logger:       n.logger,
		conditions:   []<-chan struct{}{n.rings.arrived, n.health.FirstSuccess()},
		failed:       n.life.failure.Failed(),
		erasures:     make(chan struct{}, 1),
		wakeUps:      make(chan struct{}, 1),
		leaving:      make(chan struct{}),
		stopped:      make(chan struct{}),
	}
	if n.config.Service != nil {
		m.conditions = append(m.conditions, n.slots.ready)
	}
	return m
}

// start starts all goroutines of the node; Close stops them.
func (n *Node) start() {
	ctx, stop := context.WithCancel(context.Background())
	n.stop = stop
	if layout, known := n.dir.storedLayout(); known {
		ctx = client.WithCluster(ctx, layout.Cluster)
	}
	memberCtx, abort := context.WithCancel(ctx)
	n.membership.abort = abort
	if n.config.savesRings() {
		saved := n.rings.savedRing() // read before the watch below replaces it
		n.slots.ring.setFormer(saved)
		if saved != nil {
			n.limits.Load()
			n.membership.older.saved = saved.Table.Version
		}
		n.running.Go(func() { n.rings.startFromSavedRing(ctx, saved) })
		n.running.Go(func() { n.rings.saveRings(ctx) })
	}
	n.rings.beforeFirst = func(view *ring.View) { n.limits.Fetch(ctx, view) }
	n.running.Go(func() { _ = n.control.Watch(ctx, nil, n.rings.update) })
	n.running.Go(func() { n.health.Run(ctx, api.NodeBeatInterval) })
	n.running.Go(func() { n.canary.Run(ctx) })
	if n.config.Service != nil {
		n.running.Go(func() { n.runSlots(ctx) })
		n.running.Go(func() { n.archive.Run(ctx) })
	}
	n.running.Go(func() {
		if err := n.membership.run(memberCtx); err != nil {
			n.life.fail(err)
		}
	})
}

// ID returns the node's id.
func (n *Node) ID() api.NodeID { return n.config.ID }

// View returns the newest ring that the node knows, or nil if it has received none yet.
func (n *Node) View() *ring.View { return n.slots.view() }

// Level returns the cluster's level, as far as the node knows it. It is 0 until the node has registered.
func (n *Node) Level() int { return int(n.membership.level.Load()) }

// IsRegistered reports whether the control plane has accepted the node since it was opened.
func (n *Node) IsRegistered() bool { return n.membership.current.Load() != nil }

// Owns reports whether the node serves the slot, as far as it knows. Only Update and Read make certain.
func (n *Node) Owns(slot api.Slot) bool { return n.slots.serves(slot) }

// SlotInfo is a slot that the node serves.
type SlotInfo struct {
	Slot  api.Slot  `json:"slot"`
	Epoch api.Epoch `json:"epoch"`
}

// Slots returns the slots that the node serves, in ascending order.
func (n *Node) Slots() []SlotInfo {
	slots := []SlotInfo{}
	view := n.View()
	if view == nil {
		return slots
	}
	for i := range view.Table.Bits.Slots() {
		slot := api.Slot(i)
		if epoch, serves := n.Epoch(slot); serves {
			slots = append(slots, SlotInfo{Slot: slot, Epoch: epoch})
		}
	}
	return slots
}

// Ready returns nil if the node can serve requests now, and otherwise the reason why not. Use it for readiness checks.
func (n *Node) Ready() *api.Problem {
	if n.life.gate.isClosed() {
		return endpoint.Draining()
	}
	if n.View() == nil {
		return endpoint.NoRing()
	}
	if n.slots.isOpening() {
		return n.slots.notOpenYet()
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

// canaryWrite returns the function that checks the node's disk, or nil if the node has none.
func (n *Node) canaryWrite() func() error {
	switch {
	case n.dir.path == "":
		return nil
	case n.config.canaryWrite != nil:
		return n.config.canaryWrite
	default:
		return n.dir.writeCanary
	}
}

// Done returns a channel that is closed when the node has failed for good. Err then returns the reason. The process
// should exit and be started again.
func (n *Node) Done() <-chan struct{} { return n.life.failure.Failed() }

// Err returns why the node has failed, or nil if it has not.
func (n *Node) Err() error { return n.life.failure.Err() }

// Close calls Leave if that has not been called, stops everything that Open started, and unlocks the data directory.
// Once it has returned nil, the node no longer calls the Service. It returns an error if ctx ends before all of this
// is done.
func (n *Node) Close(ctx context.Context) error {
	n.closeOnce.Do(func() { n.closeErr = n.close(ctx) })
	return n.closeErr
}

func (n *Node) close(ctx context.Context) error {
	left := n.Leave(ctx)
	n.public.Close(ctx)
	n.stop()
	stopped := make(chan error, 1)
	go func() {
		n.running.Wait()
		opened := n.slots.opened.Load()
		closed := errors.Join(n.closeSlots(opened), n.releaseIfRebuilt(opened))
		n.keys.Close()
		n.archive.Close()
		n.closeControl()
		n.closeResolver()
		n.dir.close()
		stopped <- closed
	}()
	select {
	case closed := <-stopped:
		return errors.Join(left, closed)
	case <-ctx.Done():
		return fmt.Errorf("cannot close node %s in time: %w", n.config.ID, ctx.Err())
	}
}

// closeSlots closes the slots, if they were opened. It returns no error if the node had failed before: Err has that.
func (n *Node) closeSlots(opened *openedSlots) error {
	if opened == nil {
		return nil
	}
	if err := opened.close(); err != nil && n.Err() == nil {
		return fmt.Errorf("cannot close slots: %w", err)
	}
	return nil
}

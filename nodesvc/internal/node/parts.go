package node

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/pageguard"
	"github.com/stead-io/stead/nodesvc/internal/archiving"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/health"
	"github.com/stead-io/stead/nodesvc/internal/node/controlclient"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
	"github.com/stead-io/stead/nodesvc/internal/node/knownring"
	"github.com/stead-io/stead/nodesvc/internal/node/lifecycle"
	"github.com/stead-io/stead/nodesvc/internal/node/membership"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeapi"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
	"github.com/stead-io/stead/nodesvc/internal/node/slotaccess"
)

// newParts creates the parts of a node that has its data directory, and connects them.
func (n *Node) newParts(buckets *archiving.Buckets) {
	n.life = lifecycle.New()
	n.health, n.canary = health.NewService(n.config.Healthy, n.config.TTL), health.NewCanary(n.config.canaryOf(n.dir), n.config.TTL)
	n.slots = nodeslots.New(knownring.NewHolder(n.config.ID), n.config.Service, nodeslots.NewParking(n.config.Service != nil, n.config.ParkedMax))
	n.newLimits()
	n.rings = &knownring.Follower{
		Ring: n.slots.Ring, Dir: n.dir, Arrived: make(chan struct{}), Check: n.config.checkService, Life: n.life, Logger: n.logger,
	}
	if n.config.Service != nil {
		n.rings.Resolve = n.config.Security.Resolver.Prepare
	}
	n.Membership = membership.New(n.membershipConfig())
	n.Cluster = &controlclient.Cluster{
		ID: n.config.ID, Control: n.control, Slots: n.slots, Life: n.life, Restrictions: n.Restrictions, DrainWait: n.config.DrainWait,
		IsRegistered: n.Membership.IsRegistered, HasDomains: n.Membership.HasDomains,
	}
	n.rings.NewGeneration = n.Membership.Wake
	n.responder = &guard.Responder{ID: n.config.ID, Slots: n.slots, Dir: n.dir, Stats: &n.stats, Logger: n.logger}
	n.Requests = &guard.Guard{
		Slots: n.slots, Life: n.life, Clock: new(guard.NewClock()), Public: n.public, Pages: pageguard.At(n.config.Advertise), ParkWait: n.config.ParkWait,
		Responder: n.responder, Stats: &n.stats, Restrictions: n.Restrictions, Limiter: n.Limiter, Trusts: n.config.Security.Trusts,
	}
	n.Access = &slotaccess.Access{Slots: n.slots, Life: n.life, Restrictions: n.Restrictions, IsSidecar: n.config.AroundKeyChange != nil}
	n.Alarms = n.newAlarms()
	n.AlarmSender = &guard.AlarmSender{
		Slots: n.slots, Site: &n.Membership.Site, Health: n.health, Restrictions: n.Restrictions, Responder: n.responder, Stats: &n.stats, Logger: n.logger,
	}
	n.Keys = n.newKeyOperations()
	n.archive = n.newArchiveAgent(buckets)
	n.Membership.Attach(n.Alarms, n.archive)
	n.Origins = &guard.Origins{IsArchived: n.archive.IsEnabled}
	n.API = n.newAPI()
}

func (n *Node) newAPI() *nodeapi.Routes {
	jobs := &nodeapi.Jobs{Slots: n.slots, Life: n.life, Restrictions: n.Restrictions, Sender: n.AlarmSender, Restorer: n.archive.JobRestorer()}
	return &nodeapi.Routes{
		Slots: n.slots, Life: n.life, Guard: n.Requests, Responder: n.responder, Logger: n.logger,
		Alarms: n.Alarms, AllowsVisitors: n.config.kind() == api.KindKV,
		KeyRoutes:     func() []endpoint.KeyRoute { return slices.Concat(n.Keys.Routes(), n.archive.Routes(), jobs.Routes()) },
		AroundRestore: n.config.AroundRestore, BeforeRestore: n.config.BeforeRestore,
	}
}

func (n *Node) membershipConfig() membership.Config {
	config := membership.Config{
		Control: n.control, Registration: n.registration, DrainWait: n.config.DrainWait, Accepted: n.recordKind, OldData: n.config.oldData(),
		Conditions: []<-chan struct{}{n.rings.Arrived, n.health.FirstSuccess()},
		Dir:        n.dir, Slots: n.slots, Life: n.life, Unhealthy: n.unhealthyReason, Limits: n.limits, Enforces: n.config.enforcement(),
		Served: &n.stats.Served, Meter: n.Limiter.Meter, ReadFiles: n.config.Files, Programs: n.config.Programs, Logger: n.logger,
	}
	if n.config.Service != nil {
		config.Conditions = append(config.Conditions, n.slots.Ready)
	}
	return config
}

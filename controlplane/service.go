package controlplane

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/httpapi"
	"github.com/stead-io/stead/controlplane/internal/issuer"
	"github.com/stead-io/stead/controlplane/internal/webhooks"
	"github.com/stead-io/stead/internal/control/fsm"
)

// service has the parts that a member has once for each service. A new method goes to one of them, or to a new part.
type service struct {
	*shared
	config   Config // the member's, with a Security for the nodes of this service
	logger   *slog.Logger
	local    *localReplica
	proposer *proposer
	beats    *beats
	webhooks *webhooks.Webhooks
	issuer   issuer.Config
	server   *httpapi.Server

	life    context.Context // ends when the service is removed, or the member stops
	end     context.CancelFunc
	running sync.WaitGroup
}

// newService connects the parts of a service, except its API. None of them runs yet.
func newService(all *shared, local *localReplica) (s *service, err error) {
	s = &service{shared: all, config: all.memberConfig, logger: all.memberLogger, local: local, issuer: all.issuerConfig}
	if settings := local.State().Settings; settings.Added {
		s.logger = s.logger.With("service", settings.Service)
	}
	s.config.Security = s.config.Security.ForService(func() api.Settings { return local.State().Settings })
	s.issuer.Memory = new(issuer.Memory)
	s.proposer = &proposer{local: local, policy: s.config.planPolicy(), replanAfter: s.config.electionMax(replanAfterElection), logger: s.logger}
	s.beats = &beats{local: local, nodeCIDRs: s.config.NodeCIDRs, foreignCuts: all.foreignCuts}
	s.webhooks, err = webhooks.New(webhooks.Config{
		URLs: s.config.Webhooks, Key: s.config.WebhookKey, Log: webhookLog{local, s.proposer}, Logger: s.logger,
		Service: func() string { return local.Cluster().Label(local.State()) },
	})
	return s, err
}

// start runs what every member does for a service, until ctx ends or stop is called.
func (s *service) start(ctx context.Context) {
	s.life, s.end = context.WithCancel(ctx)
	s.running.Go(func() { s.server.Run(s.life) })
}

func (s *service) stop() {
	s.end()
	s.running.Wait()
}

func (s *service) apiControl() httpapi.Control {
	return httpapi.Control{
		Replica: s.local, Proposer: s.proposer, Beats: s.beats, Links: s.beats, Roster: s.roster, Members: s.members, Addresses: s.addresses,
		Health: health{name: s.config.Name, local: s.local, snapshots: s.snapshots, webhooks: s.webhooks},
	}
}

// health implements httpapi.Health.
type health struct {
	name      string
	local     *localReplica
	snapshots *snapshotSaver
	webhooks  *webhooks.Webhooks
}

func (h health) Stats(now time.Time) httpapi.MemberStats { return h.local.Stats(now) }
func (h health) Snapshots() api.SnapshotSchedule         { return h.snapshots.Snapshots() }

func (h health) Alarms(now time.Time) []string {
	warnings := h.webhooks.Alarms(now)
	if failure := h.Snapshots().Trouble; failure != "" {
		warnings = append(warnings, fmt.Sprintf("member %s cannot save snapshots: %s", h.name, failure))
	}
	return warnings
}

// leaderView is what the issuer of certificates and the check of owners need of the leader.
type leaderView struct{ of *service }

func (v leaderView) State() *fsm.State                 { return v.of.local.State() }
func (v leaderView) Proxies(now time.Time) []api.Proxy { return v.of.beats.Proxies(now) }
func (v leaderView) Roster() *api.Roster               { return v.of.roster.Roster() }

func (v leaderView) Propose(ctx context.Context, origin fsm.Origin, command fsm.Command) (fsm.Result, error) {
	return v.of.proposer.Propose(ctx, origin, command)
}

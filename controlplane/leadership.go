package controlplane

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/consensus"
	"github.com/stead-io/stead/controlplane/internal/issuer"
	"github.com/stead-io/stead/controlplane/internal/jobdriver"
	"github.com/stead-io/stead/controlplane/internal/keycreator"
	"github.com/stead-io/stead/controlplane/internal/nodeclient"
	"github.com/stead-io/stead/controlplane/internal/ownercheck"
	"github.com/stead-io/stead/internal/control/cuts"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/random"
)

// leadership starts the leaders of all services for each term that this member leads.
type leadership struct {
	*service // the first one
	services *serviceSet
}

// monitorLeadership runs leaderLoop from each election of this member until it loses leadership.
func (s *leadership) monitorLeadership(ctx context.Context, replica *consensus.Replica) {
	var running sync.WaitGroup
	stop := context.CancelFunc(func() {})
	for {
		select {
		case <-ctx.Done():
			stop()
			running.Wait()
			return
		case <-replica.Resigned():
			if !replica.IsLeader() { // otherwise that was in an earlier term
				stop()
			}
		case elected := <-replica.Leadership():
			stop()
			running.Wait()
			if elected {
				var term context.Context
				term, stop = context.WithCancel(ctx)
				running.Go(func() { s.leaderLoop(term, replica) })
			}
		}
	}
}

// leaderLoop leads for one term, which ends with ctx. It first applies everything that earlier leaders committed, and founds the cluster, or
// raises an old one to api.LevelOldest. It then changes the members as they were requested, and leads each service.
func (s *leadership) leaderLoop(ctx context.Context, replica *consensus.Replica) {
	for err := s.establishLeadership(ctx, replica); err != nil; err = s.establishLeadership(ctx, replica) {
		s.logger.Info("cannot act as leader yet", "error", err)
		select {
		case <-ctx.Done():
			return
		case <-time.After(establishRetryDelay):
		}
	}
	s.local.identified.Store(true)
	term, pauses := replica.Term(), &pauseWatch{logger: s.logger, awake: time.Now()}
	s.logger.Info("leading", "term", term, "version", s.local.State().Version().String())
	defer s.logger.Info("no longer leading", "term", term)
	defer s.roster.wake()
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { newMemberReconciler(replica, s.members).run(ctx) })
	running.Go(func() { pauses.watchSuspensions(ctx) })
	running.Go(func() { s.lead(ctx, term, pauses) })
	for led := []*service(nil); ctx.Err() == nil; {
		changed, added := s.local.Changed(), s.services.currentAdded()
		for _, service := range added {
			if !slices.Contains(led, service) {
				running.Go(func() { service.lead(ctx, term, pauses) })
			}
		}
		led = added
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// lead leads a service until the term ends with ctx, or the service is removed:
//
//  1. It starts what runs beside it: jobs, creations and owners of keys, certificates, and webhooks.
//  2. From then on this member accepts the service's beats and writes as the leader (IsLeader).
//  3. It repeats runLeaderTasks: mark nodes up or down, and plan where slots go.
func (s *service) lead(ctx context.Context, term uint64, pauses *pauseWatch) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.life, cancel)()
	l := &leader{config: s.config, local: s.local, proposer: s.proposer, shared: s.shared, logger: s.logger, term: term}
	l.wake = make(chan struct{}, 1)
	l.watchBuilds()
	l.cuts.watch = cuts.NewWatch(s.config.planPolicy().SteadyAfter())
	defer s.foreignCuts.set(s.local.State(), nil)

	nodes := nodeclient.New(s.local, s.config.Security, s.monitor)
	defer nodes.Close()
	var reconciling sync.WaitGroup
	reconciling.Go(func() { jobdriver.Run(ctx, s.local, s.proposer, nodes, s.logger) })
	reconciling.Go(func() { keycreator.Sweep(ctx, s.local, s.proposer, nodes, s.logger) })
	reconciling.Go(func() { ownercheck.Run(ctx, leaderView{s}, nodes, s.logger) })
	reconciling.Go(func() { issuer.Run(ctx, s.issuer, leaderView{s}, s.logger) })
	defer reconciling.Wait()
	defer s.startWebhooks(ctx)() // before the first command is accepted: webhooks start at the current end of the log
	l.probes = newProbes(s.config.Security, func() api.ClusterID { return s.local.State().Cluster }, l.probed, s.logger)
	defer l.probes.stop()
	defer l.connects.Wait()

	l.trackers = newTrackers(s.local.State().Generation, l.knownProxies(), time.Now())
	l.trackers.hasInherited = len(s.local.State().Nodes.List()) > 0
	l.traffic, l.slow.logger, l.pauses = newTrafficWindows(), s.logger, pauses
	defer pauses.cover(l.trackers)()
	s.local.leading.Store(&l.leaderState)
	defer s.local.leading.Store(nil)
	l.repeatTasks(ctx)
}

// establishLeadership waits until every entry of earlier terms is applied. The first leader then founds the cluster. A cluster
// that an old release has stored gets the level that all code outside of the state machine takes for granted.
func (s *leadership) establishLeadership(ctx context.Context, replica *consensus.Replica) error {
	if err := replica.Barrier(); err != nil {
		return err
	}
	oldest := s.config.levelOldest()
	switch state := s.local.State(); {
	case state.Cluster == "":
		return s.found(ctx)
	case state.Level < oldest:
		s.logger.Info("raising the level of a cluster from an earlier release", "from", state.Level, "to", oldest)
		_, err := s.proposer.Propose(ctx, bySystem, fsm.Level{Level: oldest})
		return err
	default:
		return nil
	}
}

func (s *leadership) found(ctx context.Context) error {
	founding := fsm.NewBootstrap(s.config.Settings, commonLevel(s.members.Members()), random.Hex)
	if _, err := s.proposer.Propose(ctx, bySystem, founding); err != nil {
		return err
	}
	s.logger.Info("cluster founded", "cluster", s.local.State().Cluster)
	return nil
}

// commonLevel is the highest level that every member supports.
func commonLevel(members []api.Member) int {
	level := api.LevelSupported
	for _, member := range members {
		level = min(level, member.Level)
	}
	return max(level, api.LevelOldest) // older members take no part
}

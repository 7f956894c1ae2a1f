package controlplane

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/consensus"
	"github.com/stead-io/stead/controlplane/internal/jobdriver"
	"github.com/stead-io/stead/controlplane/internal/keycreator"
	"github.com/stead-io/stead/controlplane/internal/nodeclient"
	"github.com/stead-io/stead/controlplane/internal/webhooks"
	"github.com/stead-io/stead/internal/control/cuts"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/random"
	"github.com/stead-io/stead/internal/reach"
)

// leadership starts a leader for each term that this member leads.
type leadership struct {
	config      Config
	local       *localReplica
	proposer    *proposer
	members     *memberSet
	roster      *rosterHolder
	webhooks    *webhooks.Webhooks
	monitor     *reach.Monitor
	issue       func(context.Context) // gets certificates for listed hosts
	checkOwners func(context.Context, *nodeclient.Client)
	logger      *slog.Logger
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

// leaderLoop leads for one term, which ends with ctx:
//
//  1. It applies everything that earlier leaders committed, and founds the cluster, or raises an old one to api.LevelOldest.
//  2. It starts what runs beside it: changes of membership, jobs, creations and owners of keys, certificates, and webhooks.
//  3. From then on this member accepts beats and writes as the leader (IsLeader).
//  4. It repeats runLeaderTasks: mark nodes up or down, and plan where slots go.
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
	l := &leader{config: s.config, local: s.local, proposer: s.proposer, roster: s.roster, members: s.members, logger: s.logger, term: replica.Term()}
	l.wake = make(chan struct{}, 1)
	l.watchBuilds()
	l.cuts.watch = cuts.NewWatch(s.config.planPolicy().SteadyAfter())
	s.logger.Info("leading", "term", l.term, "version", s.local.State().Version().String())

	nodes := nodeclient.New(s.local, s.config.Security, s.monitor)
	defer nodes.Close()
	var reconciling sync.WaitGroup
	reconciling.Go(func() { newMemberReconciler(replica, s.members).run(ctx) })
	reconciling.Go(func() { jobdriver.Run(ctx, s.local, s.proposer, nodes, s.logger) })
	reconciling.Go(func() { keycreator.Sweep(ctx, s.local, s.proposer, nodes, s.logger) })
	reconciling.Go(func() { s.checkOwners(ctx, nodes) })
	reconciling.Go(func() { s.issue(ctx) })
	defer reconciling.Wait()
	defer s.startWebhooks(ctx)() // before the first command is accepted: webhooks start at the current end of the log
	l.probes = newProbes(s.config.Security, func() api.ClusterID { return s.local.State().Cluster }, l.probed, s.logger)
	defer l.probes.stop()
	defer l.connects.Wait()

	l.trackers = newTrackers(s.local.State().Generation, l.knownProxies(), time.Now())
	l.trackers.hasInherited = len(s.local.State().Nodes.List()) > 0
	l.traffic, l.slow.logger = newTrafficWindows(), s.logger
	l.pauses = &pauseWatch{trackers: l.trackers, logger: s.logger, awake: time.Now()}
	reconciling.Go(func() { l.pauses.watchSuspensions(ctx) })
	s.local.leading.Store(&l.leaderState)
	defer s.roster.wake()
	defer s.local.leading.Store(nil)
	l.repeatTasks(ctx)
	s.logger.Info("no longer leading", "term", l.term)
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
	settings := s.config.Settings
	settings.HashKey = random.Hex(16)
	level := commonLevel(s.members.Members())
	settings.Keys = api.StoredKeyRulesAt(level, settings.Keys, nil)
	settings.DiskMargin = settings.State == api.StateManaged
	founding := fsm.Bootstrap{Cluster: api.ClusterID(random.Hex(16)), Settings: settings.WithoutNodes(), Level: level}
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

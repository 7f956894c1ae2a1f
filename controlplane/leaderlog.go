package controlplane

import (
	"context"
	"log/slog"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
)

const (
	leaderLogInterval = 250 * time.Millisecond
	// noLeaderAfter is how long a member must be without a leader before that is logged.
	noLeaderAfter = 5 * time.Second
)

// leaderLog logs which member leads, and when there is no leader. Every member runs one.
type leaderLog struct {
	logger  *slog.Logger
	self    api.MemberID
	leader  api.MemberID // the last one logged
	contact time.Time    // when this member last had contact with a leader, or started
	lost    bool         // it was logged that there is no leader
}

// logLeader runs a leaderLog until ctx ends.
func (r *raftRunner) logLeader(ctx context.Context) {
	log := leaderLog{logger: r.logger, self: r.local.ID(), contact: time.Now()}
	tick := pace.NewTicker(leaderLogInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			log.update(r.local.Leader(), r.local.HasLeaderContact(), now)
		}
	}
}

func (l *leaderLog) update(leader api.MemberID, hasContact bool, now time.Time) {
	if !hasContact {
		if !l.lost && now.Sub(l.contact) >= noLeaderAfter {
			l.lost = true
			l.logger.Warn("there is no leader: writes fail until one is elected", "for", now.Sub(l.contact).Round(time.Second).String())
		}
		return
	}
	l.contact = now
	if leader == "" || leader == l.leader && !l.lost {
		return
	}
	l.leader, l.lost = leader, false
	if leader != l.self { // the leader itself logs more (leaderLoop)
		l.logger.Info("following the leader", "leader", leader)
	}
}

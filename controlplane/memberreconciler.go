package controlplane

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/stead-io/stead/controlplane/internal/consensus"
	"github.com/stead-io/stead/controlplane/internal/membership"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/pace"
)

// reconcileInterval is how often the leader checks whether a member is to be added, promoted or removed.
const reconcileInterval = 200 * time.Millisecond

// unreachableMin is how long a member leads, at least, before it hands over because the others cannot reach it.
const unreachableMin = 5 * time.Second

// stepProofTimeout is how long the future voters may take to store an entry before a step. It allows for slow disks.
const stepProofTimeout = 10 * time.Second

// memberReconciler changes the members as package membership decides, for one term of the leader. It has its own goroutine:
// a change waits for a majority of the members, and the leader's other tasks must not wait with it.
type memberReconciler struct {
	replica  *consensus.Replica
	local    *localReplica
	members  *memberSet
	proposer *proposer
	logger   *slog.Logger

	catchUp *membership.CatchUpTracker
	silence membership.SilenceWatch
	started time.Time
	refused string // the last error, which is logged once
}

func newMemberReconciler(replica *consensus.Replica, members *memberSet) *memberReconciler {
	return &memberReconciler{
		replica: replica, local: members.local, members: members, proposer: members.proposer, logger: members.logger,
		catchUp: membership.NewCatchUpTracker(), started: time.Now(),
	}
}

// run takes one step at a time until ctx ends.
func (r *memberReconciler) run(ctx context.Context) {
	tick := pace.NewTicker(reconcileInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			r.reconcile(ctx, time.Now())
		}
	}
}

func (r *memberReconciler) reconcile(ctx context.Context, now time.Time) {
	committed := r.replica.Committed()
	if committed.Index == 0 {
		return // the members are not known yet
	}
	view := r.members.membershipView(committed, now)
	r.silence.Observe(now)
	for i, member := range view.Members {
		info, _ := r.local.directory.Info(member.ID)
		r.catchUp.Record(member.ID, info.Applied, r.local.State().Index, now)
		view.Members[i].KeepsUp = member.Leader || r.catchUp.CaughtUp(member.ID)
		// A leader that could not hand over, or was elected again, waits before the next attempt.
		view.Members[i].Unreachable = now.Sub(r.started) >= unreachableMin && r.local.directory.Unreachable(member.ID, now)
		view.Members[i].Silent = r.silence.Since(r.local.directory.LastHeard(member.ID))
	}
	r.catchUp.Forget(committed.Lists)
	step, due := membership.Next(view)
	if !due {
		return
	}
	err := r.apply(ctx, step, committed.Index)
	switch {
	case err == nil:
		r.refused = ""
	case errors.Is(err, consensus.ErrMoved), errors.Is(err, consensus.ErrNotLeader), ctx.Err() != nil:
	case err.Error() != r.refused:
		r.refused = err.Error()
		r.logger.Warn("cannot change the members; trying again", "error", err)
	}
}

// apply carries out a step. A step that fails is due again at the next check, by this leader or the next.
func (r *memberReconciler) apply(ctx context.Context, step membership.Step, from uint64) error {
	proof, cancel := context.WithTimeout(ctx, stepProofTimeout)
	defer cancel()
	switch {
	case step.Add != nil:
		r.logger.Info("adding a member, without a vote yet", "id", step.Add.ID)
		return r.replica.AddNonvoter(step.Add.ID, from)
	case step.Promote != "":
		r.logger.Info("a member has caught up and gets a vote", "id", step.Promote)
		return r.replica.AddVoter(proof, step.Promote, from)
	case step.Remove != "":
		r.logger.Info("removing a member", "id", step.Remove)
		return r.replica.RemoveServer(proof, step.Remove, from)
	case step.Transfer != "":
		r.logger.Info("transferring leadership because this member is to be removed", "to", step.Transfer)
		return r.members.Transfer(string(step.Transfer))
	case step.HandOver != "":
		r.logger.Warn("transferring leadership because the other members cannot reach this one: check its firewall and certificate", "to", step.HandOver)
		return r.members.Transfer(string(step.HandOver))
	}
	_, err := r.proposer.Propose(ctx, bySystem, stepCommand(step))
	return err
}

// stepCommand is the command of a step that changes the recorded names of members.
func stepCommand(step membership.Step) fsm.Command {
	switch {
	case step.Record != nil:
		return fsm.Member{ID: step.Record.ID, Name: step.Record.Name}
	case step.Forget != "":
		return fsm.ForgetMember{ID: step.Forget}
	default:
		return fsm.RequestMember{Name: step.Fulfilled}
	}
}

// Package planner computes which replicas each slot should have.
//
// The package is pure and runs only on the leader, which then commits the result through Raft. It decides when a plan is
// due, which nodes may hold slots, and which changes may move which slots. Package api/ring distributes the slots evenly,
// and package fsm applies the plan. A second pass makes the exceptions: for pins, moves by hand, and what package balance decides.
//
// A Proposal is a plan requested by an operator: a command, and its effect on a copy of the state.
//
// Invariants: with on_down "wait", slots leave a node that is down only if an operator requested it. A slot in recovery is
// never changed. In managed clusters a plan starts from the wanted replicas, not from the present ones, which may still be
// moving; and a node that is down remains a wanted replica until it is out. In mode none, a node keeps the share that it has lent.
//
// # Plans
//
// A plan or a rollback is one command of the log (ringstate.ApplyPlan) that contains the resulting ring. To show a plan, the leader applies
// the command to a copy of its state. To carry it out, the leader proposes the same command, so the result is exactly what was shown. The
// command is rejected if nodes or wanted replicas have changed. The leader proposes nothing else while it plans, because joining nodes
// could otherwise cause endless retries.
//
// A rollback returns every slot to its primary, or is refused. It leaves weights, zones, drains and settings alone, because they may have
// changed for other reasons.
//
// One plan sets both the number of replicas and the wanted replicas of every slot. If the number changed first, nodes would remove
// arbitrary replicas, and the plan would transfer some of them again. Until the change is done, a slot counts as degraded only below the
// lower of the two numbers.
//
// In mode none, a slot moves without its state. So only a command that says how many takes slots from a node with on_down "wait": a
// join, an undrain and a new weight take none. A suspect node gets no slots while a healthy one can take them.
//
// A plan neither takes slots from a node that is down nor gives it any. So the state records which nodes have missed a plan, and their
// return causes another one. A plan at every return would undo changes that an operator has cancelled or rolled back.
//
// # Failovers
//
// A slot is served by the first of its wanted replicas that can. Failovers, planned stops and handovers all follow that order, so a choice
// that was made only at the failover would soon be undone. The order itself must therefore spread the slots of each node over the others.
//
// A plan orders the followers of the slots that it changes. OrderFollowers corrects the others if a failure would overload a node: after a
// first failure, an upgrade, a rollback or a move by hand. That copies nothing, so it is no change in the history. Only an operator's
// rebalance copies slots for this purpose. The slots of nodes that are up never move because another node has failed.
//
// # The eviction governor
//
// If many nodes fail at once, the network is the likely cause. So by default, at most a quarter of the nodes lose their slots within 60 s.
// The evictions of the others are deferred, and have the status "held" (evictionlimit.go). Failovers are not limited, because they lose
// nothing.
//
//   - A node that returns stops counting, so it does not delay the replacement of the next one.
//   - Time alone never starts a deferred eviction. Otherwise a partition would cost a quarter of the ring every minute.
//   - A missing node counts from the end of its maintenance. Otherwise many such nodes could expire at once.
//
// # Exceptions
//
// Balanced, moved and pinned slots are exceptions to the result of ring.Assign. The state keeps the replicas that Assign gave each
// exception, and the next plan starts from those. Starting from the real places would undo the exceptions. A change of the number of
// replicas ends all exceptions except pins.
package planner

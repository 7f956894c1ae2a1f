package ownership_test

import (
	"slices"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// A mutant is a way to break the protocol. Mutants exist only in the model: as conditions in it, and as wrappers around the
// functions under test.
type mutant uint8

// membership is a configuration in the form that the functions under test take.
type membership = ownership.Config[member]

const (
	sound            mutant = iota
	commitByISR             // writes do not need the acknowledgements of pending replicas
	readByISR               // reads do not need the confirmations of pending replicas
	pendingShrinks          // a primary removes a pending replica within an epoch
	unseals                 // a sealed primary serves again after a timeout
	epochReused             // a restarted process can be primary in the epoch of the previous process
	oldConfiguration        // a process can be primary by a configuration read before it registered
	noTruncation            // a replica keeps records that its primary does not have
	truncatesAll            // a replica in sync drops its whole log when an epoch starts
	deleteByOlder           // a replica deletes a slot regardless of what it acknowledged
	expandByNode            // replicas are identified by node, not by store
	expandEarly             // a replica joins the in-sync set before it has everything that is committed
	transferOutside         // the successor is not in sync
	openUnacked             // a primary serves before the others have acknowledged its log
	continuesClosed         // a primary that is not open yet opens because the next epoch begins
	openUnapplied           // a primary serves before it has applied its log
	lowerAcks               // acknowledgements of lower epochs count
	lowerEpochs             // a replica accepts messages of lower epochs
	adoptedForgotten        // the adopted epoch is not durable
	applyUncommitted        // a follower applies records before they are committed
	promoteOutside          // a failover can choose a replica that is not in sync
	stoppedOutside          // after nodes stopped, all replicas count as in sync, whether they were or not
	casWithoutEpoch         // proposals are decided without comparing the epoch
	recoverKnowing          // after a restore, slots wait only for the known in-sync set
	recoverEarly            // after a restore, slots are served before stores have reported
	oldGeneration           // a process accepts configurations of an earlier generation after its report
	batchWhole              // if one of several slots is confirmed, all of them count as confirmed
	confirmationKept        // a read is confirmed by responses from before it began
	staleBoot               // a process can register after a later process of its node
	dropsEarly              // unwanted replicas are removed before the wanted ones are in sync
	trustsOlderDisk         // a store that registers with an older disk stays in sync
	trustsSoleDisk          // it does if no other replica is in sync
	joinsByLostAcks         // the epoch does not end for a slot that it is joining
	neverObjects            // a replica follows a primary that lacks committed records
	forgetsIfEnough         // former replicas are forgotten as soon as enough others are in sync, as below level 13
	trustsDamaged           // a store that has lost a slot to damage does not notice
	takesShorterLog         // a log replaces a damaged one that had more
	deletesUnproved         // a former replica deletes the slot before the primary has registered again

	// These mutants lose nothing, but slots are no longer served.
	takesOverDown  // a transfer to a node that is down is accepted
	opensPatiently // a primary that opens waits for replicas that do not respond
	sealsForever   // a sealed primary waits for a successor that does not respond
)

func (m mutant) roleIn(config membership, self member, read, since uint64) ownership.Role {
	if m == epochReused || m == oldConfiguration {
		since = 0
	}
	return ownership.RoleIn(config, self, read, since)
}

func (m mutant) checkEpoch(adopted, offered api.Epoch) ownership.EpochCheck {
	if check := ownership.CheckEpoch(adopted, offered); m != lowerEpochs || check != ownership.Refuse {
		return check
	}
	return ownership.Accept
}

func (m mutant) commonPrefix(mine history, mineLast ownership.Seq, theirs history, theirsLast ownership.Seq) ownership.Seq {
	switch m {
	case truncatesAll:
		return 0
	case noTruncation:
		return min(mineLast, theirsLast)
	default:
		return ownership.CommonPrefix(mine, mineLast, theirs, theirsLast)
	}
}

func (m mutant) decide(now membership, p ownership.Proposal[member], facts ownership.ClusterState[member]) (membership, ownership.Refusal) {
	if m == transferOutside && p.Kind == ownership.Transfer {
		return membership{Epoch: now.Epoch + 1, Primary: p.Primary, ISR: []member{p.Primary}}, ownership.Accepted
	}
	if m == dropsEarly {
		facts.Missing = func([]member) int { return 0 }
	}
	return ownership.Decide(now, p, facts)
}

func (m mutant) mayOpen(config membership, last, applied ownership.Seq, acked func(member) (ownership.Seq, bool)) bool {
	switch m {
	case openUnacked:
		config.ISR = []member{config.Primary}
	case openUnapplied:
		applied = last
	}
	return ownership.MayOpen(config, last, last, applied, acked)
}

func (m mutant) continues(was, next membership, as role) bool {
	return (as == open || m == continuesClosed && as == opening) && ownership.StaysOpen(was, next)
}

func (m mutant) restart(now membership, was, is member, up func(member) bool, prefer func([]member) member) (membership, ownership.Outcome) {
	if m == epochReused && was == is || m == expandByNode {
		return now, ownership.Kept
	}
	return ownership.Reregistered(now, was, is, up, prefer)
}

func (m mutant) failover(now membership, up func(member) bool, prefer func([]member) member, nodes int) (membership, ownership.Outcome) {
	if m != promoteOutside || !now.Assigned() || up(now.Primary) {
		return ownership.Failover(now, up, prefer)
	}
	next := now
	next.Epoch++
	for node := range nodes {
		if x := memberOf(node, 0); up(x) && !slices.Contains(now.ISR, x) {
			next.Primary, next.ISR = x, []member{x}
			return next, ownership.Moved
		}
	}
	return ownership.Failover(now, up, prefer)
}

func (m mutant) former(was, former, next []member, replicas int) []member {
	if m == forgetsIfEnough && len(next) >= replicas {
		return nil
	}
	return ownership.Former(was, former, next, replicas)
}

// Bounds within which a search finds the mutants quickly.
var (
	soleDisk    = bounds{nodes: 2, slots: 1, epochs: 3, writes: 2, crashes: 1, reads: true, isr: oneNode()}
	soleMemory  = bounds{nodes: 2, slots: 1, epochs: 3, writes: 2, crashes: 1, memory: true, isr: oneNode()}
	soleCut     = bounds{nodes: 2, slots: 1, epochs: 3, writes: 2, suspicions: 1, reads: true, isr: oneNode()}
	pairDisk    = bounds{nodes: 2, slots: 1, epochs: 3, writes: 2, crashes: 1, suspicions: 1, isr: twoNodes()}
	pairRead    = bounds{nodes: 2, slots: 1, epochs: 3, writes: 2, suspicions: 1, reads: true, isr: twoNodes()}
	pairTwice   = bounds{nodes: 2, slots: 1, epochs: 3, crashes: 2, memory: true, isr: twoNodes()}
	twoSlots    = bounds{nodes: 2, slots: 2, epochs: 2, writes: 1, suspicions: 1, reads: true, isr: twoNodes()}
	threeCopies = bounds{nodes: 3, slots: 1, epochs: 2, writes: 1, suspicions: 1, isr: threeNodes()}
	stopped     = bounds{nodes: 3, slots: 1, epochs: 2, writes: 1, suspicions: 1, stops: true, isr: twoNodes()}
	restored    = bounds{nodes: 2, slots: 1, epochs: 4, writes: 1, suspicions: 1, restores: 1,
		isr: twoNodes(), awaitAllNodes: true}
	olderJoins   = bounds{nodes: 2, slots: 1, epochs: 3, writes: 1, crashes: 1, olderDisk: true, isr: oneNode(), guided: true, wants: [][]int{{0, 1}}}
	restoredSole = bounds{nodes: 2, slots: 1, epochs: 4, writes: 1, suspicions: 1, restores: 1,
		isr: oneNode(), awaitAllNodes: true}
)

// TestMutantsAreFound: the search finds every mutant: most of them because a promise to clients is broken, the others because
// an invariant is. steps is the length of the shortest trace.
func TestMutantsAreFound(t *testing.T) {
	f := func(name string, broken mutant, within bounds, want string, steps int) {
		if testing.Short() && steps > 7 {
			return
		}
		t.Run(name, func(t *testing.T) {
			promise := want == lostWrite || want == staleRead || want == twoPrimaries
			search := search{model: &model{bounds: within, mutant: broken}, promises: promise, limit: 2_000_000}
			found := search.run()
			if found.broken != want || len(found.trace) != steps {
				t.Errorf("want %q in %d steps; %v", want, steps, found)
			}
			t.Log(found)
		})
	}
	f("writes need only the in-sync set", commitByISR, soleDisk, lostWrite, 7)
	f("reads need only the in-sync set", readByISR, soleCut, staleRead, 12)
	f("pending shrinks", pendingShrinks, soleDisk, lostWrite, 8)
	f("a seal times out", unseals, pairDisk, "7: a sealed primary serves", 6)
	f("no new epoch after a restart", epochReused, soleDisk, lostWrite, 11)
	f("primary by a configuration for the previous process", oldConfiguration, soleDisk, "9: a process is primary in an epoch that began before it registered", 3)
	f("no truncation", noTruncation, pairDisk, lostWrite, 11)
	f("a replica in sync drops its log", truncatesAll, pairDisk, lostWrite, 7)
	f("deletion by an older configuration", deleteByOlder, soleDisk, lostWrite, 9)
	f("replicas are nodes, not stores", expandByNode, soleMemory, lostWrite, 10)
	f("expanded early", expandEarly, soleDisk, lostWrite, 5)
	f("transferred outside the in-sync set", transferOutside, soleCut, lostWrite, 6)
	f("opened without acks", openUnacked, pairRead, "8: a primary serves before all replicas in sync have acknowledged its log", 4)
	f("continued before it opened", continuesClosed, pairRead, staleRead, 11)
	f("opened before it applied", openUnapplied, pairRead, staleRead, 9)
	f("acks of lower epochs count", lowerAcks, pairDisk, lostWrite, 12)
	f("messages of lower epochs are accepted", lowerEpochs, pairDisk, lostWrite, 6)
	f("the epoch is not durable", adoptedForgotten, pairDisk, lostWrite, 8)
	f("followers apply uncommitted records", applyUncommitted, threeCopies, truncatesApplied, 5)
	f("promoted outside the in-sync set", promoteOutside, soleCut, lostWrite, 3)
	f("in sync after a stop without having been before", stoppedOutside, stopped, lostWrite, 5)
	f("proposals are decided in any epoch", casWithoutEpoch, soleDisk, lostWrite, 10)
	f("recovered before reports", recoverEarly, restored, lostWrite, 7)
	f("recovered once the known in-sync set has reported", recoverKnowing, restoredSole, lostWrite, 13)
	f("configurations of an earlier generation are accepted", oldGeneration, restored, lostWrite, 9)
	f("one confirmation for all slots", batchWhole, twoSlots, staleRead, 9)
	f("a read is confirmed by earlier responses", confirmationKept, pairRead, staleRead, 10)
	f("surplus is removed early", dropsEarly, resized, "11: a replica left the in-sync set although too few remain", 4)
	f("a previous process registers late", staleBoot, pairTwice, "a process has the session of an earlier one that has ended", 6)
	f("damage is not noticed", trustsDamaged, damagedFiles, lostWrite, 6)
	f("a damaged store joins by what it has lost", joinsByLostAcks, damagedFiles, lostWrite, 16)
	f("a shorter log replaces a damaged one", takesShorterLog, damagedFiles, lostWrite, 12)
	f("an older disk is trusted", trustsOlderDisk, olderDisk, lostWrite, 9)
	f("an older disk is trusted if it is alone in sync", trustsSoleDisk, olderDisk, lostWrite, 10)
	f("an older disk joins by what it has lost", joinsByLostAcks, olderJoins, lostWrite, 13)
	f("a replica follows a primary with an older disk", neverObjects, unnoticedDisk, truncatesApplied, 12)
	f("a former replica is forgotten because fewer are wanted", forgetsIfEnough, cutWhileFewer, lostWrite, 7)
	f("a former replica is forgotten because it is drained", forgetsIfEnough, cutWhileDrained, lostWrite, 6)
	f("a former replica is forgotten because the slot has moved", forgetsIfEnough, cutWhileMoved, lostWrite, 10)
	f("a former replica deletes the slot during a power cut", deletesUnproved, cutWhileMoved, lostWrite, 11)
}

// TestMutantsThatStopServiceAreFound: the search finds every mutant that loses nothing but leaves a slot unserved.
func TestMutantsThatStopServiceAreFound(t *testing.T) {
	f := func(name string, broken mutant) {
		t.Run(name, func(t *testing.T) {
			model := &model{bounds: failureDuringMove, mutant: broken}
			g := model.graph()
			stuck := g.stuck(model.served)
			if len(stuck) == 0 {
				t.Fatalf("none in %d states", len(g.states))
			}
			t.Logf("%d of %d states, the first after %d steps", len(stuck), len(g.states), len(g.trace(stuck[0])))
		})
	}
	f("a transfer to a node that is down", takesOverDown)
	f("opening waits for a dead replica", opensPatiently)
	f("a seal waits for a dead replica", sealsForever)
}

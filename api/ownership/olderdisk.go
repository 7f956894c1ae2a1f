package ownership

import (
	"cmp"
	"slices"

	"github.com/stead-io/stead/api"
)

// A store can return with less than it had: a snapshot of its machine was restored, or its disk has lost writes that it reported
// as synced. Invariant 3 then no longer holds for it. The rules in this file keep what the other replicas have.

// WithoutOlder returns the next configuration after a store has registered with less than it once reported. The store leaves the
// in-sync set, even if the others are down. The epoch ends in any case, because the store may be joining by acknowledgements of
// records that it has lost. If it was the only replica in sync, the outcome is Lost: stores that left the set earlier may have
// more, and their logs must be compared.
func WithoutOlder[M comparable](now Config[M], older M, up func(M) bool, prefer func([]M) M) (Config[M], Outcome) {
	others := without(now.ISR, older)
	switch {
	case !now.Assigned():
		return now, Kept
	case len(others) == 0:
		return now, Lost
	case now.Primary != older:
		return Config[M]{Epoch: now.Epoch + 1, Primary: now.Primary, ISR: others}, Moved
	}
	if next, outcome := Failover(now, func(m M) bool { return m != older && up(m) }, prefer); outcome == Moved {
		return next, Moved
	}
	return Config[M]{Epoch: now.Epoch + 1, Primary: prefer(others), ISR: others}, Moved
}

// Former returns the replicas that are outside the in-sync set next, but may have writes that the replicas in it lose. was and former
// are the in-sync set and the result for the previous epoch. The replica that left last comes first.
//
// A replica that leaves is remembered whatever the reason, because the disks that remain may be without power already. Only a replica
// that joins has just proved that it has every write. If the set is complete with it, the former replicas are forgotten.
func Former[M comparable](was, former, next []M, replicas int) []M {
	if hasJoined := len(next) > len(was) && len(was) > 0 && subset(was, next); hasJoined && len(next) >= replicas {
		return nil
	}
	return difference(slices.Concat(was, former), next)
}

// EndOf returns where a log with a history ends.
func EndOf(history []EpochStart, last Seq) api.LogEnd {
	end := api.LogEnd{Seq: uint64(last)}
	for _, start := range history {
		if start.Start <= last {
			end.Epoch = start.Epoch
		}
		end.Followed = start.Epoch
	}
	return end
}

// IsGivenUp reports whether a log belongs to a state that the slot has given up in an epoch, as Force does.
func IsGivenUp(log api.LogEnd, givenUp api.Epoch) bool { return log.Followed < givenUp }

// CompareLogs returns a positive number if a has more of the slot's state than b, a negative one if it has less, and otherwise 0.
// It is the order of Raft's elections (Ongaro and Ousterhout, 2014, section 5.4.1), except that logs which are given up come last.
func CompareLogs(a, b api.LogEnd, givenUp api.Epoch) int {
	counts := func(log api.LogEnd) int {
		if IsGivenUp(log, givenUp) {
			return 0
		}
		return 1
	}
	return cmp.Or(cmp.Compare(counts(a), counts(b)), cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Seq, b.Seq))
}

// Replaces reports whether a slot may continue with a sound log, although a damaged store reports what its log once had. It may if the
// sound log has followed the slot, and has all that the damaged store knows to have been committed. Otherwise an operator decides.
func Replaces(sound, damaged api.LogEnd, givenUp api.Epoch) bool {
	isObsolete := damaged.Followed > 0 && IsGivenUp(damaged, givenUp)
	return sound.Followed > 0 && !IsGivenUp(sound, givenUp) && (isObsolete || sound.Epoch >= damaged.Epoch && sound.Seq >= damaged.Seq)
}

// Objection returns what a store proposes instead of following a primary that lacks committed records; ok is false if it may
// follow. The two logs are equal up to record shared. commit and primaryCommit are the last records that the store and the primary
// know to be committed.
func Objection(shared, commit, primaryCommit Seq) (kind ProposalKind, ok bool) {
	switch {
	case commit <= shared:
		return 0, false
	case primaryCommit <= shared:
		return Dispute, true
	default:
		return Diverge, true
	}
}

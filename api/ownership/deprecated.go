package ownership

import "github.com/stead-io/stead/api"

// Accepts is the earlier name of EpochCheck.
//
// Deprecated: use EpochCheck.
type Accepts = EpochCheck

// Act is the earlier name of Action.
//
// Deprecated: use Action.
type Act = Action

// Facts is the earlier name of ClusterState.
//
// Deprecated: use ClusterState.
type Facts[M comparable] = ClusterState[M]

// Kind is the earlier name of ProposalKind.
//
// Deprecated: use ProposalKind.
type Kind = ProposalKind

// Standing is the earlier name of ReplicaStatus.
//
// Deprecated: use ReplicaStatus.
type Standing = ReplicaStatus

// Backup is the earlier name of Follower.
//
// Deprecated: use Follower.
const Backup = Follower

// CopyTo is the earlier name of Copy.
//
// Deprecated: use Copy.
const CopyTo = Copy

// HandOver is the earlier name of Handover.
//
// Deprecated: use Handover.
const HandOver = Handover

// JoinIt is the earlier name of Join.
//
// Deprecated: use Join.
const JoinIt = Join

// Obey is the earlier name of Accept.
//
// Deprecated: use Accept.
const Obey = Accept

// Rest is the earlier name of Wait.
//
// Deprecated: use Wait.
const Rest = Wait

// Continues calls StaysOpen.
//
// Deprecated: use StaysOpen.
func Continues[M comparable](was, next Config[M]) bool {
	return StaysOpen(was, next)
}

// Judge calls CheckEpoch.
//
// Deprecated: use CheckEpoch.
func Judge(adopted, offered api.Epoch) EpochCheck {
	return CheckEpoch(adopted, offered)
}

// Need calls MustAcknowledge.
//
// Deprecated: use MustAcknowledge.
func Need[M comparable](config Config[M], pending []M) []M {
	return MustAcknowledge(config, pending)
}

// Restart calls Reregistered.
//
// Deprecated: use Reregistered.
func Restart[M comparable](now Config[M], was, is M, up func(M) bool, prefer func([]M) M) (Config[M], Outcome) {
	return Reregistered(now, was, is, up, prefer)
}

// Succeed calls Failover.
//
// Deprecated: use Failover.
func Succeed[M comparable](now Config[M], up func(M) bool, prefer func([]M) M) (Config[M], Outcome) {
	return Failover(now, up, prefer)
}

// Truncated calls AppendEpoch.
//
// Deprecated: use AppendEpoch.
func Truncated(history []EpochStart, last Seq, epoch api.Epoch) []EpochStart {
	return AppendEpoch(history, last, epoch)
}

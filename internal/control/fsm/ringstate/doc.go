// Package ringstate owns the ring in the replicated state: the registered nodes, the configuration and the wanted replicas of each slot,
// and the pins. It has the commands that change them, from a registration to a failover.
//
// Nodes, Slots and Placement are the data; only this package can change them. A View answers what needs several of them, and an Admission
// whether a node may register. A Txn applies one command, and writes what it does into the history.
//
// The package owns neither liveness (it receives status transitions, not heartbeats) nor planning. It knows tenants only by the interface
// Tenants. It is pure. View.Check lists its invariants.
//
// # How slots move
//
// In modes managed and hooks, a plan only sets the wanted replicas of a slot. The slot's primary then proposes each step by
// compare-and-set: it expands the in-sync set, transfers the slot, and shrinks the set. The log has no move in progress, so a new leader
// has nothing to continue, and a new plan has nothing to undo.
//
//   - A new slot begins with all wanted replicas in sync, because all are empty. A slot that was given up begins with one, because a store
//     may still have its state.
//   - A service may have data from before Stead. Its node then gets those slots before any plan, or is refused (olddata.go).
//   - A failover is part of the command that marks a node as down, because a leader could fail between two commands.
//   - A replica is a node and a store, because a removed disk can come back with old slots.
//   - A node that is down stays wanted until it is out, so a reboot transfers nothing.
//
// Another store may not register under a node's id. But a store in memory is new after every start, so it registers as volatile. It
// replaces the previous store as soon as that one is silent, and need not wait until it is down.
//
// # Unsteady nodes
//
// If slots returned to a node right after its pause, each pause would move them twice. So the command that marks a silent node as down also
// marks it as unsteady. A primary that is among a slot's wanted replicas does not hand the slot back to such a node, and a failover prefers
// other replicas. The wanted replicas stay the same, so nothing is copied.
//
// The leader commits [MarkSteady] when it has seen the node up for ten times --plan-delay. The mark also ends when a new process registers,
// so restarts do not wait. No invariant depends on the mark.
//
// # Disks that have lost writes
//
// The slot protocol trusts that a store has what it has synced. A restored snapshot of a machine breaks that trust, and so does a disk that
// ignores syncs. Such a store could become primary, and overwrite the good replicas. These rules prevent that (olderdisks.go,
// comparison.go):
//
//   - Each batch of records increments a counter in the store, its mark, which beats report. A store that registers with a lower mark
//     leaves every in-sync set.
//   - Where that store was alone in sync, the logs are compared, because a replica with every write may have left the set during a power
//     cut. Meanwhile the set names the store "compared", which no node has.
//   - The comparison includes every replica that has left the set, until another has joined and the set is complete. The number of replicas
//     that remain proves nothing, since they may be without power already.
//   - A replica objects to a primary that lacks committed records. If the primary has committed nothing of its own, the logs are compared.
//     Otherwise an operator chooses.
//
// A restarted node does not simply wait for another replica. If one machine stayed dead after a power cut, its slots would then wait for an
// operator although their other replica is sound. The rules have these limits:
//
//   - The mark needs up to a second to reach the Raft log. A disk that loses only newer writes and returns alone serves outdated state
//     until another replica objects. After a crash, that replica does not know the commits of the last 100 ms, or of some seconds under
//     heavy load.
//   - A former replica that is not wanted deletes the slot while the primary counts as up, which a dead primary does for up to its ttl.
//   - Until it has registered, a store with lost writes may acknowledge records of a replaced primary.
//   - After a restore of the control plane, the marks are those of the snapshot until the nodes report new ones.
package ringstate

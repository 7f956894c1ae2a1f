// Package fsm is the replicated state machine of the control plane. It composes the parts of the state, each of which is a package with
// its own data, commands and queries. Each of them imports only those that this list has before it:
//
//   - clusterinfo has the facts that all parts read: the settings, the level, the log index and the clock.
//   - history has the changes, the ring versions and the ledger.
//   - ringstate has the nodes, the slots and the pins.
//   - archives has the archives and backups.
//   - tenants has what the cluster knows of keys: limits, hosts, lives, erasures, releases, jobs and tokens.
//
// This package owns the encodings of the log and of snapshots, and the commands that concern all parts: Bootstrap, Level, Restore and
// Rebuild. It also owns what belongs to the control plane itself: its members, the stored results of requests, and the progress of webhooks.
//
// All these packages are pure: they use no clock, randomness or I/O. A State is an immutable value; Apply takes a state and a
// log entry and returns the next state. A command carries the time of its proposer, which is clamped so that
// State.Clock never runs backwards. Sessions are numbered by log index. The planner's results arrive as commands and
// are never recomputed here, so all members reach the same state, byte for byte, whatever version they run.
//
// A State is that of one service. A Cluster has one for each, in the same log. The entries of the first service, and the snapshot of a
// cluster with one service, are those of a State.
//
// The tests of this package apply commands of all parts, and check the invariants of all parts after each.
//
// # Restores
//
// A restored snapshot has old epochs. A slot that has moved since would be served by its previous node, with outdated state. So a restore
// starts a new generation, whose number is in the high bits of every epoch, and no slot is served until the nodes have reported. The
// highest reported epoch counts. A report is right after any crash, because a store logs each configuration before it acknowledges anything
// in that epoch.
//
// In mode none a slot waits for its primary, and otherwise for every node. The in-sync set would not be enough: a primary that went down
// just after it proposed a new follower cannot report that this follower took over. A report that arrives after the recovery has ended is
// ignored. After a forced restore over another cluster, the proxies need a restart.
//
// The snapshot is a command in the log, which limits its compressed size to [RestoreMax]. With Raft's own restore, a leader that fails
// could come back with a state that was never committed.
//
// After a total loss, Rebuild takes only the settings and the history, because nodes without disks have nothing to report. A node that has
// records then stops and keeps its data, so a write just before the rebuild is not lost.
//
// `stead control recover` continues with one member only. Two survivors could each commit what the other lacks, in the same generation.
//
// # Changing the state
//
// A new command is a type in the package of its part, and a number in command.go. A new table needs a field in snapshot.go, and a line in
// tenants/parts.go if it is about keys. If members of the last release would not understand a command or a field, list it under level 18 in
// api/levels.go, and have the leader propose it only at that level. The logs in testdata/log are golden files: add new ones, and never
// change one that was released.
//
// A setting that travels with a key's limits needs only such a level, a field in api.Limits and api.LimitChange, and a flag in
// cmd/stead/internal/commands/keys/keyslimit.go. Snapshots, restores and rebuilds then carry it, and a node reads it with
// Restrictions.RuleOf.
package fsm

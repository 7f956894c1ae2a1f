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
// The tests of this package apply commands of all parts, and check the invariants of all parts after each.
package fsm

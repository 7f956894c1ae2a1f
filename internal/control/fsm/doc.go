// Package fsm is the replicated state machine of the control plane: the registered nodes, the replicas of each slot,
// and the history of changes.
//
// The package is pure: it uses no clock, randomness or I/O. A State is an immutable value; Apply takes a state and a
// log entry and returns the next state. A command carries the time of its proposer, which is clamped so that
// State.Clock never runs backwards. Sessions are numbered by log index. The planner's results arrive as commands and
// are never recomputed here, so all members reach the same state, byte for byte, whatever version they run.
//
// The package owns the rules for registrations, the configurations of slots, changes, the history of ring versions and
// the snapshot format. It owns neither liveness (it receives status transitions, not heartbeats) nor planning.
//
// A feature with data of its own, such as limits or jobs, is a part. A part owns its commands, its piece of the snapshot, and what
// a restore and a rebuild do with it. The file parts.go lists the parts.
//
// State.Check lists the invariants and checks them.
package fsm

// Package watchdog looks after the one service behind a sidecar. A Command runs it, a Checker checks its health, and a FailureWatch
// reports the keys that were in progress when it died or froze.
//
// The programs of keys have no watchdog: package perkey looks after them.
package watchdog

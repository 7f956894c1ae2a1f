// Package decide has the decisions about a key's program: how its run ends (ending.go), what follows a failed start (start.go) or a
// failed cut (cut.go), how long its key backs off (backoff.go), and which programs make room (room.go).
//
// The package is pure. Package perkey collects the facts, and carries out the verdicts.
package decide

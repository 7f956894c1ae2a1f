// Package perkey runs a program for each key, with a directory of its own, and is the gate's keeper of these directories. The program
// knows nothing of it: it is written for one tenant.
//
// A key is asleep, and costs nothing, or has an activation (activation.go): one goroutine that keeps the key's slot on this node while it does one job.
// The usual job is to serve (serve.go):
//
//	place the directory ──► start ──► ready ──► requests, each with a cut ──► finish them ──► SIGTERM ──► last cut
//	                                   └──────── a crash, or a cut that fails ──► SIGKILL ──► undo
//
// Operators' jobs create and delete a key, or run a command in its directory (template.go, keys.go, exec.go). The package also decides
// what a program may use (usage.go), and notices late saves (late.go). Package keydir replicates the files, and
// package program runs the programs. Package releases says which command a key runs (release.go), and whether it runs without requests
// (alwaysawake.go). A key that sleeps for long loses its directory, which its next wake writes again (cold.go). The invariants:
//
//   - A key has at most one activation on a node, and its directory is changed only in that activation.
//   - A program runs only on the state that it has started from, with its own changes. Its files are never put back under it.
//   - Whatever becomes of a key's program, the node stays healthy.
//
// An operator's command may also run beside the program (live.go).
// Packages backlog and stall help a program that is overloaded or hangs (stalls.go).
// Deleted files stay in the store until they expire (expiry.go) or return (undelete.go).
package perkey

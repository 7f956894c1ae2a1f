// Package keyfiles replicates the directories in which one service keeps files of its keys, such as uploads, beside their databases. It
// is a keeper of the gate. Package keydir reads and writes a directory; this package decides when. The command stead help uploads
// describes the rare cases as the author of a service sees them.
//
// One watch sees the writes to all directories, and marks their keys as changed (events.go). A round then works on a key, at once if a
// response or a change of its databases waits for it, otherwise within a second (round.go):
//
//	the node serves the key ──► put its directory in place, or go on from its last cut ──► replicate what has changed
//	another node does       ──► set aside what the replicas do not have
//
// The owners:
//
//	Keeper  the keys in memory and the requests that wait, under one lock    keeper.go, roster.go, events.go
//	        the goroutines in the background                                 upkeep.go, placeslots.go
//	key     what is happening to one key, under that lock                    activity.go
//	        its turn, its rounds and its open directory                      key.go, round.go, directory.go
//	        the responses of other keys that wait for it                     others.go, hurry.go
//	visit   one request in the service                                       visit.go
//
// A file that the service is rewriting keeps its stored version, also at a stop (halves.go). If an unsafe request needs it, the store
// retains that version for a while (wholes.go).
//
// The invariants:
//
//   - A response leaves only after the files that it may depend on are replicated.
//   - A row is replicated only after the files that were written before its commit.
//   - Nothing is undone, because the service goes on writing. Writes wait for the replicas, or are set aside and reported.
//
// If a key's whole directory goes without a request, the store keeps its files.
package keyfiles

// Package sqlite replicates the SQLite databases of a service that knows nothing of it. A sidecar, which sees every request of the
// service, delays each response until what the service has committed is on all replicas in sync (output commit: Nightingale et al.,
// Rethink the Sync, OSDI 2006).
//
// The package owns the service's directory. Package dirwatch reports every write to it (events.go). An event marks a key as changed
// (change.go), and a round then works on the key's files (round.go), at once if a response waits, otherwise within a second:
//
//	the node serves the key ──► place: make the files equal to the store, unless they only have new commits (place.go)
//	                        ──► replicate these commits (replicate.go)
//	another node does       ──► offer a new database to that node (adopt.go), or set the file aside (dismiss.go)
//
// The store wins, unless a write explains the difference: a file that no program had open is compared with it first (verify.go,
// standbycheck.go), and a deletion waits for those that follow it (deletion.go).
//
// The service may keep rows in memory. The package follows which of them it has outdated (caches.go), and can refuse their writes
// (fence.go).
//
// Afterwards an audit reads each written file again, and heals what these rounds have missed (audit.go).
//
// Only keys in use are in memory. Of the others, a ledger says which version each file has (ledger.go). Package dbfile reads and writes a
// file while the service has it open. Package keystate stores the pages on every replica. The invariants:
//
//   - A response leaves only after everything that it may depend on is replicated.
//   - A request finds its key's databases equal to the replicated state, except for commits of the service that are being replicated.
//   - Bytes that the replicas do not have are overwritten or deleted only if the requests that wrote them have failed, or after they
//     were set aside and the operator was told.
package sqlite

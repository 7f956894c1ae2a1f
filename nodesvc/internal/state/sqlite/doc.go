// Package sqlite replicates the SQLite databases of a service that knows nothing of it. A sidecar, which sees every request of the
// service, delays each response until what the service has committed is on all replicas in sync (output commit: Nightingale et al.,
// Rethink the Sync, OSDI 2006). The topics sqlite-writes, sqlite-restarts and sqlite-settings of stead help describe the rare cases as the
// author of a service sees them.
//
// The package owns the service's directory. Package dirwatch reports every write to it (watcher.go). An event marks a key as changed
// (change.go), and a round then works on the key's files (round.go), at once if a response waits, otherwise within a second:
//
//	the node serves the key ──► place: make the files equal to the store, unless they only have new commits (placement.go)
//	                        ──► replicate these commits (replicate.go)
//	another node does       ──► offer a new database to that node (adopt.go), or set the file aside (dismiss.go)
//
// The store wins, unless a write explains the difference: a file that no program had open is compared with it first (verify.go,
// standbycheck.go), and a deletion waits for those that follow it (deletion.go).
//
// The service may keep rows in memory. The package follows which of them it has outdated, and can refuse their writes
// (caches.go).
//
// Afterwards an audit reads each written file again, and heals what these rounds have missed (audit.go).
//
// Only keys in use are in memory. Of the others, package ledger says which version each file has. Package dbfile reads and writes a
// file while the service has it open. Package keystate stores the pages on every replica.
//
// # Why it works this way
//
// FUSE or an SQLite extension would need setup in the service, and a response could still leave before the replication. Replicating SQL
// statements would need every replica to compute the same results.
//
// Every node keeps the pages in a store of its own, which doubles the space. The service's files may have unreplicated commits or damage,
// and are corrected from that store. They are corrected in place, because after a rename, open connections would write to the old file.
//
// The sidecar cannot pause or kill the service for one key, and the directory is the service's. So requests are the evidence for a
// deletion. If many files are deleted, or one is deleted outside of requests, the sidecar waits until the deletions end, and then checks
// the directory.
//
// A key's node accepts a new database from another node only if it has no other database of that key. So a sign-up can take many
// transactions. Forwarding every write would be unsafe, because the service on the key's node may overwrite it from its cache.
//
// A file's permissions are a value in the store, under a key that no database can have.
//
// # Owners
//
// The Replicator has the one lock that slots, keys and databases share. A key's turn lets one goroutine at a time work on the key's files.
// Each job of these types has a file:
//
//	Replicator
//	  roster.go               the slots, keys and databases in memory
//	  watcher.go              the events of the directory
//	  backlog.go              the keys with events, and who waits for them
//	  tenure.go               which slots have their files here
//	  stock.go                the files from before this process
//	  oldfiles.go             those of them that have data from before Stead
//	  deletion.go, orphan.go  waves of deletions, and deleted files that are still open
//	  openfiles.go            how many databases are open, and which closes next
//	  unmatched.go            written files that are no databases
//	  keeper.go               the steps of a request in the gate
//	keyFiles
//	  keyfiles.go, visit.go   one key: its phase, turn and visits
//	  change.go, round.go     its changes, and the round that works on them
//	database
//	  database.go             one database: its open file
//	  events.go               its events, and which of them are dealt with
//	  replicate.go, send.go   the records that are on their way to the store
//	  placement.go            the pages in which the file may differ from the store
//	  verify.go, audit.go     whether the file was compared with the store
//	  standby.go              the file that a replica keeps of a large database
//	  aside.go, asidedir.go   the copy of bytes that the replicas lack
//	  adopt.go                what was sent to the node that serves the key
//
// # Invariants
//
//   - A response leaves only after everything that it may depend on is replicated.
//   - A request finds its key's databases equal to the replicated state, except for commits of the service that are being replicated.
//   - Bytes that the replicas do not have are overwritten or deleted only if the requests that wrote them have failed, or after they
//     were set aside and the operator was told.
package sqlite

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
// The Replicator has the one lock that all parts share. A key's turn lets one goroutine at a time work on the key's files.
//
//	Replicator
//	  roster      the slots, keys and databases in memory                 roster.go
//	  watcher     the events of the directory                             watcher.go
//	  backlog     the keys with events, and who waits for them            backlog.go
//	  placer      which slots have their files here                       placer.go
//	  stock       the files from before this process                      stock.go
//	  deletions   the last wave, and deleted files that are still open    deletion.go, orphan.go
//	  openFiles   how many databases are open, and which closes next      openfiles.go
//	  unmatched   written files that are no databases                     unmatched.go
//	keyFiles      one key: its phase, turn and visits                     keyfiles.go
//	  rounds      its changes, and the round that works on them           change.go, round.go
//	database      one database: its open file                             database.go
//	  tally       its events, and which of them are dealt with            tally.go
//	  sender      the records that are on their way to the store          replicate.go, send.go
//	  placement   the pages in which the file may differ from the store   placement.go
//	  verifier    whether the file was compared with the store            verify.go, audit.go
//	  standby     the file that a replica keeps of a large database       standby.go
//	  asideCopy   the copy of bytes that the replicas lack                aside.go, asidedir.go
//	  offers      what was sent to the node that serves the key           adopt.go
//
// # Invariants
//
//   - A response leaves only after everything that it may depend on is replicated.
//   - A request finds its key's databases equal to the replicated state, except for commits of the service that are being replicated.
//   - Bytes that the replicas do not have are overwritten or deleted only if the requests that wrote them have failed, or after they
//     were set aside and the operator was told.
package sqlite

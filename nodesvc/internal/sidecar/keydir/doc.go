// Package keydir keeps the directory of a key equal to its replicated state. It knows nothing of requests, and starts no process.
//
// While no program runs, Place makes the directory equal to the store (place.go). While one does, events mark the paths that it touches
// (events.go), and a cut replicates them (cut.go): it reads what is marked, and again what has changed meanwhile, until it has the
// directory as it was at one moment. A kill -9 could have left that state, so the program can start from it.
//
// The program is one for the key, or a service that has the directories of all keys (shared.go).
//
// In the store, an index has an entry for each path (index.go), and package keystate has the pages. Plain files are compared by the
// hashes of their pages (plain.go), SQLite databases are read by package dbfile (database.go). An audit then reads all again
// (audit.go). An upload is read only at its end while events allow that (upload.go), and staged once
// in a cut (growing.go). The directory of a long sleeper goes once it is proven equal to the store (cold.go).
//
// The store wins a difference that no write explains. A wake verifies the files (verify.go). A cut asks what the program was doing
// (witness.go) before it replicates a deletion (deletion.go) or a suspect change (suspect.go). The invariants:
//
//   - If a change may be damage, what the replicas had is kept before they take it, and the operator is told (doubt.go). If that shows
//     only afterwards, as with a slow rm -r, the small files are still kept, and the others are named (early.go).
//   - A store that has failed wins nothing, and no file is blamed for its errors.
//   - All files of a cut take effect together, or none does.
//   - Bytes that the replicas do not have are deleted only if the caller says that no client relies on them. Otherwise they are set
//     aside, and the operator is told.
//   - The directory is untrusted input. Only package safedir leads into it, and its size is checked before it is read (budget.go).
package keydir

// Package keydir keeps the directory of a key equal to its replicated state. It starts no process, and its callers decide when it works.
//
// # One write, from the program to the follower
//
// A request wakes the key. Host.Place has package place make the directory equal to the store, and begins to watch it. The program then
// appends a line to the file "notes", and responds.
//
//  1. Linux queues an event inside the system call. The event marks the path (events.go).
//  2. The sidecar holds the response back, and calls Directory.Cut (cut.go, passes.go).
//  3. A pass takes the marks, and looks at what is at their paths (survey.go, readpath.go). It compares the hashes of a plain file's pages
//     with those of the store (plain.go, pages.go). For an SQLite database, package dbfile finds the pages (readdatabase.go).
//  4. The pass collects the facts about the change, and verdict.Decide says what happens (judge.go, deletion.go). Here it is replicated.
//  5. Further passes follow until one finds nothing new. The cut then has the directory as it was at one moment. A kill -9 could have left
//     that state, so the program can start from it.
//  6. The cut checks that the directory and its guard are still there. It makes one record of the last page of "notes" and its new entry
//     in the index (commit.go, package dirstore).
//  7. Cut.Replicate returns when the follower has the record on its disk, and the response leaves. The follower applies the record to its
//     store. It writes no file until it has to serve the key.
//  8. Later, package diraudit reads "notes" again, and compares it with the store (audit.go).
//
// # The parts
//
//	keydir    captures what a running program changes
//	outside   copies what an image's program writes outside of its volumes into the directory
//	place     places a directory that no program uses
//	diraudit  audits what was captured
//	verdict   decides between a file and the store
//	localdirs has what these share on a node: settings, paths, kept copies and the return of deleted files
//	dirstore  is the directory in the store: its index and its deleted files
//	filestat  has what the file system says about files
//
// # Owners
//
// A Directory has four parts, which last while its key is awake:
//
//	tree            the directory on the disk, and its watches                  tree.go
//	events          what has happened since the last cut, under one lock        events.go, marks.go
//	databaseSet     the SQLite databases, and their open files                  database.go
//	baseline        what the store has, and what earlier cuts have learned      baseline.go
//
// A cut (passes.go) has these, for one call of Directory.Cut:
//
//	budget          how long it may take, and how much it may add               budget.go
//	progress        whether it needs another pass                               passes.go
//	survey          what is at the marked paths                                 survey.go, claim.go
//	plainReader     how much of a plain file is read, and when it is staged     plain.go
//	databaseReader  which files are databases, and which one is read last       readdatabase.go
//	findings        the versions that the passes have found, and their pages    findings.go
//	judge           whether a change is damage                                  judge.go
//	committer       the records on their way to the replicas                    commit.go
//
// To read less, a cut knows of files that stay open (writer.go), uploads (upload.go, growing.go) and renamed directories
// (moved.go). To write less, it lets the times wait that reads have renewed (touches.go). Entries also have extended attributes (attributes.go).
// With --files, one service has the directories of all keys (service.go, witness.go, oddities.go).
//
// # Invariants
//
//   - While a key's program runs, every change in its directory is its own. The store wins only on proof.
//   - All files of a cut take effect together, or none does.
//   - A store that has failed wins nothing, and no file is blamed for its errors.
//   - The directory is untrusted input. Only package safedir leads into it, and its size is checked before it is read (budget.go).
package keydir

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
//     that state, so the program can start from it. Only a file that is being rewritten may keep its version from before.
//  6. The cut checks that the directory and its guard are still there. It makes one record of the last page of "notes" and its new entry
//     in the index (commit.go, package dirstore).
//  7. Cut.Replicate returns when the follower has the record on its disk, and the response leaves. The follower applies the record to its
//     store. It writes no file until it has to serve the key.
//  8. Later, package diraudit reads "notes" again, and compares it with the store (audit.go).
//
// # Events say what to read
//
// At a response, the queue of inotify names every file that was written before it. Unlike a sweep, that costs nothing for idle files, and
// unlike fanotify it needs no root. A write through a mapping has no event, so a cut also reads the files that are open for writing. After
// five passes with changes, a cut pauses the program.
//
// The sidecar reads databases without locks. So SQLite's last connection completes the file, and the program can copy or rename it.
// SQLite's shared lock would fail programs that have no busy timeout. Keeping the write-ahead log alive would be faster, but the file of a
// closed database would then lack commits.
//
// Files are stored as databases of package keystate, so transfers, backups and restores need no second path. One record commits all files,
// because committing file by file could replicate a row without the upload that it names. An undo kills the program, whose memory would be
// stale.
//
// # A running program owns its changes
//
// Linux does not say which process has changed a file. To guess from counts and times whether rm is running would give healthy programs
// warnings, waits and kills. To undo every change outside of requests would break timers. So the store wins only on proof:
//
//   - A wake compares the files with the store. Their sizes and times say only how soon. A repeated wake of a large key
//     compares less (place/rewake.go).
//   - A page that a log or a journal names is a write. Around other pages, the database's structure is checked.
//   - A guard file beside the directory shows a removal that begins above it. The guard is older than all files, and comes first in
//     listings.
//
// A deleted file keeps its pages for a while. Its entry moves to a list, which is one more file of the key, and so survives a failover. The
// key's primary ends that time with a commit that histories leave out. A snapshot of the store in place of the list would delay the purges
// of all keys.
//
// # An upload takes turns with other writes
//
// Linux says that a file was written, but not where. Without turns, the cut of each write would read a growing upload from its start. So
// the upload's body pauses while another write is in the program. It pauses for at most 2 s, and not while a cut waits for a file that is
// being replaced. The body gets at most 16 MiB ahead of the replicas, so that reads have little to wait for.
//
// Events are the proof, never the pause. A cut reads only the file's end if none of the file's events falls into the other write's time,
// the file has bytes of the body, and nothing has opened, read or mapped it. The cut for the upload's own response reads everything. After
// a failover, only what an unanswered upload has overwritten in its own file can be missing.
//
// A cut cannot assume that other requests leave the upload's file alone, because it would then lose their writes to that file. Nor can it
// ask the kernel for the file's dirty pages, because an fsync makes them clean.
//
// # Shortcuts for large files
//
// If a cut compares whole files, the cost of a small request grows with the size of its tenant's files. So a cut has shortcuts, each with a
// proof. If a part of the proof is missing, the cut compares everything. No shortcut changes when the content of a write is acknowledged.
//
// A deleted rollback journal names the pages of its commit. When a request enters, the sidecar creates the next journal empty and keeps it
// open, because a commit can be over before its event is read. After a response it creates none, since the program may be removing the
// directory then. The events must be those of one transaction, and the change counter must continue. SQLite writes no record for new and
// free pages. So the cut also reads the pages beyond the header's size, and all pages that a changed trunk of the free list names. Reading
// only those that have left their trunk would not do, because a transaction can fill a page and give it back. The journal has each page as
// the transaction found it, so rot shows before the commit hides it.
//
// Only --per-key uses journals in this way. --sqlite switches large databases to a write-ahead log, and a service with all keys in one
// directory could take the empty files for its own. The journal modes TRUNCATE and PERSIST have no shortcut, because their commits destroy
// the journal or its header.
//
// If a read only renews a file's time, the cut may delay replicating that time for 30 s. Sessions expire by such times after many minutes,
// so little depends on the last seconds. A write's response, a change outside of requests and the program's end replicate the times at
// once.
//
// A file that is open with O_APPEND is still read whole, because RWF_NOAPPEND, a cleared flag and a punched or collapsed range change it
// without a trace. Tracing the program's system calls would slow all of them.
//
// Audits find what a shortcut has missed. For a busy key they read 32 KiB per second, and begin at least every ten minutes.
//
// # The parts
//
//	keydir    captures what a running program changes
//	outside   copies what an image's program writes outside of its volumes into the directory
//	place     places a directory that no program uses
//	diraudit  audits what was captured
//	verdict   decides between a file and the store
//	rewrite   decides about a file that is half written
//	localdirs has what these share on a node: settings, paths, kept copies and the return of deleted files
//	dirstore  is the directory in the store: its index and its deleted files
//	filestat  has what the file system says about files
//
// # Owners
//
// A Directory has three parts, which last while its key is awake:
//
//	tree      the directory on the disk, and its watches                       tree.go
//	events    what has happened since the last cut, and the SQLite databases   events.go, marks.go, database.go
//	baseline  what the store has, and what earlier cuts have learned           baseline.go
//
// A cut lasts for one call of Directory.Cut. Each of its jobs has a file:
//
//	passes.go            whether it needs another pass
//	budget.go            how long it may take, and how much it may add
//	survey.go, claim.go  what is at the marked paths
//	plain.go             how much of a plain file is read, and when it is staged
//	readdatabase.go      which files are databases, and which one is read last
//	findings.go          the versions that the passes have found, and their pages
//	judge.go             whether a change is damage
//	rewrite.go           whether a file is left out, or its stored version retained
//	commit.go            the records on their way to the replicas
//
// To read less, a cut knows of files that stay open (writer.go), uploads (upload.go, growing.go) and renamed directories
// (moved.go). To write less, it lets the times wait that reads have renewed (touches.go). Entries also have extended attributes (attributes.go).
// With --files, one service has the directories of all keys (service.go, witness.go, oddities.go).
//
// # Invariants
//
//   - While a key's program runs, every change in its directory is its own. The store wins only on proof.
//   - All files of a cut take effect together, or none does.
//   - Only an unsafe request replaces a whole file with one that is being rewritten, and the store then retains the whole one.
//   - A store that has failed wins nothing, and no file is blamed for its errors.
//   - The directory is untrusted input. Only package safedir leads into it, and its size is checked before it is read (budget.go).
package keydir

// Package twin sends one seeded sequence of requests to a service with SQLite files twice: alone on a directory, and behind a
// cluster of three sidecars that are killed, restarted and drained. Responses and final contents must be equal, unless the
// cluster has refused or warned as its contract says. The package has only tests, which need Linux and python3. `make twin` runs them.
//
// The variants are the patterns {key}.db and {key}/*.db, --per-key, --files, "large" and "newest". The last one is --per-key with the SQLite
// in the directory NEWEST_SQLITE, which {key}/*.db has too; the others have the system's. `make test-state` runs one sequence for each, with
// every habit except the largest database.
//
// # Steps
//
// steps_test.go draws the sequences. A step has three parts:
//
//   - A habit is what the service does with a database: a journal mode, a checkpoint, a kept connection, a reader that stays,
//     VACUUM INTO, a rename, a link and so on. A new habit is one row in testdata/habits.py. Those of modes.py combine each locking and
//     journal mode with a small cache, savepoints and writes in the background.
//   - A route is how the habit gets there: a request for the key, alone or beside others; one with an Upgrade that the service
//     ignores; one for another key, of the same or another node; one without a key; or a job.
//   - A fault may follow the response at once: kill -9 of the key's node, a restart, a drain, or the return of a node.
//
// With --per-key and --files, every step is a request for its key, and none may differ. testdata/files.py adds habits: plain files
// that are appended to, overwritten, renamed, linked, mapped or kept open, and directories that come, move and go. Their bytes, modes
// and the times that were set must be equal, too. With --files, no file stays open.
//
// # Large files
//
// A sidecar with --per-key takes shortcuts for large files, and the variant "large" tries to fool them. Its habits are in
// testdata/journals.py, logs.py and sessions.py. Each step is a series of requests for its key: four lead the sidecar to a shortcut, and the
// others do what it could miss. After each of those, an export of the key must equal the service alone. An audit follows every second step.
// It may find a difference only after a write that docs/reference/per-key.md says a sidecar can miss, and must then replicate it.
//
// # What is right
//
// At the end, the tables, integrity_check, page size and file mode of each database must be equal after its node was killed, and all
// except the mode in stead export. For some requests the test pauses the key's follower, and no response may come meanwhile.
// No audit may find a difference. oracle_test.go lets only these steps differ, and the refusal or warning must name the file:
//
//   - The service writes a database of a key that exists on another node, or bytes that are no database. The cluster must set the
//     bytes aside, warn, and refuse the request with state_unusable. It need not refuse a request without a key, or one within a minute
//     after a job wrote there.
//   - The service creates a database for a key of another node. The cluster must adopt it if the key is new. If the key has or had
//     other databases, it may do as above.
//   - The service writes a database outside a request for its key, within 1 s after the key's files were refused. The cluster may
//     refuse as above: it is putting the files back.
//   - The service writes a file that matches no pattern. The cluster must warn, and leave the file there.
//   - The service uses nolock or locking_mode=EXCLUSIVE. The cluster may refuse with state_unusable; for a connection that stays,
//     also later requests, until the test closes it.
//   - The service uses symbolic or hard links. The cluster may warn.
//
// # Variables of make twin
//
//   - TWIN_TIME (5m): how long new sequences begin; 0: one for each variant.
//   - TWIN_SEED (by the clock, printed): of the first sequence. It fixes the steps, but not which keys share a node.
//   - TWIN_STEPS: steps as a failure prints them, to run instead.
//   - TWIN_ONLY: regular expression for the names of the variants to run, such as "large".
//   - TWIN_SKIP: regular expression for steps to leave out.
//   - TWIN_BINARY (built from the source): another binary for the cluster.
//
// # Failures and mutants
//
// After the first difference, the test shortens the sequence. It prints the seed, the steps, and what the nodes have logged about the keys.
//
// With --sqlite, a sidecar warns if a copy overwrites a database in place, or if a reader delays a purge. The test counts these as false
// alarms, so a long run has to leave those steps out: TWIN_SKIP='^(copy|reader-stays)'. The sidecars have --caches=false, because a restart
// would close the connections that habits keep.
//
// `make twin-mutants` builds sidecars that are broken on purpose: they ignore renames, release the response to an ignored upgrade, skip the
// databases of other keys, miss writes in new subdirectories, or lack a part of a shortcut's proof. It prints the shortest sequence that
// shows each, and fails if one is not found.
package twin

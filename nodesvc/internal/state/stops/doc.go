// Package stops stops real SQLite after each of its system calls, and checks what packages dbfile, keydir and audit make of that moment.
// It has only tests. Random stress rarely finds such moments.
//
// A writer runs a short scenario on a database that is too large to be compared after each checkpoint. The capture sees nothing of it,
// except after one system call. There it looks, audits, or rests the file; or the writer is killed. Whenever the capture answers, the store
// must have all commits that had returned, and no part of another. In the end it must have the pages that SQLite reads.
//
// The writer is testdata/writer.c. It needs no tracing: SQLite lets a program replace its system calls. It runs with the system's SQLite,
// and with the one in the directory NEWEST_SQLITE, which has include and lib.
package stops

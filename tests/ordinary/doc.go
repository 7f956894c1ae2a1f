// Package ordinary checks that Stead leaves a healthy program alone, and measures what Stead costs it. `make ordinary`.
//
// Each program runs twice: alone on a directory, and with --per-key in a cluster of its own that has the settings of stead setup. No fault
// is injected. Both copies get the same requests, and each response is compared with what was written.
//
// Every program stores notes, which are numbered texts. In each round (day_test.go):
//
//  1. A client writes and edits notes.
//  2. The client deletes half of all notes, and the program cleans up.
//  3. The program makes a backup, takes more changes, and restores the backup.
//  4. The key sleeps, and wakes.
//  5. The key moves to another node, while the client writes.
//
// The test collects complaints (complaints_test.go), and fails at its end if there are any. So it also measures a binary that fails.
//
// Programs also run as container images (images_test.go). TestLifeOfImages takes those through faults, a rollback and a rebuild.
// TestUndoOfDeletion removes all files of each program, and brings them back.
//
// To add a program, write a file like nginx_test.go, and add it to programs in program_test.go.
package ordinary

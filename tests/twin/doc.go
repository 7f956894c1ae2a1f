// Package twin sends one seeded sequence of requests to a service with SQLite files twice: alone on a directory, and behind a
// cluster of three sidecars that are killed, restarted and drained. Responses and final contents must be equal, unless the
// cluster has refused or warned as its contract says. The package has only tests; docs/internals/testing.md says how to run them.
//
// testdata/habits.py and files.py have what the service does, steps_test.go draws the sequences, and oracle_test.go says what is right.
package twin

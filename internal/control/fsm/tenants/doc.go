// Package tenants owns what the replicated state knows of keys: their limits and suspensions, hosts, lives, creations and erasures, the
// releases of their programs, jobs, and the tokens with which other programs manage them. It has the commands that change these.
//
// Each of them is a part, with files of its name. A part decides what a restore and a rebuild do with it; parts.go lists the parts. A View
// answers questions, and a Txn applies one command.
//
// The package reads the ring and the archives, and cannot change them, except that it removes the pin of a deleted key. It is pure.
package tenants

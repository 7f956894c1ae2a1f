// Package diraudit reads the files of a key's directory again, and compares them with the store. Package audit says when.
//
// It has its own readers, so that a fault of the capture cannot hide itself. It changes no file and replicates nothing: to heal a
// difference, it has the capture read the whole file again.
//
// The invariant: a difference counts only if it outlasts a cut, and no event explains it.
package diraudit

// Package diraudit reads the files of a key's directory again, and compares them with the store. Package audit says when.
//
// It compares bytes, and uses none of the capture's hashes. It changes no file and replicates nothing: to heal a
// difference, it has the capture read the whole file again.
//
// The invariant: while a program runs, a difference counts only if the capture has looked since, and no event explains it.
package diraudit

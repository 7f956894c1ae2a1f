// Package ledger stores the long history of the ring in few bytes: rings in a Track, and changes that have ended on a Shelf.
//
// The package is pure, and its values never change: an addition returns a new value, which shares most of its memory with the old one.
// All members must reach the same bytes, so nothing is compressed by a library. The encodings are in snapshots: never change them.
//
// The package does not decide what is recorded, or how much is kept; package history does.
package ledger

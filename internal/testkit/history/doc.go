// Package history records clients' operations on keys, and checks whether they are linearizable (Herlihy and Wing
// 1990): whether a single copy of each key, changed by one operation at a time, could have responded like this. Package
// porcupine (Lowe 2017) does the search.
//
// It owns operations, their journal and the checks. It knows nothing about HTTP, clusters or faults.
//
// Its invariants: each value is written only once; an operation with an unknown result stays open forever; a refused
// operation is removed; a key has at most OperationsMax operations and OpenMax open ones, so that every search ends.
package history

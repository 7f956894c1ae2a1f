// Package chaos runs a cluster of real processes under load, injects faults and moves slots, and checks every operation
// at the end. Run it with `make chaos`; docs/internals/testing.md describes it.
//
// It owns the processes, their network and disks, the faults, the load and the counts. Package history decides whether
// the responses are correct.
//
// Its invariants: the run has its own network and mounts, and changes none of the machine's; the seed fixes the faults
// and their order; a run in which too little happened fails.
//
// Files with the build tag chaos need Linux and root. The others, which decide about faults and results, do not.
package chaos

// Package baddays gives one machine of three a hung disk, a full disk, a pause or a successor. Run it with `make bad-days`.
//
// Each machine has a disk of its own, a member, and a sidecar with --per-key, with the default timers. Clients write to all keys and read
// them. The fault lasts until every key responds again and the doctor has found something. Then the test acts as an operator who knows
// only what the doctor says, and fails on advice to force something. At the end the doctor must find nothing, and each key must have
// every acknowledged write. The test prints its times, and asserts none.
package baddays

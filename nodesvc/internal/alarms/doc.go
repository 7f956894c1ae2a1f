// Package alarms keeps requests that a service gets at a later time, and sends them.
//
// An alarm belongs to a sharding key and is part of the state of the key's slot: package replication has its records in the slot's log,
// and its state in copies and backups. A Store keeps the alarms of a node. Its Runner sends those that are due, if the node serves their
// slot.
//
// The Store also has the marks of jobs, which say which keys of the slot a job has run. They must move with the slot, as alarms do.
//
// The invariants:
//
//   - An alarm is deleted only after a response with status 2xx, or by request. So it is sent at least once. One that repeats
//     is deleted only by request.
//   - No alarm is sent before its time by the clock of the node, nor while the node has not confirmed that it serves the slot.
//   - The alarms of a key are sent one after the other, in the order of their times. After a failure, an alarm's time is that of its next
//     attempt; others do not wait for it.
//   - Nothing happens while no alarm is due: a Runner knows the next time of each slot.
package alarms

// Package replication keeps the slots of one node: it replicates the records of the service's updates to other nodes, and
// moves slots between nodes while they are in use.
//
// It owns the roles of this store in its slots, the flow of records to other replicas and to the service, copies, handovers and the
// deletion of state. It does not decide which configurations there may be, who must acknowledge a record or when a slot opens: package
// ownership does. Nor does it own the log (slotlog), connections (peer) or registration (node/membership).
//
// It holds the invariants of package ownership in this way:
//
//   - A message that arrives only changes the slot's fields and queues work. One worker at a time does a slot's work.
//   - A store acknowledges and commits nothing in an epoch before that epoch is on its disk.
//   - An acknowledgement counts only in the epoch in which it was given.
//
// A slot (slot.go) has a log (replicalog.go), a service's state to which the log is applied (applier.go) and a role (role.go),
// primary or follower. To follow a write, start at Engine.Update in update.go, then read primary.go and follower.go.
//
// # Followers
//
// A follower rejects the records of an earlier epoch. If its log has diverged from the primary's, it cuts the log back to their common
// part, or gets a transfer of the whole state. If it would lose committed records in that way, it objects instead (dispute.go). Each record
// carries a digest of all records so far, and a follower whose digest differs gets a transfer.
//
// A busy disk is not a failure. A replica leaves the in-sync set if it owes an acknowledgement for a second, but gets more time while it
// shows progress (silentreplicas.go). Otherwise a few large values would remove it from thousands of slots.
//
// A node that has stopped on purpose stays in sync for 10 s in idle slots, so a restart needs few new configurations. If all nodes stop,
// the sets stay as they are, so the first node that returns can serve.
//
// # Moves
//
// Every change of an in-sync set costs a write on all replicas, so many moves delay all slots. But fixed pauses would make every restart
// take minutes. So a node adapts the rate of its moves to its latency (changepace.go). It hands over many idle slots at a time, but only
// one busy slot, because requests wait during a handover.
//
// With state none there are no other replicas. A store then deletes its state of each slot that another store has served (supersede.go).
//
// The jobs of each second visit only active slots (activeslots.go). Taking a slot's lock makes it active, and it rests once no job needs
// it. Each minute, a node visits all slots, in case it has forgotten one.
//
// # Full disks
//
// The reserve of a disk is for reads and deletions. Without it, a full disk would also refuse the records that free it. And a read often
// needs a write, because a wake places files and a program writes at its start. A request's HTTP method cannot decide who may use the
// reserve, since some services read or delete by POST.
//
//   - An update that frees space may use the whole reserve. The code that makes its records marks the context (package fulldisk).
//   - An update on which a read or a DELETE depends may use half of the reserve. Followers say only that they are full, so the other nodes
//     also share a quarter equally. Only the primary decides.
//   - A primary keeps its slots down to that half. As a follower it would refuse writes too, and its successor would need room for the
//     files.
//   - A full node purges within 30 s, because deleted bytes stay in logs and tables until then.
//
// A wake can therefore take a disk into its reserve, and so stop writes.
//
// # Messages
//
// Package peer carries these messages, as the bodies of its urgent and bulk frames. Numbers are big-endian. A seq, an epoch, a digest, a
// cursor and the number of a transfer are u64. A slot is u16, and a flag is one byte, 0 or 1. An id begins with its length as u8, a refusal
// (at most 1,024 bytes) with its length as u16, and a record or a list with its length as u32. A replica is a node id and a store id, and
// replicas begin with their count as u8. A history is a list of (epoch, first seq).
//
//	1   Start       slot, epoch, primary (replica), in-sync set (replicas), history, last seq, committed seq
//	2   Started     slot, epoch, last seq that both have, needs a transfer (flag), digest at that seq
//	3   Append      slot, epoch, committed seq, list of (seq, epoch, kind u8, digest, record)
//	4   Ack         slot, epoch, seq up to which the log is durable, digest, disk is full (flag)
//	5   Stale       slot, the higher epoch that the sender knows
//	6   Commits     list of (slot, epoch, seq)
//	7   Confirm     id u64, list of at most 65,536 (slot, epoch)
//	8   Confirmed   id u64, list of the positions (u16) whose epochs are not current
//	9   Offer       slot, epoch, transfer, seq, digest, history, size in bytes u64
//	10  OfferReply  slot, transfer, cursor from which chunks are wanted, all has arrived (flag), refusal
//	11  Chunk       slot, transfer, a frame of package transfer up to the end of the message
//	12  ChunkAck    slot, transfer, cursor, all has arrived (flag), the state is restored (flag), refusal
//	13  Seal        slot, epoch, last seq, the process is stopping (flag)
//	15  Opened      slot, epoch, in-sync set (replicas)
//	16  Preparing   slot, epoch, the sender cannot take the slot yet (flag)
//	20  Compare     slot, epoch, id u64, seq, pace u8 (0 background, 1 urgent)
//	21  Compared    slot, epoch, id u64, SHA-256 of the state (32 bytes), witness (flag), refusal
//	22  Verdict     slot, epoch, u8 (0 all replicas agree, 1 they differ, 2 they differ and the receiver's is replaced)
//	23  NoRoom      slot, epoch, a disk of the sender or of its service is nearly full (flag)
//
// Each message has a Go type of the same name, whose comment says what it means. A message that is longer or shorter than its fields is
// ignored as malformed. A Chunk is bulk data, and so is an Append that may wait. A replica sends NoRoom before Preparing, and Preparing
// before Started, and it sends both again when they change. A replica is a witness if its state was not transferred from another replica,
// or if all replicas have agreed since.
package replication

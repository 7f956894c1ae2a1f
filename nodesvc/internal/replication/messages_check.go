package replication

import (
	"crypto/sha256"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// Kinds of the messages by which replicas are compared, and of NoRoom. They are on the wire: never renumber or reuse them.
const (
	kindCompare  uint8 = 20
	kindCompared uint8 = 21
	kindVerdict  uint8 = 22
	kindNoRoom   uint8 = 23
)

// handleCheck handles the messages of this file. It ignores other kinds, which are of a later version.
func (e *Engine) handleCheck(from api.Replica, kind uint8, body []byte) error {
	switch kind {
	case kindCompare:
		return handleSlotMessage(e, body, func(s *slot, m Compare) { s.follower.onCompare(from, m) })
	case kindCompared:
		return handleReply(e, body, func(p *primary, m Compared) { p.slot.onCompared(from, m) })
	case kindVerdict:
		return handleSlotMessage(e, body, func(s *slot, m Verdict) {
			if s.follower.isFollowing(from, m.Epoch) {
				s.acceptStanding(m.Standing)
			}
		})
	case kindNoRoom:
		return handleReply(e, body, func(p *primary, m NoRoom) { p.onNoRoom(from, m) })
	default:
		return nil
	}
}

// Compare asks a follower for the digest of its state after record Seq. The primary has not said that a later record is committed.
type Compare struct {
	SlotEpoch
	ID   uint64 // the sender's, repeated in the answer
	Seq  ownership.Seq
	Pace Pace
}

func (Compare) kind() uint8 { return kindCompare }

func (m Compare) append(dst []byte) []byte {
	return append(appendUint64(appendUint64(m.SlotEpoch.append(dst), m.ID), uint64(m.Seq)), byte(m.Pace))
}

func (m *Compare) read(r *decoder) {
	m.SlotEpoch.read(r)
	m.ID, m.Seq, m.Pace = r.uint64(), r.seq(), Pace(r.uint8())
	r.failIf(m.Pace > Urgent)
}

// Compared answers Compare.
type Compared struct {
	SlotEpoch
	ID     uint64
	Digest [sha256.Size]byte
	// Witness says that the state is no copy of another replica's, or that all replicas have agreed since it was copied.
	Witness bool
	Refusal string // why there is no digest
}

func (Compared) kind() uint8 { return kindCompared }

func (m Compared) append(dst []byte) []byte {
	dst = append(appendUint64(m.SlotEpoch.append(dst), m.ID), m.Digest[:]...)
	return appendRefusal(appendBool(dst, m.Witness), m.Refusal)
}

func (m *Compared) read(r *decoder) {
	m.SlotEpoch.read(r)
	m.ID = r.uint64()
	copy(m.Digest[:], r.bytes(sha256.Size))
	m.Witness, m.Refusal = r.bool(), r.refusal()
}

// Verdict tells a follower what a comparison has shown about its state.
type Verdict struct {
	SlotEpoch
	Standing standing
}

func (Verdict) kind() uint8 { return kindVerdict }

func (m Verdict) append(dst []byte) []byte { return append(m.SlotEpoch.append(dst), byte(m.Standing)) }

func (m *Verdict) read(r *decoder) {
	m.SlotEpoch.read(r)
	m.Standing = standing(r.uint8())
	r.failIf(m.Standing > unsound)
}

// NoRoom says whether a disk of the sender, or of its service, is nearly full: then it should not be primary. A replica that has not sent
// it has room.
type NoRoom struct {
	SlotEpoch
	Full bool
}

func (NoRoom) kind() uint8 { return kindNoRoom }

func (m NoRoom) append(dst []byte) []byte { return appendBool(m.SlotEpoch.append(dst), m.Full) }

func (m *NoRoom) read(r *decoder) {
	m.SlotEpoch.read(r)
	m.Full = r.bool()
}

package replication

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// refusalMax is how many bytes of a refusal are sent: longer ones are cut.
const refusalMax = 1 << 10

// Offer offers a replica a copy of the slot's state.
type Offer struct {
	SlotEpoch
	Copy    uint64        // the sender's id of the copy
	Seq     ownership.Seq // last record that the state includes
	Digest  uint64        // of the log up to Seq
	History []ownership.EpochStart
	Size    uint64 // bytes of the state
}

func (Offer) kind() uint8 { return kindOffer }

func (m Offer) append(dst []byte) []byte {
	dst = appendUint64(m.SlotEpoch.append(dst), m.Copy)
	dst = appendUint64(dst, uint64(m.Seq))
	dst = appendHistory(appendUint64(dst, m.Digest), m.History)
	return appendUint64(dst, m.Size)
}

func (m *Offer) read(r *decoder) {
	m.SlotEpoch.read(r)
	m.Copy, m.Seq, m.Digest, m.History, m.Size = r.uint64(), r.seq(), r.uint64(), r.history(), r.uint64()
}

// OfferReply answers Offer. Unless Refusal is set, chunks are accepted from Cursor on.
type OfferReply struct {
	Slot    api.Slot
	Copy    uint64
	Cursor  uint64 // bytes of the state that have arrived already
	Whole   bool   // all have
	Refusal string
}

func (OfferReply) kind() uint8 { return kindOfferReply }

func (m OfferReply) append(dst []byte) []byte {
	dst = appendUint64(appendUint16(dst, uint16(m.Slot)), m.Copy)
	return appendRefusal(appendBool(appendUint64(dst, m.Cursor), m.Whole), m.Refusal)
}

func (m *OfferReply) read(r *decoder) {
	m.Slot, m.Copy, m.Cursor = api.Slot(r.uint16()), r.uint64(), r.uint64()
	m.Whole, m.Refusal = r.bool(), r.refusal()
}

// Chunk carries a frame of package transfer. It is sent in the bulk lane.
type Chunk struct {
	Slot  api.Slot
	Copy  uint64
	Frame []byte // at most transfer.FrameMax
}

func (Chunk) kind() uint8 { return kindChunk }

func (m Chunk) append(dst []byte) []byte {
	return append(appendUint64(appendUint16(dst, uint16(m.Slot)), m.Copy), m.Frame...)
}

func (m *Chunk) read(r *decoder) {
	m.Slot, m.Copy, m.Frame = api.Slot(r.uint16()), r.uint64(), r.rest()
}

// ChunkAck says how much of a state has arrived. Without Cursor, Whole and Refusal it asks for the copy to be offered again.
type ChunkAck struct {
	Slot     api.Slot
	Copy     uint64
	Cursor   uint64
	Whole    bool // all has arrived
	Restored bool // and is the replica's state now, on disk
	Refusal  string
}

func (ChunkAck) kind() uint8 { return kindChunkAck }

func (m ChunkAck) append(dst []byte) []byte {
	dst = appendUint64(appendUint16(dst, uint16(m.Slot)), m.Copy)
	dst = appendBool(appendBool(appendUint64(dst, m.Cursor), m.Whole), m.Restored)
	return appendRefusal(dst, m.Refusal)
}

func (m *ChunkAck) read(r *decoder) {
	m.Slot, m.Copy, m.Cursor = api.Slot(r.uint16()), r.uint64(), r.uint64()
	m.Whole, m.Restored, m.Refusal = r.bool(), r.bool(), r.refusal()
}

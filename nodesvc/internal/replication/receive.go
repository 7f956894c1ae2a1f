package replication

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication/peer"
)

func replicaOf(hello peer.Hello) api.Replica {
	return api.Replica{Node: hello.Node, Store: hello.Store}
}

// Connected is called when a node has connected. With Disconnected and Receive it implements peer.Handler.
func (e *Engine) Connected(from peer.Hello) {
	replica := replicaOf(from)
	e.slots.lockEach(func(s *slot) {
		if s.primary != nil {
			s.primary.peerConnected(replica)
			if s.isWanted(replica.Node) {
				e.reconciles.add(s)
			}
		}
	})
}

// Disconnected is called when the connection to a node has ended.
func (e *Engine) Disconnected(from peer.Hello) {
	replica := replicaOf(from)
	e.confirms.failPeer(from.Node)
	e.copies.failPeer(from.Node)
	e.slots.lockEach(func(s *slot) {
		if s.primary != nil {
			s.primary.peerDisconnected(replica)
		}
		s.follower.peerDisconnected(replica)
	})
}

// Receive handles a message. One that is malformed was not sent by this protocol: it is logged and ignored.
func (e *Engine) Receive(from peer.Hello, kind uint8, body []byte) {
	if err := e.handle(replicaOf(from), kind, body); err != nil {
		e.logger.Warn("malformed message", "from", from.Node, "kind", kind, "error", err)
	}
}

func (e *Engine) handle(from api.Replica, kind uint8, body []byte) error {
	switch kind {
	case kindStart:
		return handleSlotMessage(e, body, func(s *slot, m Start) { s.follower.onStart(from, m) })
	case kindStarted:
		return handleReply(e, body, func(p *primary, m Started) { p.onStarted(from, m) })
	case kindAppend:
		return handleSlotMessage(e, body, func(s *slot, m Append) { s.follower.onAppend(from, m) })
	case kindAck:
		return handleReply(e, body, func(p *primary, m Ack) { p.onAck(from, m) })
	case kindStale:
		return handleSlotMessage(e, body, func(s *slot, _ Stale) {
			e.count.epochsRefused.Add(1)
			e.reconciles.add(s) // the control plane will say which epoch is higher
		})
	case kindSeal:
		return handleSlotMessage(e, body, func(s *slot, m Seal) { s.follower.onSeal(from, m) })
	case kindOpened:
		return handleSlotMessage(e, body, func(s *slot, m Opened) { s.follower.onOpened(from, m) })
	case kindPreparing:
		return handleReply(e, body, func(p *primary, m Preparing) { p.onPreparing(from, m) })
	case kindCommits:
		return handleMessage(body, func(m Commits) { e.onCommits(from, m) })
	case kindConfirm:
		return handleMessage(body, func(m Confirm) { e.onConfirm(from.Node, m) })
	case kindConfirmed:
		return handleMessage(body, func(m Confirmed) { e.confirms.onConfirmed(from.Node, m) })
	case kindOffer:
		return handleSlotMessage(e, body, func(s *slot, m Offer) {
			have, refusal := s.follower.onOffer(from, m)
			e.peers.send(from.Node, OfferReply{Slot: m.Slot, Copy: m.Copy, Cursor: have.Cursor, Whole: have.Done, Refusal: refusal})
		})
	case kindOfferReply:
		return handleMessage(body, func(m OfferReply) {
			e.copies.withCopy(m.Copy, func(out *outgoingCopy) { trySend(out.replies, m) })
		})
	case kindChunk:
		return handleSlotMessage(e, body, func(s *slot, m Chunk) { s.follower.onChunk(from, m) })
	case kindChunkAck:
		return handleMessage(body, func(m ChunkAck) {
			e.copies.withCopy(m.Copy, func(out *outgoingCopy) { out.onAck(m) })
		})
	default:
		return e.handleCheck(from, kind, body)
	}
}

// slotMessage is a message about one slot, in an epoch if it depends on that.
type slotMessage interface{ about() SlotEpoch }

func (m SlotEpoch) about() SlotEpoch { return m }
func (m Chunk) about() SlotEpoch     { return SlotEpoch{Slot: m.Slot} }

// handleSlotMessage decodes a message about a slot and calls f with the slot locked.
func handleSlotMessage[M slotMessage, P interface {
	*M
	read(*decoder)
}](e *Engine, body []byte, f func(*slot, M)) error {
	m, err := decode[M, P](body)
	if err != nil {
		return err
	}
	number := m.about().Slot
	if int(number) >= e.slots.count() {
		return errMalformed
	}
	s := e.slots.get(number)
	s.mu.Lock()
	defer s.mu.Unlock()
	f(s, m)
	return nil
}

// handleReply decodes a replica's answer to a primary. It calls f if this store still is primary in the same epoch.
func handleReply[M slotMessage, P interface {
	*M
	read(*decoder)
}](e *Engine, body []byte, f func(*primary, M)) error {
	return handleSlotMessage[M, P](e, body, func(s *slot, m M) {
		if s.primary != nil && s.primary.epoch == m.about().Epoch {
			f(s.primary, m)
		}
	})
}

// handleMessage decodes a message that is not about a single slot and calls f.
func handleMessage[M any, P interface {
	*M
	read(*decoder)
}](body []byte, f func(M)) error {
	m, err := decode[M, P](body)
	if err == nil {
		f(m)
	}
	return err
}

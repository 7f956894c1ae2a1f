package peer

import (
	"encoding/binary"
	"fmt"
)

// A bulk frame is sent in pieces if it is large, so that urgent frames need not wait for all of it. A piece is a frame of
// lanePiece and of the same kind. Its body begins with the number of bytes (u32) that follow in later pieces. There are no other
// bulk frames between the pieces of one.
const pieceHead = 4 // bytes

// nextPiece removes a piece of size bytes from the frame.
func (b *bulkFrame) nextPiece(size int) frame {
	rest := b.body[b.written:]
	size = min(size, len(rest))
	b.written += size
	body := binary.BigEndian.AppendUint32(make([]byte, 0, pieceHead+size), uint32(len(rest)-size))
	return frame{kind: b.kind, lane: lanePiece, body: append(body, rest[:size]...)}
}

// assembler puts the pieces of bulk frames together.
type assembler struct {
	kind uint8
	body []byte
	rest int // bytes that have yet to arrive; 0: no frame is incomplete
}

// add adds a piece. whole is the frame's body once it is complete.
func (a *assembler) add(piece frame) (whole []byte, complete bool, err error) {
	if len(piece.body) <= pieceHead {
		return nil, false, fmt.Errorf("%w: an empty piece", errBadFrame)
	}
	data, rest := piece.body[pieceHead:], int(binary.BigEndian.Uint32(piece.body))
	begins := a.rest == 0
	if !begins && (piece.kind != a.kind || len(data)+rest != a.rest) {
		return nil, false, fmt.Errorf("%w: a piece does not follow the previous one", errBadFrame)
	}
	if begins && len(data)+rest > FrameMax {
		return nil, false, fmt.Errorf("%w: %d bytes in pieces", errBadFrame, len(data)+rest)
	}
	if begins {
		a.body = make([]byte, 0, len(data)+rest)
	}
	a.kind, a.rest, a.body = piece.kind, rest, append(a.body, data...)
	if rest > 0 {
		return nil, false, nil
	}
	whole, a.body = a.body, nil
	return whole, true, nil
}

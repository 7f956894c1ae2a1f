package peer

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
)

// A frame consists of the length of its body (u32), kind (u8), lane (u8), the CRC-32C of kind, lane and body (u32), and the
// body. Numbers are big-endian.
const (
	headSize = 4 + 1 + 1 + 4
	bodyStep = 1 << 20 // bytes that the reader allocates before any part of the body has arrived
)

// Lanes. They are on the wire: never renumber them.
const (
	laneOwn    uint8 = 0 // frames of this package
	laneUrgent uint8 = 1
	laneBulk   uint8 = 2
	lanePiece  uint8 = 3 // pieces of bulk frames, see pieces.go
)

// Kinds of frames in laneOwn. They are on the wire: never renumber them.
const (
	kindGreeting  uint8 = 1
	kindRefusal   uint8 = 2
	kindHeartbeat uint8 = 3
)

const ownMax = 4 << 10 // bytes in the body of a frame in laneOwn

var errBadFrame = errors.New("malformed frame")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

type frame struct {
	kind, lane uint8
	body       []byte
}

// greetingLimit is the bodyLimit before the greetings are exchanged.
func greetingLimit(lane uint8) (sizeMax int, known bool) { return ownMax, lane == laneOwn }

// bodyLimit returns how many bytes the body of a frame may have. known is false if there is no such lane.
func bodyLimit(lane uint8) (sizeMax int, known bool) {
	switch lane {
	case laneOwn:
		return ownMax, true
	case laneUrgent:
		return FrameMax, true
	case laneBulk:
		return BulkMax, true
	case lanePiece:
		return pieceHead + BulkMax, true
	}
	return 0, false
}

// appendHead appends the part of the frame before the body.
func (f frame) appendHead(dst []byte) []byte {
	dst = append(binary.BigEndian.AppendUint32(dst, uint32(len(f.body))), f.kind, f.lane)
	sum := crc32.Update(0, castagnoli, dst[len(dst)-2:])
	return binary.BigEndian.AppendUint32(dst, crc32.Update(sum, castagnoli, f.body))
}

func writeFrame(w *bufio.Writer, f frame) error {
	if w.Available() < headSize {
		if err := w.Flush(); err != nil {
			return err
		}
	}
	if _, err := w.Write(f.appendHead(w.AvailableBuffer())); err != nil {
		return err
	}
	_, err := w.Write(f.body)
	return err
}

// readFrame reads one frame. It returns io.EOF if the stream ends before the frame, and an error that wraps errBadFrame if the
// frame is malformed.
func readFrame(r *bufio.Reader, limit func(lane uint8) (int, bool)) (frame, error) {
	head, err := r.Peek(headSize)
	if err != nil {
		if len(head) > 0 {
			err = noEOF(err)
		}
		return frame{}, err
	}
	f := frame{kind: head[4], lane: head[5]}
	length, want := int64(binary.BigEndian.Uint32(head)), binary.BigEndian.Uint32(head[6:])
	if sizeMax, known := limit(f.lane); !known || length > int64(sizeMax) {
		return frame{}, fmt.Errorf("%w: %d bytes in lane %d", errBadFrame, length, f.lane)
	}
	sum := crc32.Update(0, castagnoli, head[4:6])
	_, _ = r.Discard(headSize) // cannot fail after Peek
	if f.body, err = readBody(r, int(length)); err != nil {
		return frame{}, err
	}
	if crc32.Update(sum, castagnoli, f.body) != want {
		return frame{}, fmt.Errorf("%w: wrong checksum", errBadFrame)
	}
	return f, nil
}

// readBody allocates memory as the bytes arrive, not by the length alone.
func readBody(r io.Reader, length int) ([]byte, error) {
	body := make([]byte, 0, min(length, bodyStep))
	for len(body) < length {
		have := len(body)
		step := min(length-have, max(have, bodyStep))
		body = slices.Grow(body, step)[:have+step]
		if _, err := io.ReadFull(r, body[have:]); err != nil {
			return nil, noEOF(err)
		}
	}
	return body, nil
}

func noEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

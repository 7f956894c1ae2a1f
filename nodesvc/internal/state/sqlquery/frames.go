package sqlquery

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
)

// The sidecar and its helper exchange frames: kind u8 | length u32 | payload. Both run the same binary, so the form can change.
type frameKind byte

const (
	frameReady   frameKind = iota + 1 // the helper has started
	frameQuery                        // to the helper: size of the database u64 | statement. A frameBytes with its first bytes follows
	frameRead                         // from the helper: offset u64 | length u32
	frameBytes                        // to the helper: bytes of the database
	frameColumns                      // from the helper: the names, as JSON
	frameRows                         // from the helper: the next bytes of Result.Rows
	frameEnd                          // from the helper: nothing, or an api.Problem as JSON
)

// frameMax is the limit of a payload, in bytes.
const frameMax = 256 << 10

// link is one end of the pipes between the two.
type link struct {
	in  *bufio.Reader
	out *bufio.Writer
}

func newLink(in io.Reader, out io.Writer) link {
	const buffer = 64 << 10 // that of a pipe
	return link{bufio.NewReaderSize(in, buffer), bufio.NewWriterSize(out, buffer)}
}

// send queues a frame. The next receive returns the error, if there is one.
func (l link) send(kind frameKind, payload []byte) {
	_, _ = l.out.Write(binary.BigEndian.AppendUint32([]byte{byte(kind)}, uint32(len(payload))))
	_, _ = l.out.Write(payload)
}

// receive sends what is queued, and reads a frame. The payload reuses buffer.
func (l link) receive(buffer []byte) (kind frameKind, payload []byte, err error) {
	if err := l.out.Flush(); err != nil {
		return 0, nil, err
	}
	var head [5]byte
	if _, err := io.ReadFull(l.in, head[:]); err != nil {
		return 0, nil, err
	}
	length := binary.BigEndian.Uint32(head[1:])
	if length > frameMax {
		return 0, nil, fmt.Errorf("a frame has %d bytes", length)
	}
	payload = slices.Grow(buffer[:0], int(length))[:length]
	_, err = io.ReadFull(l.in, payload)
	return frameKind(head[0]), payload, err
}

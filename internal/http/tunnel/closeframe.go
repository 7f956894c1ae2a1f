package tunnel

import (
	"encoding/binary"
	"io"
	"time"
)

// drainNode is called after the tunnel was ended. It copies what the node still sends, until the node closes its side or endTimeout
// has passed. Then it sends a WebSocket client the reason, unless the last frame is incomplete.
func (t *Tunnel) drainNode() {
	reason, _ := t.ended()
	if reason == Closed {
		return
	}
	now := time.Now()
	_ = t.node.Conn.SetReadDeadline(now.Add(endTimeout))
	if t.frames == nil {
		_ = t.client.Conn.SetWriteDeadline(now.Add(2 * endTimeout))
		n, _ := io.Copy(t.client.Conn, t.node.Conn)
		t.client.count(int(n))
		return
	}
	if t.copyRemaining() {
		_ = t.writeFinal(closeFrame(reason.Code, reason.Reason))
	}
	_, _ = io.Copy(io.Discard, t.node.Conn)
}

// copyRemaining copies what the node still sends, up to a Close frame, which is replaced by the tunnel's own. It reports whether
// one may be sent now.
func (t *Tunnel) copyRemaining() bool {
	for buffer := make([]byte, bufferMin); ; {
		n, err := t.node.Conn.Read(buffer)
		before := t.frames.advanceToClose(buffer[:n])
		if before > 0 {
			if t.writeFinal(buffer[:before]) != nil {
				return false
			}
		}
		if before < n || err != nil {
			return t.frames.atBoundary()
		}
	}
}

// writeFinal writes to the client after the tunnel was ended. It sets a new deadline: on a busy machine the one that End has set
// may have passed already.
func (t *Tunnel) writeFinal(data []byte) error {
	_ = t.client.Conn.SetWriteDeadline(time.Now().Add(endTimeout))
	_, err := t.client.write(data)
	return err
}

// closeFrame returns a Close frame of a server (RFC 6455, section 5.5.1).
func closeFrame(code uint16, reason string) []byte {
	reason = reason[:min(len(reason), controlMax-2)]
	frame := []byte{finalBit | opcodeClose, byte(2 + len(reason))}
	return append(binary.BigEndian.AppendUint16(frame, code), reason...)
}

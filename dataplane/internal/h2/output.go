package h2

import (
	"slices"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// part is what a stream sends at once: a head, trailers, or bytes of the body.
type part struct {
	fields []hpack.HeaderField // empty for bytes of the body
	data   []byte
	isLast bool // the part ends the stream
}

// output decides which frames are sent to a client, and queues them. The connection's lock guards it.
type output struct {
	conn *conn

	queue    *batch // nil if nothing is queued
	controls int    // frames in queue that are not a part of a response
	encoder  *hpack.Encoder

	senders       []*Stream // streams that wait to send their part, in their turn
	window        int64     // bytes of bodies that the client accepts on the connection
	windowInitial int64     // and on a new stream

	isWriting bool
	deadline  time.Time // of the socket's writes
}

func (o *output) init(c *conn) {
	*o = output{conn: c, window: windowInitial, windowInitial: windowInitial}
	o.encoder = hpack.NewEncoder((*blockWriter)(o))
}

// applySetting applies a setting of the client.
func (o *output) applySetting(setting http2.Setting) error {
	if err := setting.Valid(); err != nil {
		return err
	}
	switch setting.ID {
	case http2.SettingHeaderTableSize:
		o.encoder.SetMaxDynamicTableSize(setting.Val) // at most tableSize
	case http2.SettingInitialWindowSize:
		growth := int64(setting.Val) - o.windowInitial
		o.windowInitial += growth
		for _, s := range o.conn.streams {
			s.window += growth
			if s.window > windowMax {
				return errFlowControl
			}
		}
	}
	return nil
}

// batch returns the queue.
func (o *output) batch() *batch {
	if o.queue == nil {
		o.queue = batches.Get().(*batch)
	}
	return o.queue
}

// control returns a framer for one frame that is not a part of a response. Such frames do not wait for room in the queue. A
// framer of the queue fails only for invalid arguments.
func (o *output) control() *http2.Framer {
	o.controls++
	return o.batch().framer
}

// updateWindow queues a WINDOW_UPDATE, unless the increment is 0.
func (o *output) updateWindow(stream, increment uint32) {
	if increment > 0 {
		_ = o.control().WriteWindowUpdate(stream, increment)
	}
}

// offer queues a stream's part, or as much of it as there is room for. schedule queues the rest later.
func (o *output) offer(s *Stream, p part) {
	s.part, s.isSending = p, true
	o.senders = append(o.senders, s)
	o.schedule()
}

// withdraw gives up the rest of a stream's part.
func (o *output) withdraw(s *Stream) {
	o.senders = slices.DeleteFunc(o.senders, func(sender *Stream) bool { return sender == s })
	s.part, s.isSending = part{}, false
}

// schedule queues frames of the streams that wait, one of each in turn, as far as the windows and queueHigh allow. It wakes the
// streams whose part is complete.
func (o *output) schedule() {
	for i := 0; i < len(o.senders) && (o.queue == nil || o.queue.frames.Len() < queueHigh); {
		s := o.senders[i]
		if len(s.part.data) > 0 && min(s.window, o.window) <= 0 {
			i++
			continue
		}
		o.senders = slices.Delete(o.senders, i, i+1)
		o.queueFrame(s)
		if len(s.part.data) > 0 {
			o.senders = append(o.senders, s)
			continue
		}
		s.hasResponded = s.part.isLast
		s.part, s.isSending = part{}, false
		s.changed.Broadcast()
		o.conn.removeIfEnded(s)
	}
}

// queueFrame queues the next frame of a stream's part.
func (o *output) queueFrame(s *Stream) {
	o.conn.flood.credit()
	if len(s.part.fields) > 0 {
		o.queueFields(s.id, s.part)
		return
	}
	size := max(0, min(int64(len(s.part.data)), s.window, o.window, frameMax))
	data := s.part.data[:size]
	s.part.data = s.part.data[size:]
	s.window -= size
	o.window -= size
	o.conn.flood.updatesPaid += int(size) / bytesPerUpdate
	_ = o.batch().framer.WriteData(s.id, s.part.isLast && len(s.part.data) == 0, data)
}

// queueFields queues a HEADERS frame, and the CONTINUATION frames that it needs.
func (o *output) queueFields(stream uint32, p part) {
	queue := o.batch()
	for _, field := range p.fields {
		_ = o.encoder.WriteField(field)
	}
	fragment := queue.block.Next(frameMax)
	_ = queue.framer.WriteHeaders(http2.HeadersFrameParam{
		StreamID: stream, BlockFragment: fragment, EndStream: p.isLast, EndHeaders: queue.block.Len() == 0,
	})
	for queue.block.Len() > 0 {
		fragment = queue.block.Next(frameMax)
		_ = queue.framer.WriteContinuation(stream, queue.block.Len() == 0, fragment)
	}
	queue.block.Reset()
}

// blockWriter is an output as its encoder sees it.
type blockWriter output

func (w *blockWriter) Write(p []byte) (int, error) { return w.queue.block.Write(p) }

package h2

import "golang.org/x/net/http2"

// onFragment decodes a part of a head or of trailers. It does so also for streams that are ignored, because all streams share
// the table of HPACK.
func (r *reader) onFragment(fragment []byte, isLast bool) error {
	err := r.block.decode(fragment, isLast)
	if err != nil || !isLast {
		return err
	}
	r.stopHeadTimer()
	defer r.block.release()
	c, id := r.conn, r.block.stream
	if s := c.streams[id]; s != nil {
		return r.onTrailers(s)
	}
	switch {
	case c.ignores(id):
		return nil
	case id%2 == 0 || id <= c.lastID:
		return errProtocol
	}
	c.lastID = id
	switch {
	case len(c.streams) >= c.config.StreamsMax:
		return streamError(id, http2.ErrCodeRefusedStream)
	case !r.block.isRequest():
		return streamError(id, http2.ErrCodeProtocol)
	}
	s := newStream(c, &r.block)
	if s.fault == errLengthFrames {
		return streamError(id, http2.ErrCodeProtocol)
	}
	return c.open(s)
}

func (r *reader) onTrailers(s *Stream) error {
	switch {
	case s.request.hasEnded:
		return streamError(s.id, http2.ErrCodeStreamClosed)
	case !r.block.isTrailers():
		return streamError(s.id, http2.ErrCodeProtocol)
	}
	s.request.end(r.block.fields)
	s.free(0)
	s.changed.Broadcast()
	r.conn.removeIfEnded(s)
	return nil
}

func (r *reader) onData(frame *http2.DataFrame) error {
	c, id, size := r.conn, frame.StreamID, int(frame.Length)
	c.countArrived(size)
	s := c.streams[id]
	err := r.checkData(s, frame)
	if s == nil || err != nil {
		return err
	}
	data := frame.Data()
	if len(data) > 0 {
		c.flood.credit()
	}
	s.request.add(data)
	if frame.StreamEnded() {
		s.request.end(nil)
	}
	s.free(size - len(data)) // the padding
	s.changed.Broadcast()
	c.removeIfEnded(s)
	return nil
}

// checkData checks that a stream may have a DATA frame, and counts it for the stream's window. s is nil unless the stream is open.
func (r *reader) checkData(s *Stream, frame *http2.DataFrame) error {
	c, id := r.conn, frame.StreamID
	switch {
	case s == nil && c.ignores(id):
		return nil
	case c.isIdle(id):
		return errProtocol
	case s == nil || s.request.hasEnded:
		return streamError(id, http2.ErrCodeStreamClosed)
	case !s.request.accepts(len(frame.Data())):
		return streamError(id, http2.ErrCodeProtocol)
	}
	fits := s.inflow.take(int(frame.Length))
	if !fits {
		return streamError(id, http2.ErrCodeFlowControl)
	}
	return nil
}

func (r *reader) onWindowUpdate(frame *http2.WindowUpdateFrame) error {
	c, id := r.conn, frame.StreamID
	switch s := c.streams[id]; {
	case id == 0:
		c.out.window += int64(frame.Increment)
		if c.out.window > windowMax {
			return errFlowControl
		}
	case s != nil:
		s.window += int64(frame.Increment)
		if s.window > windowMax {
			return streamError(id, http2.ErrCodeFlowControl)
		}
	case c.isIdle(id) && !c.ignores(id):
		return errProtocol
	}
	c.out.schedule()
	return nil
}

func (r *reader) onReset(frame *http2.RSTStreamFrame) error {
	c, id := r.conn, frame.StreamID
	switch s := c.streams[id]; {
	case s != nil:
		c.cancel(s, errClientGone)
	case c.isIdle(id) && !c.ignores(id):
		return errProtocol
	}
	return nil
}

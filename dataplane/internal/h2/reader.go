package h2

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"strings"
	"time"

	"golang.org/x/net/http2"
)

// Errors that end a connection with a GOAWAY.
const (
	errProtocol    = http2.ConnectionError(http2.ErrCodeProtocol)
	errFlowControl = http2.ConnectionError(http2.ErrCodeFlowControl)
	errFrameSize   = http2.ConnectionError(http2.ErrCodeFrameSize)
	errCompression = http2.ConnectionError(http2.ErrCodeCompression)
	errFlood       = http2.ConnectionError(http2.ErrCodeEnhanceYourCalm)
	errWeakCipher  = http2.ConnectionError(http2.ErrCodeInadequateSecurity)
)

// reader reads the frames of a connection, and applies them. Its methods for frames run with the connection locked, and return
// an http2.StreamError or an http2.ConnectionError.
type reader struct {
	conn      *conn
	framer    *http2.Framer
	block     block
	headTimer *time.Timer // runs while a head or trailers arrive; nil before the first head
}

func newReader(c *conn) *reader {
	r := &reader{conn: c, framer: http2.NewFramer(nil, c.socket)} // the socket has a buffer
	r.framer.SetMaxReadFrameSize(frameMax)
	r.framer.SetReuseFrames()
	r.block.init(headSlack * c.config.HeadMax)
	return r
}

// run reads frames until the connection ends or fails, and returns why.
func (r *reader) run(open context.Context) error {
	c := r.conn
	defer r.stopHeadTimer()
	if err := r.readPreface(); err != nil {
		return err
	}
	if !c.isLate {
		stop := context.AfterFunc(open, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.drain()
		})
		defer stop()
	}
	for {
		if err := r.next(); err != nil {
			return err
		}
	}
}

// readPreface reads the client's preface, which ends with its settings.
func (r *reader) readPreface() error {
	c := r.conn
	if secured, ok := c.socket.(*tls.Conn); ok && isWeak(secured.ConnectionState()) {
		return errWeakCipher
	}
	var preface [len(http2.ClientPreface)]byte
	if _, err := io.ReadFull(c.socket, preface[:]); err != nil {
		return err
	}
	if string(preface[:]) != http2.ClientPreface {
		return errProtocol
	}
	c.mu.Lock()
	c.enter(awaitingSettings, settingsTimeout)
	c.mu.Unlock()
	return r.next()
}

// isWeak reports whether HTTP/2 forbids a connection's cipher suite (RFC 9113, section 9.2.2).
func isWeak(state tls.ConnectionState) bool {
	if state.Version >= tls.VersionTLS13 {
		return false
	}
	name := tls.CipherSuiteName(state.CipherSuite)
	isAEAD := strings.Contains(name, "_GCM_") || strings.Contains(name, "_CHACHA20_")
	return !isAEAD || !strings.HasPrefix(name, "TLS_ECDHE_")
}

// next reads a frame, and applies it.
func (r *reader) next() error {
	header, err := r.framer.ReadFrameHeader()
	if errors.Is(err, http2.ErrFrameTooLarge) {
		return errFrameSize
	}
	if err != nil {
		return err
	}
	if header.Type == http2.FrameHeaders {
		r.startHeadTimer()
	}
	frame, err := r.framer.ReadFrameForHeader(header)
	if err != nil && header.Type == http2.FrameHeaders && errors.As(err, new(http2.StreamError)) {
		return errProtocol // without its fields, the tables of HPACK differ
	}
	c := r.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	isFlood := c.flood.count(header.Type)
	switch {
	case c.phase == awaitingSettings && header.Type != http2.FrameSettings:
		return errProtocol
	case isFlood || c.out.controls >= controlsMax:
		return errFlood
	case err == nil:
		err = r.apply(frame)
	}
	if invalid, ok := err.(http2.StreamError); ok {
		c.reset(invalid.StreamID, invalid.Code)
		err = nil
	}
	c.out.flush()
	return err
}

// startHeadTimer gives the client HeadTimeout to complete a block. No other frame may come before its end, so the whole connection
// finishes after that time.
func (r *reader) startHeadTimer() {
	c := r.conn
	if r.headTimer != nil {
		r.headTimer.Reset(c.config.HeadTimeout)
		return
	}
	r.headTimer = time.AfterFunc(c.config.HeadTimeout, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.finish()
	})
}

func (r *reader) stopHeadTimer() {
	if r.headTimer != nil {
		r.headTimer.Stop()
	}
}

func (r *reader) apply(frame http2.Frame) error {
	switch frame := frame.(type) {
	case *http2.HeadersFrame:
		r.block.begin(frame)
		return r.onFragment(frame.HeaderBlockFragment(), frame.HeadersEnded())
	case *http2.ContinuationFrame:
		return r.onFragment(frame.HeaderBlockFragment(), frame.HeadersEnded())
	case *http2.DataFrame:
		return r.onData(frame)
	case *http2.WindowUpdateFrame:
		return r.onWindowUpdate(frame)
	case *http2.RSTStreamFrame:
		return r.onReset(frame)
	case *http2.SettingsFrame:
		return r.onSettings(frame)
	case *http2.PingFrame:
		r.onPing(frame)
	case *http2.PriorityFrame:
		if frame.StreamDep == frame.StreamID {
			return streamError(frame.StreamID, http2.ErrCodeProtocol)
		}
	case *http2.GoAwayFrame:
		r.conn.finish()
	case *http2.PushPromiseFrame:
		return errProtocol
	}
	return nil
}

func streamError(id uint32, code http2.ErrCode) error {
	return http2.StreamError{StreamID: id, Code: code}
}

func (r *reader) onSettings(frame *http2.SettingsFrame) error {
	c := r.conn
	if c.phase == awaitingSettings {
		c.idleSince = time.Now()
		c.enter(serving, c.config.IdleTimeout)
	}
	if frame.IsAck() {
		return nil
	}
	if frame.NumSettings() > settingsMax {
		return errFlood
	}
	if err := frame.ForeachSetting(c.out.applySetting); err != nil {
		return err
	}
	_ = c.out.control().WriteSettingsAck()
	c.out.schedule()
	return nil
}

func (r *reader) onPing(frame *http2.PingFrame) {
	c := r.conn
	switch {
	case !frame.IsAck():
		_ = c.out.control().WritePing(true, frame.Data)
	case frame.Data == tripPing:
		c.trip.isOpen = false
	case c.phase == draining && frame.Data == drainPing:
		c.finish()
	}
}

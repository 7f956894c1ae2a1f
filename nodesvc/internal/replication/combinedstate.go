package replication

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

// The state of a slot, as it is copied and saved in backups, is what the service has written. If the slot has alarms, these precede it:
//
//	alarmsMagic | { length u32 | bytes }, repeated | 0 u32 | the service's state
//
// A state that begins with the magic by chance has an empty list of alarms before it.
const (
	alarmsMagic    = "stead alarms \x01\xf3\x9a"
	alarmsPartSize = 64 << 10
)

var errAlarmsPart = errors.New("the alarms in the state are malformed")

// stateWriter writes a slot's state: first the alarms, if there are any, then what is written to it.
type stateWriter struct {
	w     io.Writer
	begun bool   // the service's state has begun
	first []byte // of the service's state, as long as it may be the magic
	size  int64  // bytes written to w
}

// Write writes a part of the service's state.
func (s *stateWriter) Write(data []byte) (int, error) {
	if s.begun {
		return len(data), s.write(data)
	}
	s.first = append(s.first, data...)
	if len(s.first) < len(alarmsMagic) && bytes.HasPrefix([]byte(alarmsMagic), s.first) {
		return len(data), nil
	}
	return len(data), s.flush()
}

// flush writes the beginning of the service's state, which Write has kept.
func (s *stateWriter) flush() error {
	first := s.first
	if !s.begun && bytes.HasPrefix(first, []byte(alarmsMagic)) {
		first = append(append([]byte(alarmsMagic), 0, 0, 0, 0), first...)
	}
	s.begun, s.first = true, nil
	return s.write(first)
}

func (s *stateWriter) write(data []byte) error {
	if len(data) == 0 {
		return nil
	}
	n, err := s.w.Write(data)
	s.size += int64(n)
	return err
}

// writeAlarms writes the alarms, before the service's state.
func (s *stateWriter) writeAlarms(alarms io.WriterTo) error {
	if err := s.write([]byte(alarmsMagic)); err != nil {
		return err
	}
	parts := bufio.NewWriterSize(partWriter{s}, alarmsPartSize)
	if _, err := alarms.WriteTo(parts); err != nil {
		return err
	}
	if err := parts.Flush(); err != nil {
		return err
	}
	s.begun = true // the state after it is never taken for alarms
	return s.write(make([]byte, 4))
}

// partWriter writes each part with its length.
type partWriter struct{ to *stateWriter }

// Write implements io.Writer.
func (p partWriter) Write(data []byte) (int, error) {
	for part := range slices.Chunk(data, alarmsPartSize) {
		if err := p.to.write(binary.BigEndian.AppendUint32(nil, uint32(len(part)))); err != nil {
			return 0, err
		}
		if err := p.to.write(part); err != nil {
			return 0, err
		}
	}
	return len(data), nil
}

// combinedView is a View of alarms and the service's state.
type combinedView struct{ alarms, service View }

// WriteTo writes the state.
func (v combinedView) WriteTo(w io.Writer) (int64, error) {
	state := &stateWriter{w: w}
	if v.alarms != nil {
		if err := state.writeAlarms(v.alarms); err != nil {
			return state.size, err
		}
	}
	_, err := v.service.WriteTo(state)
	if err == nil {
		err = state.flush()
	}
	return state.size, err
}

// Close closes both.
func (v combinedView) Close() error {
	err := v.service.Close()
	if v.alarms != nil {
		err = errors.Join(err, v.alarms.Close())
	}
	return err
}

// splitState returns the alarms of a state, nil if there are none, and the service's state, which can be read after all of the alarms.
func splitState(r io.Reader) (alarms *alarmsReader, service io.Reader, err error) {
	first := make([]byte, len(alarmsMagic))
	n, err := io.ReadFull(r, first)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, nil, err
	}
	if string(first[:n]) != alarmsMagic {
		return nil, io.MultiReader(bytes.NewReader(first[:n]), r), nil
	}
	alarms = &alarmsReader{from: r}
	if err := alarms.next(); err != nil {
		return nil, nil, err
	}
	if alarms.ended {
		return nil, r, nil
	}
	return alarms, r, nil
}

// withPausedAlarms returns the same state, but with its alarms paused.
func withPausedAlarms(state io.Reader, paused func(io.Reader) ([]byte, error)) (io.Reader, error) {
	alarms, service, err := splitState(state)
	if err != nil {
		return nil, err
	}
	var from io.Reader // not a nil *alarmsReader
	if alarms != nil {
		from = alarms
	}
	begin, err := paused(from)
	if err != nil {
		return nil, err
	}
	front := append(binary.BigEndian.AppendUint32([]byte(alarmsMagic), uint32(len(begin))), begin...)
	switch {
	case alarms == nil:
		front = append(front, 0, 0, 0, 0)
	case alarms.left > 0:
		front = binary.BigEndian.AppendUint32(front, uint32(alarms.left))
	}
	return io.MultiReader(bytes.NewReader(front), service), nil
}

// skipAlarms returns the service's state.
func skipAlarms(r io.Reader) (service io.Reader, err error) {
	alarms, service, err := splitState(r)
	if err != nil {
		return nil, err
	}
	return service, alarms.skip()
}

// alarmsReader reads the alarms in a state.
type alarmsReader struct {
	from  io.Reader
	left  int // of the present part
	ended bool
}

func (a *alarmsReader) next() error {
	var length [4]byte
	if _, err := io.ReadFull(a.from, length[:]); err != nil {
		return fmt.Errorf("%w: %w", errAlarmsPart, noEOF(err))
	}
	size := binary.BigEndian.Uint32(length[:])
	if size > alarmsPartSize {
		return errAlarmsPart
	}
	a.left, a.ended = int(size), size == 0
	return nil
}

// Read implements io.Reader.
func (a *alarmsReader) Read(data []byte) (int, error) {
	if a.left == 0 && !a.ended {
		if err := a.next(); err != nil {
			return 0, err
		}
	}
	if a.ended {
		return 0, io.EOF
	}
	n, err := a.from.Read(data[:min(len(data), a.left)])
	a.left -= n
	if n > 0 {
		err = nil
	}
	return n, noEOF(err)
}

// skip reads the rest.
func (a *alarmsReader) skip() error {
	if a == nil {
		return nil
	}
	_, err := io.Copy(io.Discard, a)
	return err
}

// noEOF replaces io.EOF where more was to come.
func noEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

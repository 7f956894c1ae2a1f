package replication

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// serviceStates gives access to the service's state of each slot. It also does what the service may not be able to do: save a
// state for the next start if the service is not Durable, and capture one at a moment if it is not a Viewer. Copies and backups have the
// slot's alarms, too, see combinedstate.go.
type serviceStates struct {
	service  Service
	alarms   Alarms
	log      slotlog.Store
	volatile bool           // the log is in memory, so no state is saved either
	sizes    []atomic.Int64 // of the last snapshot of each slot, in bytes
}

// keepsAlarms reports whether the node has a store for alarms.
func (s *serviceStates) keepsAlarms() bool { return s.alarms != Alarms(noAlarms{}) }

// size returns about how many bytes a snapshot of the slot has.
func (s *serviceStates) size(number api.Slot) uint64 {
	size := s.alarms.Size(number)
	if sizer, ok := s.service.(Sizer); ok {
		return size + sizer.Size(number)
	}
	return size + uint64(s.sizes[number].Load())
}

// sizeReader remembers how large the snapshot is that it reads.
func (s *serviceStates) sizeReader(number api.Slot, r io.Reader) io.Reader {
	s.sizes[number].Store(0)
	return io.TeeReader(r, sizeWriter{io.Discard, &s.sizes[number]})
}

// sizeWriter counts what is written.
type sizeWriter struct {
	io.Writer
	size *atomic.Int64
}

func (w sizeWriter) Write(data []byte) (int, error) {
	n, err := w.Writer.Write(data)
	w.size.Add(int64(n))
	return n, err
}

func (s *serviceStates) apply(number api.Slot, entry slotlog.Entry) (any, error) {
	if durable, ok := s.service.(Durable); ok {
		return durable.ApplyAt(number, entry.Seq, entry.Record)
	}
	return s.service.Apply(number, entry.Record)
}

// load restores a slot's saved state, unless the service has it, and returns the last record that the state includes. restoring is what
// beginRestore has saved, or 0.
func (s *serviceStates) load(number api.Slot) (at, restoring seq, err error) {
	saved, digest, state, err := s.log.State(number)
	if err == nil {
		defer state.Close()
	} else if !errors.Is(err, io.EOF) {
		return 0, 0, err
	}
	if durable, ok := s.service.(Durable); ok {
		at, err = durable.Applied(number)
		switch digest {
		case restoreMark:
			restoring = saved
		case emptyMark:
			at = max(at, saved)
		}
		return at, restoring, err
	}
	if err != nil {
		return 0, 0, nil
	}
	return saved, 0, s.service.Restore(number, s.sizeReader(number, state))
}

// These are in the place of a digest if a saved state is none. They are on disks: never change them.
const (
	restoreMark = 0x72e57a12_9e5704e5 // a restore has begun with the record
	emptyMark   = 0x72e57a12_e3947ed0 // the service has refused a state, and was left without one after the record
)

// beginRestore saves that the pieces of a restore begin with record first. A service on disk stores the numbers of the records between
// them. Without this, the pieces before would not be applied again after a crash.
func (s *serviceStates) beginRestore(number api.Slot, first seq) error {
	durable, ok := s.service.(Durable)
	if !ok {
		return nil
	}
	if err := durable.Sync(); err != nil { // so that a service that has no state after a crash had none, or was about to replace it
		return err
	}
	return s.log.SaveState(number, first, restoreMark, func(io.Writer) error { return nil })
}

// endRestore saves that no restore is in progress after a record.
func (s *serviceStates) endRestore(number api.Slot, at seq) error {
	durable, ok := s.service.(Durable)
	if !ok {
		return nil
	}
	if applied, err := durable.Applied(number); err != nil || applied > 0 {
		return errors.Join(err, s.log.DropState(number))
	}
	return s.log.SaveState(number, at, emptyMark, func(io.Writer) error { return nil })
}

// replace replaces the slot's state by the one after record at, which r reads. reopen opens the same state again, to save it.
func (s *serviceStates) replace(number api.Slot, at seq, digest uint64, r io.Reader, reopen func() (io.ReadCloser, error)) error {
	service, err := s.replaceAlarms(number, at, r)
	if err != nil {
		return err
	}
	if err := s.replaceService(number, at, digest, service, reopen); err != nil {
		return err
	}
	if _, ok := s.service.(Durable); ok {
		return s.log.DropState(number) // it may be an emptyMark, of a record in the log before
	}
	return nil
}

// replaceAlarms replaces the slot's alarms by those in a state, and returns the rest: the service's state. This comes first, so that a
// service that has the new state has its alarms.
func (s *serviceStates) replaceAlarms(number api.Slot, at seq, r io.Reader) (service io.Reader, err error) {
	alarms, service, err := splitState(r)
	switch {
	case err != nil:
	case alarms == nil:
		err = s.alarms.Drop(number)
	default:
		err = s.alarms.Restore(number, at, alarms)
	}
	return service, errors.Join(err, alarms.skip())
}

// serviceState opens the service's part of a state.
func serviceState(open func() (io.ReadCloser, error)) (service io.Reader, closer io.Closer, err error) {
	state, err := open()
	if err != nil {
		return nil, nil, err
	}
	if service, err = skipAlarms(state); err != nil {
		return nil, nil, errors.Join(err, state.Close())
	}
	return service, state, nil
}

func (s *serviceStates) replaceService(number api.Slot, at seq, digest uint64, r io.Reader, reopen func() (io.ReadCloser, error)) error {
	r = s.sizeReader(number, r)
	if durable, ok := s.service.(Durable); ok {
		return durable.RestoreAt(number, at, r)
	}
	if err := s.service.Restore(number, r); err != nil || s.volatile {
		return err
	}
	return s.log.SaveState(number, at, digest, func(w io.Writer) error {
		service, closer, err := serviceState(reopen)
		if err != nil {
			return err
		}
		defer closer.Close()
		_, err = io.Copy(w, service)
		return err
	})
}

// save saves the slot's state, which is the one after record at, for the next start.
func (s *serviceStates) save(number api.Slot, at seq, digest uint64) error {
	if s.volatile {
		return nil
	}
	err := s.log.SaveState(number, at, digest, func(w io.Writer) error {
		s.sizes[number].Store(0)
		return s.service.Snapshot(number, sizeWriter{w, &s.sizes[number]})
	})
	if err != nil {
		return fmt.Errorf("cannot save the state of slot %d: %w", number, err)
	}
	return nil
}

// drop deletes the slot's state and what was saved of it.
func (s *serviceStates) drop(number api.Slot) error {
	s.sizes[number].Store(0)
	return errors.Join(s.service.Drop(number), s.log.DropState(number), s.alarms.Drop(number))
}

// view returns the slot's state as it is now, with its alarms. On a node that keeps none, that is exactly what the service writes.
// Records are not applied during the call.
func (s *serviceStates) view(number api.Slot) (View, error) {
	state, err := s.serviceView(number)
	if err != nil || !s.keepsAlarms() {
		return state, err
	}
	alarms, err := s.alarms.View(number)
	if err != nil {
		return nil, errors.Join(err, state.Close())
	}
	return combinedView{alarms, state}, nil
}

// snapshot writes what a view would write.
func (s *serviceStates) snapshot(number api.Slot, w io.Writer) error {
	state := &stateWriter{w: w}
	alarms, err := s.alarms.View(number)
	if err != nil {
		return err
	}
	if alarms != nil {
		if err := errors.Join(state.writeAlarms(alarms), alarms.Close()); err != nil {
			return err
		}
	}
	if err := s.service.Snapshot(number, state); err != nil {
		return err
	}
	return state.flush()
}

// serviceView returns the service's state as it is now.
func (s *serviceStates) serviceView(number api.Slot) (View, error) {
	if viewer, ok := s.service.(Viewer); ok {
		return viewer.View(number)
	}
	spool, err := s.log.Spool()
	if err != nil {
		return nil, err
	}
	if err := s.service.Snapshot(number, spool); err != nil {
		return nil, errors.Join(err, spool.Close())
	}
	s.sizes[number].Store(spool.Size())
	return spooledView{spool}, nil
}

// spooledView is a View of a state that was written to a temporary file.
type spooledView struct{ slotlog.Spool }

// WriteTo writes the state.
func (v spooledView) WriteTo(w io.Writer) (int64, error) {
	r, err := v.Reader()
	if err != nil {
		return 0, err
	}
	defer r.Close()
	return io.Copy(w, r)
}

// check makes the service check a state before it goes into the log: every replica applies what is there, and a state that
// the service refuses would leave the slot empty. It returns the state to be read again, and a function to call after
// that. Without a Checker and without alarms it returns r itself.
func (s *serviceStates) check(number api.Slot, r io.Reader, prepare func(io.Reader) error) (checked io.Reader, done func() error, err error) {
	if _, ok := s.service.(Checker); !ok && !s.keepsAlarms() && prepare == nil {
		return r, func() error { return nil }, nil
	}
	spool, err := s.log.Spool()
	if err != nil {
		return nil, nil, err
	}
	if _, err := io.Copy(spool, r); err != nil {
		return nil, nil, errors.Join(fmt.Errorf("cannot read the state: %w", err), spool.Close())
	}
	state, err := spool.Reader()
	if err != nil {
		return nil, nil, errors.Join(err, spool.Close())
	}
	if err := errors.Join(s.checkState(number, state), state.Close()); err != nil {
		refused := api.NewProblem(api.CodeInvalid, "%v; slot %d is unchanged", err, number)
		return nil, nil, errors.Join(refused, spool.Close())
	}
	if err := readService(spool, prepare); err != nil {
		return nil, nil, errors.Join(err, spool.Close())
	}
	if state, err = spool.Reader(); err != nil {
		return nil, nil, errors.Join(err, spool.Close())
	}
	done = func() error { return errors.Join(state.Close(), spool.Close()) }
	if checked, err = s.keepPaused(number, state); err != nil {
		return nil, nil, errors.Join(err, done())
	}
	return checked, done, nil
}

// readService calls read with the service's part of a state, unless read is nil.
func readService(spool slotlog.Spool, read func(service io.Reader) error) error {
	if read == nil {
		return nil
	}
	state, err := spool.Reader()
	if err != nil {
		return err
	}
	defer state.Close()
	service, err := skipAlarms(state)
	if err != nil {
		return err
	}
	return read(service)
}

// keepPaused returns the state to restore. If an operator has paused the slot's alarms, those in the state are paused too: otherwise the
// nodes would send again what they have sent since the backup.
func (s *serviceStates) keepPaused(number api.Slot, state io.Reader) (io.Reader, error) {
	if !s.alarms.IsSlotPaused(number) {
		return state, nil
	}
	return withPausedAlarms(state, s.alarms.PausedState)
}

func (s *serviceStates) checkState(number api.Slot, r io.Reader) error {
	alarms, service, err := splitState(r)
	if err != nil {
		return err
	}
	if alarms != nil {
		if err := errors.Join(s.alarms.Check(number, alarms), alarms.skip()); err != nil {
			return err
		}
	}
	if checker, ok := s.service.(Checker); ok {
		return checker.Check(number, service)
	}
	return nil
}

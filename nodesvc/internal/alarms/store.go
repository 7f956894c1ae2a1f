package alarms

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// ErrAbsent says that a key has no alarm of a name.
var ErrAbsent = slotstore.ErrAbsent

// StoreConfig configures a Store.
type StoreConfig struct {
	slotstore.Config     // without Format. Dir is created with the first alarm
	Slots            int // of the ring
}

// Store keeps the alarms of slots. It implements replication.Alarms. Its methods can be called from several goroutines.
type Store struct {
	config StoreConfig
	used   usedSlots
	known  knownSlots

	opening sync.Mutex
	opened  atomic.Value // a slotstore.Store
}

// Open opens the alarms in the directory, if there are any.
func Open(config StoreConfig) (*Store, error) {
	used := newUsedSlots(config)
	s := &Store{config: config, used: used, known: knownSlots{used: used, infos: make([]slotInfo, config.Slots)}}
	if config.Memory || !exists(config.Config) {
		return s, nil
	}
	if _, err := s.open(); err != nil {
		return nil, fmt.Errorf("cannot open the alarms: %w", err)
	}
	return s, nil
}

func exists(config slotstore.Config) bool {
	if config.FS != nil {
		_, err := config.FS.Stat(config.Dir)
		return err == nil
	}
	_, err := os.Stat(config.Dir)
	return !errors.Is(err, fs.ErrNotExist)
}

// slots returns the database, or nil if no slot has ever had an alarm.
func (s *Store) slots() slotstore.Store {
	slots, _ := s.opened.Load().(slotstore.Store)
	return slots
}

// open returns the database, which it creates if need be.
func (s *Store) open() (slotstore.Store, error) {
	if slots := s.slots(); slots != nil {
		return slots, nil
	}
	s.opening.Lock()
	defer s.opening.Unlock()
	if slots := s.slots(); slots != nil {
		return slots, nil
	}
	config := s.config.Config
	config.Format = format
	slots, err := slotstore.Open(config)
	if err != nil {
		return nil, errors.Join(err, replication.ErrBroken)
	}
	headers, err := slots.Headers()
	for slot, header := range headers {
		if int(slot) < s.config.Slots {
			err = errors.Join(err, s.known.learnAll(slots, slot, header))
		}
	}
	if err != nil {
		return nil, errors.Join(err, slots.Close())
	}
	s.used.sync()
	s.opened.Store(slots)
	return slots, nil
}

// InUse reports whether any slot has ever had an alarm here.
func (s *Store) InUse() bool { return s.slots() != nil }

// Position implements replication.Alarms.
func (s *Store) Position(slot api.Slot) (replication.AlarmsPosition, error) {
	if position := s.known.info(slot).position; position != (replication.AlarmsPosition{}) {
		return position, nil
	}
	return replication.AlarmsPosition{}, s.used.checkUnused(slot)
}

// Apply implements replication.Alarms. The result of a record that schedules an alarm is whether the key had none of its name.
func (s *Store) Apply(slot api.Slot, at replication.AlarmsPosition, raw []byte) (result any, err error) {
	slots, err := s.open()
	if err != nil {
		return nil, err
	}
	r, err := decodeRecord(raw)
	if err != nil {
		return nil, slots.Fail("apply a record of alarms", err)
	}
	var refused error
	c := &change{stored: slots.Slot(slot)}
	err = s.update(slots, slot, at, c, func(batch slotstore.Batch) error {
		c.batch, c.totals = batch, readTotals(batch.Header())
		result, refused = c.apply(r, uint64(at.Applied))
		c.totals.put(batch.Header())
		return c.err
	})
	if err != nil {
		return nil, err
	}
	return result, refused
}

// update changes the alarms of a slot, and stores their position.
func (s *Store) update(
	slots slotstore.Store, slot api.Slot, at replication.AlarmsPosition, c *change, apply func(slotstore.Batch) error,
) error {
	before := s.known.info(slot)
	var header slotstore.Header
	err := slots.Update(slot, at.Applied, func(batch slotstore.Batch) error {
		putPosition(batch.Local(), at)
		err := apply(batch)
		header = slotstore.Header{Applied: at.Applied, Local: batch.Local(), User: batch.Header()}
		return err
	})
	if err == nil && before.position == (replication.AlarmsPosition{}) {
		err = slots.Sync()
	}
	first := before.first
	switch was, is := c.firstKeys(); {
	case err != nil:
		return err
	case is != "" && (first == "" || is <= first):
		first = is
	case was != "" && was == first:
		first, err = firstFrom(c.stored, []byte(first))
	}
	if err == nil {
		if s.known.learn(slot, header, first); before.position == (replication.AlarmsPosition{}) {
			s.used.sync()
		}
		if c.info.first != c.wasKey.first { // the slot's next time stays the same while another key has earlier alarms
			s.known.wakeAt(slot, c.info.first)
		}
	}
	return err
}

// Advance implements replication.Alarms.
func (s *Store) Advance(slot api.Slot, at replication.AlarmsPosition) error {
	if before := s.known.info(slot).position; before == (replication.AlarmsPosition{}) || before == at {
		return nil
	}
	return s.update(s.slots(), slot, at, &change{}, func(slotstore.Batch) error { return nil })
}

// View implements replication.Alarms. A slot whose alarms are all gone is like one that never had any, so that replicas have the same
// state.
func (s *Store) View(slot api.Slot) (replication.View, error) {
	if s.known.info(slot).totals == (totals{}) {
		return nil, nil
	}
	return s.slots().View(slot)
}

// Restore implements replication.Alarms.
func (s *Store) Restore(slot api.Slot, at ownership.Seq, r io.Reader) error {
	slots, err := s.open()
	if err = cmp.Or(err, s.used.remove(slot)); err != nil {
		return err
	}
	err = slots.RestoreAt(slot, at, r)
	header, found, headerErr := slots.Header(slot)
	if headerErr != nil {
		return errors.Join(err, headerErr)
	}
	if !found {
		s.known.forget(slot)
		return err
	}
	s.used.add(slot)
	s.used.sync()
	return errors.Join(err, s.known.learnAll(slots, slot, header))
}

// Drop implements replication.Alarms.
func (s *Store) Drop(slot api.Slot) error {
	if err := s.used.remove(slot); err != nil || s.known.info(slot).position == (replication.AlarmsPosition{}) {
		return err
	}
	if err := s.slots().Drop(slot); err != nil {
		return err
	}
	s.known.forget(slot)
	return nil
}

// Check implements replication.Alarms.
func (s *Store) Check(_ api.Slot, r io.Reader) error { return format.Check(r) }

// PausedState implements replication.Alarms.
func (s *Store) PausedState(r io.Reader) (begin []byte, err error) {
	if r == nil {
		header := make([]byte, totalsSize)
		totals{paused: true}.put(header)
		return format.EmptySnapshot(header), nil
	}
	begin, header, err := format.ReadFront(r)
	if err != nil {
		return nil, err
	}
	all := readTotals(header)
	all.paused = true
	all.put(header)
	return begin, nil
}

// Size implements replication.Alarms.
func (s *Store) Size(slot api.Slot) uint64 {
	if s.known.info(slot).totals == (totals{}) {
		return 0
	}
	return s.slots().Size(slot)
}

// Sync implements replication.Alarms.
func (s *Store) Sync() error {
	if slots := s.slots(); slots != nil {
		return slots.Sync()
	}
	return nil
}

// ServingChanged implements replication.Alarms.
func (s *Store) ServingChanged(slot api.Slot) { s.known.wakeForNext(slot) }

// Close closes the database.
func (s *Store) Close() error {
	if slots := s.slots(); slots != nil {
		return slots.Close()
	}
	return nil
}

// CloseFailed closes the database if it has failed, see slotstore.Store.
func (s *Store) CloseFailed() error {
	if slots := s.slots(); slots != nil {
		return slots.CloseFailed()
	}
	return nil
}

package alarms

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// Get returns an alarm, or ErrAbsent.
func (s *Store) Get(slot api.Slot, key []byte, name string, now time.Time) (api.Alarm, error) {
	slots := s.slots()
	if slots == nil {
		return api.Alarm{}, ErrAbsent
	}
	e, err := readEntry(slots.Slot(slot), key, name)
	if err != nil {
		return api.Alarm{}, err
	}
	paused, err := s.isPaused(slot, key)
	return e.latest().shown(paused, now), err
}

// latest returns what was scheduled last under the alarm's name, unless that waits for an alarm that fails.
func (e *entry) latest() *entry {
	if e.Next != nil && e.Failures == 0 && !e.IsPaused {
		return e.Next
	}
	return e
}

// shown returns the alarm with its present status.
func (e *entry) shown(paused bool, now time.Time) api.Alarm {
	alarm := WithoutHidden(e.Alarm)
	switch {
	case e.Status == api.AlarmDead:
	case paused || e.IsPaused:
		alarm.Status = api.AlarmPaused
	case e.Status == api.AlarmWaiting && now.Sub(e.At) > api.AlarmLateAfter:
		alarm.Status = api.AlarmLate
	}
	return alarm
}

// OfKey returns the alarms of a key in the order of their names, those after a name, at most limit.
func (s *Store) OfKey(slot api.Slot, key []byte, afterName string, limit int, now time.Time) (found []api.Alarm, err error) {
	slots := s.slots()
	if slots == nil {
		return nil, nil
	}
	paused, err := s.isPaused(slot, key)
	if err != nil {
		return nil, err
	}
	from := entryKey(key, afterName)
	if afterName != "" {
		from = append(from, 0)
	}
	for stored, err := range slots.Slot(slot).Range(from, after(keyed(entryPart, key))) {
		var e entry
		if err == nil {
			err = json.Unmarshal(stored.Value, &e)
		}
		if err != nil {
			return nil, err
		}
		if found = append(found, e.latest().shown(paused, now)); len(found) == limit {
			break
		}
	}
	return found, nil
}

// BytesOf returns how many bytes the alarms of a key take. It stops counting when they are enough.
func (s *Store) BytesOf(slot api.Slot, key []byte, enough int64) (size int64, err error) {
	slots := s.slots()
	if slots == nil {
		return 0, nil
	}
	for stored, err := range slots.Slot(slot).Range(entryKey(key, ""), after(keyed(entryPart, key))) {
		if err != nil || size >= enough {
			return size, err
		}
		size += int64(len(stored.Value))
	}
	return size, nil
}

// IsSlotPaused reports whether an operator has paused all alarms of the slot.
func (s *Store) IsSlotPaused(slot api.Slot) bool { return s.known.info(slot).totals.paused }

// isPaused reports whether an operator has paused the key, or the slot.
func (s *Store) isPaused(slot api.Slot, key []byte) (bool, error) {
	info, err := readInfo(s.slots().Slot(slot), key)
	return info.paused || s.IsSlotPaused(slot), err
}

func readInfo(from slotstore.Reader, key []byte) (keyInfo, error) {
	raw, err := from.Get(keyed(keyPart, key))
	if err != nil {
		if err == ErrAbsent {
			err = nil
		}
		return keyInfo{}, err
	}
	return readKeyInfo(raw)
}

// due calls each with the keys of a slot that have an alarm due by now, the longest due first, until it returns false. It returns when
// the next alarm of another key is due; 0: never.
func (s *Store) due(slot api.Slot, now moment, each func(key []byte, at moment) bool) (next moment, err error) {
	slots := s.slots()
	info := s.known.info(slot)
	if slots == nil || info.totals.paused || info.first == "" {
		return 0, nil
	}
	for first, err := range slots.Slot(slot).Range([]byte(info.first), []byte{firstPart + 1}) {
		if err != nil {
			return 0, err
		}
		at := readMoment(first.Key[1:])
		if at > now {
			return at, nil
		}
		if !each(first.Key[9:], at) {
			return 0, nil
		}
	}
	return 0, nil
}

// first returns the alarm of a key that is due by now, the longest due one; found is false if there is none.
func (s *Store) first(slot api.Slot, key []byte, now moment) (e entry, found bool, err error) {
	reader := s.slots().Slot(slot)
	info, err := readInfo(reader, key)
	if err != nil || info.first == 0 || info.first > now || s.known.info(slot).totals.paused {
		return e, false, err
	}
	e, found, err = firstOf(reader, key, info.first)
	isDue := e.Status != api.AlarmDead && momentOf(e.At) <= now // it may have changed since it was found
	return e, found && isDue, err
}

// firstOf returns the first alarm of a key that is due at a time or later, and not dead.
func firstOf(slot slotstore.Reader, key []byte, at moment) (e entry, found bool, err error) {
	from := keyed(waitingPart, key)
	for stored, err := range slot.Range(at.append(slices.Clone(from)), after(from)) {
		if err != nil {
			return e, false, err
		}
		e, err = readEntry(slot, key, string(stored.Key[len(from)+16:]))
		return e, err == nil, err
	}
	return e, false, nil
}

// counts returns the numbers of alarms of a slot by status. Keys with late alarms are counted up to limit.
func (s *Store) counts(slot api.Slot, now time.Time, limit int64) (counts api.AlarmCounts, err error) {
	info := s.known.info(slot)
	counts.Waiting, counts.Failing, counts.Dead = int64(info.totals.waiting), int64(info.totals.failing), int64(info.totals.dead)
	counts.Paused = int64(info.totals.pausedKeys)
	if info.totals.paused {
		counts.Paused++
	}
	late := momentOf(now.Add(-api.AlarmLateAfter))
	if info.first == "" || info.next() > late || limit <= 0 {
		return counts, nil
	}
	_, err = s.due(slot, late, func([]byte, moment) bool {
		counts.Late++
		return counts.Late < limit
	})
	return counts, err
}

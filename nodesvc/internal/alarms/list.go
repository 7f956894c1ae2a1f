package alarms

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// place is where a list of alarms continues: at a database key of a slot.
type place struct {
	slot api.Slot
	key  []byte
}

func (p place) String() string { return fmt.Sprintf("%d-%x", p.slot, p.key) }

func parsePlace(text string) (p place, problem *api.Problem) {
	if text == "" {
		return p, nil
	}
	slot, key, _ := strings.Cut(text, "-")
	number, err := strconv.ParseUint(slot, 10, 16)
	if err == nil {
		p.slot = api.Slot(number)
		p.key, err = hex.DecodeString(key)
	}
	if err != nil {
		return p, api.NewProblem(api.CodeInvalid, "after must be the field next of the previous part").InField("after")
	}
	return p, nil
}

// List returns alarms of the slots that this node serves, in the order of the slots, and where the list continues. With the statuses failing
// and dead, and late, the longest ago come first in each slot. Without a status, the list has all alarms, by key and name. Of keys that are
// late or paused, only the first alarm is listed; a paused key without alarms is an alarm without a name.
func (s *Store) List(status api.AlarmStatus, from string, limit int, now time.Time, serves func(api.Slot) bool) (found []api.Alarm, next string, err error) {
	at, problem := parsePlace(from)
	if problem != nil {
		return nil, "", problem
	}
	prefix, problem := listedPart(status)
	if problem != nil {
		return nil, "", problem
	}
	found = []api.Alarm{}
	for slot := int(at.slot); slot < s.config.Slots; slot++ {
		if slot > int(at.slot) {
			at = place{slot: api.Slot(slot)}
		}
		totals := s.known.info(at.slot).totals
		if !totals.has(status) || !serves(at.slot) {
			continue
		}
		start := prefix
		if bytes.HasPrefix(at.key, prefix) {
			start = at.key
		}
		for stored, err := range s.slots().Slot(at.slot).Range(start, after(prefix)) {
			if err != nil {
				return nil, "", err
			}
			if status == api.AlarmLate && readMoment(stored.Key[1:]) > momentOf(now.Add(-api.AlarmLateAfter)) {
				break
			}
			if len(found) == limit {
				return found, place{at.slot, stored.Key}.String(), nil
			}
			alarm, err := s.listed(at.slot, status, stored.Key, stored.Value, now)
			if err == ErrAbsent {
				continue // it has just been sent, or the key is not paused
			}
			if err != nil {
				return nil, "", err
			}
			found = append(found, alarm)
		}
	}
	return found, "", nil
}

// listedPart returns the beginning of the database keys that List goes through.
func listedPart(status api.AlarmStatus) ([]byte, *api.Problem) {
	switch status {
	case "":
		return []byte{entryPart}, nil
	case api.AlarmPaused:
		return []byte{keyPart}, nil
	case api.AlarmLate:
		return []byte{firstPart}, nil
	case api.AlarmFailing:
		return []byte{troublePart, failingTrouble}, nil
	case api.AlarmDead:
		return []byte{troublePart, deadTrouble}, nil
	default:
		return nil, api.NewProblem(api.CodeInvalid, "%q is none of late, failing, dead, paused", api.Truncate(string(status))).InField("status")
	}
}

// listed returns the alarm that an entry of the database is about.
func (s *Store) listed(slot api.Slot, status api.AlarmStatus, at, value []byte, now time.Time) (alarm api.Alarm, err error) {
	var key []byte
	switch at[0] {
	case entryPart:
		var e entry
		if key, _, err = cutKey(at[1:]); err == nil {
			err = json.Unmarshal(value, &e)
		}
		if err == nil {
			var paused bool
			paused, err = s.isPaused(slot, key)
			alarm = e.shown(paused, now)
		}
	case keyPart:
		if key, _, err = cutKey(at[1:]); err == nil {
			alarm, err = firstPaused(s.slots().Slot(slot), key, value, s.IsSlotPaused(slot))
		}
	case firstPart:
		key = at[9:]
		e, found, firstErr := s.first(slot, key, momentOf(now))
		if err = firstErr; err == nil && !found {
			err = ErrAbsent
		}
		alarm = e.shown(false, now)
	default:
		var name []byte
		if key, name, err = cutKey(at[18:]); err == nil {
			alarm, err = s.Get(slot, key, string(name), now)
		}
	}
	alarm.Key = api.EncodeKey(key)
	return alarm, err
}

// firstPaused returns the first paused alarm of a key, or else ErrAbsent. If the key has none, the alarm has no name.
func firstPaused(slot slotstore.Reader, key, rawInfo []byte, isSlotPaused bool) (api.Alarm, error) {
	info, err := readKeyInfo(rawInfo)
	if err != nil {
		return api.Alarm{}, err
	}
	if restored, err := pausedOf(slot, key); err != nil {
		return api.Alarm{}, err
	} else if len(restored) > 0 {
		return restored[0].shown(true, time.Time{}), nil
	}
	if !info.paused && (!isSlotPaused || info.waiting == 0) {
		return api.Alarm{}, ErrAbsent
	}
	e, _, err := firstOf(slot, key, 0)
	e.Status = api.AlarmPaused
	return WithoutHidden(e.Alarm), err
}

package alarms

import (
	"encoding/json"
	"io"
	"iter"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// InstallPaused is Install, but pauses each alarm of the image by itself, so that the key's later alarms are sent.
func InstallPaused(key []byte, image io.Reader) iter.Seq2[[]byte, error] {
	return install(key, image, false, func(e *entry) error {
		e.IsPaused = e.Status != api.AlarmDead
		return nil
	})
}

// InstallPausingPast is InstallPaused for the alarms that were due before now. One that repeats goes on with its next round instead.
func InstallPausingPast(key []byte, image io.Reader, now time.Time) iter.Seq2[[]byte, error] {
	return install(key, image, false, func(e *entry) error {
		if isPast := e.Status != api.AlarmDead && e.At.Before(now); isPast && e.Repeats() {
			e.At = e.nextRound(now)
		} else if isPast {
			e.IsPaused = true
		}
		return nil
	})
}

// ResumeRestored yields a record for each key of a slot with alarms that InstallPaused has paused. It resumes these alarms.
func (s *Store) ResumeRestored(slot api.Slot) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		if s.known.info(slot).totals.pausedKeys == 0 {
			return
		}
		for key, err := range s.KeysOf(slot) {
			var paused []*entry
			if err == nil {
				paused, err = pausedOf(s.slots().Slot(slot), key)
			}
			if (err != nil || len(paused) > 0) && !yield(record{Do: opResumeRestored, Key: key}.encode(), err) {
				return
			}
		}
	}
}

func (c *change) resumeRestored() {
	paused, err := pausedOf(c.stored, c.key)
	c.keep(err)
	for _, e := range paused {
		c.remove(e)
		e.IsPaused = false
		c.add(e)
	}
}

// pausedOf returns the alarms of a key that are paused by themselves.
func pausedOf(slot slotstore.Reader, key []byte) (paused []*entry, err error) {
	from := keyed(entryPart, key)
	for stored, err := range slot.Range(from, after(from)) {
		e := new(entry)
		if err == nil {
			err = json.Unmarshal(stored.Value, e)
		}
		if err != nil {
			return nil, err
		} else if e.IsPaused {
			paused = append(paused, e)
		}
	}
	return paused, nil
}

package alarms

import (
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// entry is an alarm as it is stored.
type entry struct {
	api.Alarm
	// Order is the number of the record that scheduled the alarm. It identifies the alarm, and decides which of two alarms with the
	// same time comes first.
	Order uint64 `json:"order"`
	// Accepted is when the alarm was scheduled, if it was due before that. Its lateness counts from then.
	Accepted time.Time `json:"accepted,omitzero"`
	// Start is when an alarm that repeats was first due. Its intervals count from then.
	Start time.Time `json:"start,omitzero"`
	// Next takes the place of this alarm when it has succeeded or is dead. The service has scheduled it while this one was being sent.
	// If it replaced this one at once, a failure before the response would lose what the service has written for this one.
	Next *entry `json:"next,omitempty"`
	// IsPaused says that a restore has brought the alarm back, which may have been sent since. It is in no list of those that are due.
	IsPaused bool `json:"paused,omitempty"`
}

// change is what a record changes in a slot. It must depend on nothing but the record and what is stored.
type change struct {
	stored slotstore.Reader
	batch  slotstore.Batch
	totals totals
	err    error // of the store

	key     []byte
	info    keyInfo
	wasKey  keyInfo
	removed map[string]bool // keys in waitingPart that are deleted
	added   moment          // earliest time of the alarms that are added
}

// apply changes what the record says. refused is the result if that is not possible; then nothing changes.
func (c *change) apply(r record, order uint64) (result any, refused error) {
	if r.Do == opMark {
		c.changeMarks(r.Marks)
		return nil, nil
	}
	if r.Key == nil {
		c.totals.paused = r.Do == opPause
		return nil, nil
	}
	c.openKey(r.Key)
	if c.err != nil {
		return nil, nil
	}
	switch r.Do {
	case opPause:
		c.pauseKey(true)
	case opResume:
		c.pauseKey(false)
		c.resumeRestored()
	case opResumeRestored:
		c.resumeRestored()
	case opDeleteKey:
		result = c.deleteKey()
	case opReplace, opAdd:
		c.install(r)
	case opPut:
		result, refused = c.put(r, order)
	default:
		refused = c.changeAlarm(r, order)
	}
	c.closeKey()
	return result, refused
}

func (c *change) openKey(key []byte) {
	c.key, c.removed = key, make(map[string]bool)
	raw, err := c.stored.Get(keyed(keyPart, key))
	if err == nil {
		c.info, err = readKeyInfo(raw)
	}
	if !errors.Is(err, slotstore.ErrAbsent) {
		c.keep(err)
	}
	c.wasKey = c.info
}

func (c *change) keep(err error) {
	if c.err == nil {
		c.err = err
	}
}

func (c *change) pauseKey(paused bool) {
	if c.info.paused == paused {
		return
	}
	c.info.paused = paused
	if paused {
		c.totals.pausedKeys++
	} else {
		c.totals.pausedKeys--
	}
}

// put schedules an alarm. If the one of that name has the order in the record, the new one follows it. put reports whether the key had none of
// that name.
func (c *change) put(r record, order uint64) (isNew any, refused error) {
	e := entry{Alarm: *r.Alarm, Order: order, Accepted: r.Accepted}
	e.Status, e.Failures, e.Error = api.AlarmWaiting, 0, ""
	if e.Repeats() {
		e.Start = e.At
	}
	old, err := readEntry(c.stored, c.key, e.Name)
	switch {
	case err == nil && r.Continues && e.hasScheduleOf(&old) && !old.IsPaused:
		c.remove(&old)
		e.continues(&old)
	case err == nil:
		c.remove(&old)
		e.Order = max(e.Order, old.Order+1) // the old one may be from a backup, after more records than this log has
		if old.Order == r.Order {
			next := e
			e = old
			e.Next = &next
		}
	case !errors.Is(err, slotstore.ErrAbsent):
		c.keep(err)
	case c.info.waiting+c.info.dead >= api.AlarmsPerKeyMax:
		return nil, api.NewProblem(api.CodeTooManyAlarms, "the key has %d alarms", api.AlarmsPerKeyMax)
	}
	c.add(&e)
	return err != nil, nil
}

// changeAlarm changes or deletes an alarm that is there.
func (c *change) changeAlarm(r record, order uint64) (refused error) {
	e, err := readEntry(c.stored, c.key, r.Name)
	switch {
	case errors.Is(err, slotstore.ErrAbsent):
		return ErrAbsent
	case err != nil:
		c.keep(err)
		return nil
	case r.Order != 0 && r.Order != e.Order:
		return nil // another one has taken its place
	}
	c.remove(&e)
	switch r.Do {
	case opReplay:
		e.At, e.Status, e.Failures, e.Error, e.IsPaused = r.At, api.AlarmWaiting, 0, "", false
	case opFailed:
		e.At, e.Status, e.Error = r.At, api.AlarmFailing, r.Error
		if e.Failures++; e.Failures >= e.Attempts && !e.Repeats() {
			e.Status = api.AlarmDead
		}
	}
	switch {
	case e.Next != nil && (r.Do == opDone || r.Do == opFailed && e.Failures >= e.Attempts):
		e = *e.Next
	case r.Do == opDone && e.Repeats():
		e.At, e.Order, e.Accepted = r.At, max(order, e.Order+1), time.Time{}
		e.Status, e.Failures, e.Error = api.AlarmWaiting, 0, ""
	case r.Do == opDelete || r.Do == opDone:
		c.batch.Delete(entryKey(c.key, e.Name))
		return nil
	}
	c.add(&e)
	return nil
}

// remove removes an alarm from all places but its own.
func (c *change) remove(e *entry) {
	if e.IsPaused {
		c.totals.pausedKeys--
	}
	if e.Status == api.AlarmDead {
		c.info.dead--
		c.totals.dead--
	} else {
		waiting := waitingKey(c.key, e)
		c.removed[string(waiting)] = true
		c.batch.Delete(waiting)
		c.info.waiting--
		c.totals.waiting--
	}
	if e.Status != api.AlarmWaiting {
		c.batch.Delete(troubleKey(c.key, e))
	}
	if e.Status == api.AlarmFailing {
		c.totals.failing--
	}
}

// add stores an alarm.
func (c *change) add(e *entry) {
	raw, err := json.Marshal(e)
	c.keep(err)
	c.batch.Set(entryKey(c.key, e.Name), raw)
	if e.Status == api.AlarmDead {
		c.info.dead++
		c.totals.dead++
	} else if e.IsPaused {
		c.info.waiting++
		c.totals.waiting++
		c.totals.pausedKeys++
	} else {
		c.batch.Set(waitingKey(c.key, e))
		c.info.waiting++
		c.totals.waiting++
		if at := momentOf(e.At); c.added == 0 || at < c.added {
			c.added = at
		}
	}
	if e.Status != api.AlarmWaiting {
		c.batch.Set(troubleKey(c.key, e))
	}
	if e.Status == api.AlarmFailing {
		c.totals.failing++
	}
}

// closeKey stores what has changed of the key, and when its first alarm is due.
func (c *change) closeKey() {
	c.info.first = 0
	if !c.info.paused && c.info.waiting > 0 {
		c.info.first = c.firstWaiting()
	}
	if c.info == c.wasKey || c.err != nil {
		return
	}
	if was, is := c.firstKeys(); was != is {
		if was != "" {
			c.batch.Delete([]byte(was))
		}
		if is != "" {
			c.batch.Set([]byte(is))
		}
	}
	if c.info == (keyInfo{}) {
		c.batch.Delete(keyed(keyPart, c.key))
	} else {
		c.batch.Set(keyed(keyPart, c.key), c.info.append(nil))
	}
}

// firstKeys returns the database keys of the key in firstPart: as it was, and as it will be. They are empty if there is none.
func (c *change) firstKeys() (was, is string) {
	return c.wasKey.firstKey(c.key), c.info.firstKey(c.key)
}

// firstWaiting returns the earliest time of the key's alarms as they will be. Before the one that was the first, there are only deleted ones.
func (c *change) firstWaiting() moment {
	from := keyed(waitingPart, c.key)
	for stored, err := range c.stored.Range(c.wasKey.first.append(slices.Clone(from)), after(from)) {
		if err != nil {
			c.keep(err)
			break
		}
		if c.removed[string(stored.Key)] {
			continue
		}
		if at := readMoment(stored.Key[len(from):]); c.added == 0 || at < c.added {
			return at
		}
		break
	}
	return c.added
}

// readEntry returns an alarm, or slotstore.ErrAbsent.
func readEntry(from slotstore.Reader, key []byte, name string) (e entry, err error) {
	raw, err := from.Get(entryKey(key, name))
	if err == nil {
		err = json.Unmarshal(raw, &e)
	}
	return e, err
}

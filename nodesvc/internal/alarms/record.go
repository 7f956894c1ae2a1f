package alarms

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/stead-io/stead/api"
)

// operation says what a record does. The names are in logs: never change them.
type operation string

const (
	opPut    operation = "put"    // schedules an alarm, in place of one of the same name
	opDelete operation = "delete" // deletes an alarm
	opDone   operation = "done"   // an attempt has succeeded: deletes the alarm, unless it repeats
	opFailed operation = "failed" // an attempt has failed: the alarm waits for the next one, or is dead
	opReplay operation = "replay" // a dead or failing alarm is sent at once, with all of its attempts
	opPause  operation = "pause"  // no alarm of the key is sent; without a key, none of the slot
	opResume operation = "resume"

	opDeleteKey operation = "delete-key" // deletes all alarms of a key
	opMark      operation = "mark"       // changes the marks of a job

	opReplace        operation = "replace"         // replaces the alarms and the pause of a key, see Install
	opResumeRestored operation = "resume-restored" // resumes the alarms that InstallPaused has paused, but not their key
	opAdd            operation = "add"             // adds those for which the record before had no room
)

// record is an instruction to change the alarms of a slot.
type record struct {
	Do   operation `json:"do"`
	Key  []byte    `json:"key,omitempty"`
	Name string    `json:"name,omitempty"`
	// Order identifies the alarm that done and failed are about. If another one has its name by now, they do nothing. With put, it
	// is the alarm that is being sent, see entry.Next.
	Order    uint64     `json:"order,omitempty"`
	Alarm    *api.Alarm `json:"alarm,omitempty"`   // to put
	Accepted time.Time  `json:"accepted,omitzero"` // see entry
	At       time.Time  `json:"at,omitzero"`       // when the alarm is due then
	Error    string     `json:"error,omitempty"`   // why the attempt has failed
	// Continues says that the alarm to put repeats, and was given no time: see entry.continues.
	Continues bool `json:"continues,omitempty"`

	Marks *markChange `json:"marks,omitempty"`

	Entries []*entry `json:"entries,omitempty"` // to install
	Paused  bool     `json:"paused,omitempty"`
}

// encode returns the record as it is in the log.
func (r record) encode() []byte {
	raw, err := json.Marshal(r)
	if err != nil {
		panic(err) // no field can fail
	}
	return raw
}

func decodeRecord(raw []byte) (r record, err error) {
	if err = json.Unmarshal(raw, &r); err == nil && r.Do == opPut && r.Alarm == nil {
		err = fmt.Errorf("%s without an alarm", r.Do)
	}
	if err == nil && r.Do == opMark && r.Marks == nil {
		err = fmt.Errorf("%s without marks", r.Do)
	}
	return r, err
}

// Put returns the record that schedules an alarm, which must be normalized.
func Put(key []byte, alarm api.Alarm, now time.Time) []byte {
	return putRecord(key, alarm, now).encode()
}

func putRecord(key []byte, alarm api.Alarm, now time.Time) record {
	r := record{Do: opPut, Key: key, Alarm: &alarm}
	if alarm.Repeats() {
		r.Continues, alarm.At = alarm.At.IsZero(), firstRound(alarm, now)
	}
	if alarm.At.Before(now) {
		r.Accepted = api.RoundAlarmTime(now)
	}
	return r
}

// Delete returns the record that deletes an alarm. The result is ErrAbsent if there is none.
func Delete(key []byte, name string) []byte {
	return record{Do: opDelete, Key: key, Name: name}.encode()
}

// Replay returns the record that makes a dead or failing alarm due at a time, with all of its attempts.
func Replay(key []byte, name string, at time.Time) []byte {
	return record{Do: opReplay, Key: key, Name: name, At: api.RoundAlarmTime(at)}.encode()
}

// Pause returns the record that stops or resumes the alarms of a key, or those of the slot if key is nil.
func Pause(key []byte, paused bool) []byte {
	if paused {
		return record{Do: opPause, Key: key}.encode()
	}
	return record{Do: opResume, Key: key}.encode()
}

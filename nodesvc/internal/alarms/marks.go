package alarms

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"iter"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// Job identifies a job in marks and records.
type Job struct {
	ID    api.JobID `json:"id"`
	Token uint64    `json:"token"`
}

const jobSize = 8 + 8

// prefix returns the beginning of the database keys of a job's marks.
func (j Job) prefix() []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte{markPart}, uint64(j.ID)), j.Token)
}

func (j Job) markKey(key []byte) []byte { return append(j.prefix(), key...) }

// MarkStatus says how far a job is with a key. The values are stored: never change them.
type MarkStatus uint8

// Statuses of marks.
const (
	MarkToDo   MarkStatus = 1
	MarkDone   MarkStatus = 2
	MarkFailed MarkStatus = 3
)

// Mark is what a job has done with a key.
type Mark struct {
	Status MarkStatus `json:"is,omitempty"`
	Pass   uint32     `json:"pass,omitempty"`  // of the job, when the mark was written
	Tries  int        `json:"tries,omitempty"` // how often the request may have been sent without a response
	// MayCreate says that the key was listed while it had no state. Other keys get no request once their state is gone.
	MayCreate bool `json:"may_create,omitempty"`

	// Restores says that the job restores the key, so a restore leaves the mark as it is.
	Restores bool `json:"restores,omitempty"`
	// A failure has these.
	HTTPStatus int    `json:"status,omitempty"`
	Response   string `json:"response,omitempty"`
	Time       int64  `json:"time,omitempty"` // in milliseconds since 1970
}

// KeyMark is a key with its mark.
type KeyMark struct {
	Key []byte `json:"key"`
	Mark
	// IsNew says that the key gets the mark only if it has none. Otherwise it gets it only in place of one: so no outcome of a key is
	// stored after DeleteKey.
	IsNew bool `json:"new,omitempty"`
}

// markChange is the part of a record that changes marks.
type markChange struct {
	Job   Job       `json:"job"`
	Marks []KeyMark `json:"marks,omitempty"`
	Sweep *Sweep    `json:"sweep,omitempty"`
}

// Sweep selects marks of a job to delete.
type Sweep struct {
	All    bool   `json:"all,omitempty"`
	Before uint32 `json:"before,omitempty"` // those of earlier passes, except for failures
}

// Selects reports whether the sweep deletes a mark.
func (s Sweep) Selects(m Mark) bool { return s.All || m.Pass < s.Before && m.Status != MarkFailed }

// SetMarks returns the record that changes the marks of distinct keys. A mark without a status is deleted.
func SetMarks(job Job, marks []KeyMark) []byte {
	return record{Do: opMark, Marks: &markChange{Job: job, Marks: marks}}.encode()
}

// SweepMarks returns the record that deletes marks of a job.
func SweepMarks(job Job, sweep Sweep) []byte {
	return record{Do: opMark, Marks: &markChange{Job: job, Sweep: &sweep}}.encode()
}

// changeMarks applies a record of marks.
func (c *change) changeMarks(m *markChange) {
	deleted, isAnySet := make(map[string]bool), false
	for _, mark := range m.Marks {
		key := m.Job.markKey(mark.Key)
		switch {
		case c.has(key) == mark.IsNew:
		case mark.Status == 0:
			deleted[string(key)] = true
		default:
			raw, err := json.Marshal(mark.Mark)
			c.keep(err)
			c.batch.Set(key, raw)
			isAnySet = true
		}
	}
	if m.Sweep != nil {
		for mark, err := range marksOf(c.stored, m.Job, nil) {
			if c.keep(err); err == nil && m.Sweep.Selects(mark.Mark) {
				deleted[string(m.Job.markKey(mark.Key))] = true
			}
		}
	}
	c.deleteMarks(deleted)
	c.totals.hasMarks = c.totals.hasMarks || isAnySet
}

// deleteKeyMarks deletes the marks that any job has for the key.
func (c *change) deleteKeyMarks() {
	jobs, err := jobsOf(c.stored)
	c.keep(err)
	deleted := make(map[string]bool)
	for _, job := range jobs {
		if key := job.markKey(c.key); c.has(key) {
			deleted[string(key)] = true
		}
	}
	c.deleteMarks(deleted)
}

// deleteMarks deletes marks by their database keys, and finds out whether any is left.
func (c *change) deleteMarks(keys map[string]bool) {
	if len(keys) == 0 {
		return
	}
	for key := range keys {
		c.batch.Delete([]byte(key))
	}
	c.totals.hasMarks = false
	for stored, err := range c.stored.Range([]byte{markPart}, []byte{markPart + 1}) {
		if c.keep(err); !keys[string(stored.Key)] {
			c.totals.hasMarks = true
			return
		}
	}
}

func (c *change) has(key []byte) bool {
	err := c.stored.Read(key, func([]byte) error { return nil })
	if !errors.Is(err, ErrAbsent) {
		c.keep(err)
	}
	return err == nil
}

// Marks yields a job's marks in a slot, in the order of their keys: those that follow a key, or all if it is nil.
func (s *Store) Marks(slot api.Slot, job Job, afterKey []byte) iter.Seq2[KeyMark, error] {
	if !s.known.info(slot).totals.hasMarks {
		return func(func(KeyMark, error) bool) {}
	}
	return marksOf(s.slots().Slot(slot), job, afterKey)
}

func marksOf(slot slotstore.Reader, job Job, afterKey []byte) iter.Seq2[KeyMark, error] {
	return func(yield func(KeyMark, error) bool) {
		for stored, err := range slot.Range(append(job.markKey(afterKey), 0), after(job.prefix())) {
			var mark KeyMark
			if err == nil {
				mark.Key, err = bytes.Clone(stored.Key[1+jobSize:]), json.Unmarshal(stored.Value, &mark.Mark)
			}
			if !yield(mark, err) || err != nil {
				return
			}
		}
	}
}

// HasMark reports whether a job has a mark for a key.
func (s *Store) HasMark(slot api.Slot, job Job, key []byte) (bool, error) {
	if !s.known.info(slot).totals.hasMarks {
		return false, nil
	}
	c := change{stored: s.slots().Slot(slot)}
	found := c.has(job.markKey(key))
	return found, c.err
}

// MarkOf returns the mark that a job has for a key. It has no status if there is none.
func (s *Store) MarkOf(slot api.Slot, job Job, key []byte) (mark Mark, err error) {
	err = s.slots().Slot(slot).Read(job.markKey(key), func(raw []byte) error { return json.Unmarshal(raw, &mark) })
	if errors.Is(err, ErrAbsent) {
		err = nil
	}
	return mark, err
}

// Jobs returns the jobs that have marks in a slot.
func (s *Store) Jobs(slot api.Slot) ([]Job, error) {
	if !s.known.info(slot).totals.hasMarks {
		return nil, nil
	}
	return jobsOf(s.slots().Slot(slot))
}

func jobsOf(slot slotstore.Reader) (jobs []Job, err error) {
	for from := []byte{markPart}; ; from = after(jobs[len(jobs)-1].prefix()) {
		known := len(jobs)
		for stored, err := range slot.Range(from, []byte{markPart + 1}) {
			if err != nil {
				return nil, err
			}
			jobs = append(jobs, Job{api.JobID(binary.BigEndian.Uint64(stored.Key[1:])), binary.BigEndian.Uint64(stored.Key[9:])})
			break
		}
		if len(jobs) == known {
			return jobs, nil
		}
	}
}

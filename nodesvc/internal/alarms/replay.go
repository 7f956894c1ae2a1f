package alarms

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"iter"

	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// KeyOfRecord returns the key whose alarms a record changes. ok is false for the marks of jobs and the pause of a slot.
func KeyOfRecord(raw []byte) (key []byte, ok bool) {
	var r struct {
		Key []byte `json:"key"`
	}
	if json.Unmarshal(raw, &r) != nil || len(r.Key) == 0 {
		return nil, false
	}
	return r.Key, true
}

// Logged is a record with its number in the log, from which an alarm takes its order.
type Logged struct {
	Seq    ownership.Seq
	Record []byte
}

// Replay applies the records of a key to its image, which may be nil, and writes the image that results. exists is false if there is
// none. It works in slot 0 of a Store that has no other purpose, so calls must not overlap.
func (s *Store) Replay(key []byte, image io.Reader, records iter.Seq2[Logged, error], to io.Writer) (exists bool, err error) {
	apply := func(seq ownership.Seq, record []byte) error {
		// The live store has refused the same records.
		if _, err := s.Apply(0, replication.AlarmsPosition{Applied: max(seq, 1)}, record); errors.Is(err, replication.ErrBroken) {
			return err
		}
		return nil
	}
	for record, err := range Install(key, image, false) {
		if err == nil {
			err = apply(0, record)
		}
		if err != nil {
			return false, err
		}
	}
	for logged, err := range records {
		if err == nil {
			err = apply(logged.Seq, logged.Record)
		}
		if err != nil {
			return false, err
		}
	}
	view, err := s.ViewKey(0, key)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	_, err = view.WriteTo(to)
	return true, errors.Join(err, view.Close())
}

package alarms

import (
	"encoding/json"
	"errors"
	"io"
	"iter"

	"github.com/stead-io/stead/api"
)

// installBatch is how many bytes of requests a record of Install has, give or take one alarm.
const installBatch = 256 << 10

// Install yields the records that replace the alarms of a key by an image, or by none if image is nil. The alarms keep their times,
// schedules and failures, and the marks of jobs stay. The key is paused if it was in the image, or if paused is set and it gets an alarm.
//
// The first record deletes the old alarms. Only a large image needs more: if they are not all applied, the key lacks some alarms until
// Install is repeated.
func Install(key []byte, image io.Reader, paused bool) iter.Seq2[[]byte, error] {
	return InstallEdited(key, image, paused, nil)
}

// InstallEdited is Install with a function that may change the request of each alarm, for example to address another key.
func InstallEdited(key []byte, image io.Reader, paused bool, edit func(*api.Alarm) error) iter.Seq2[[]byte, error] {
	return install(key, image, paused, func(e *entry) (err error) {
		for ; e != nil && edit != nil && err == nil; e = e.Next {
			err = edit(&e.Alarm)
		}
		return err
	})
}

func install(key []byte, image io.Reader, paused bool, edit func(*entry) error) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		from, err := ReadImage(image)
		if err == nil && (len(key) == 0 || len(key) > api.KeyLengthMax) {
			err = api.NewProblem(api.CodeBadKey, "a key has 1 to %d bytes, not %d", api.KeyLengthMax, len(key))
		}
		if err != nil {
			yield(nil, err)
			return
		}
		r, size := record{Do: opReplace, Key: key, Paused: from.Paused || paused && from.Count > 0}, 0
		for e, err := range from.entries() {
			if err == nil {
				err = edit(e)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if size >= installBatch {
				if !yield(r.encode(), nil) {
					return
				}
				r, size = record{Do: opAdd, Key: key}, 0
			}
			raw, _ := json.Marshal(e) // it was decoded
			r.Entries, size = append(r.Entries, e), size+len(raw)
		}
		yield(r.encode(), nil)
	}
}

// install applies a record of Install.
func (c *change) install(r record) {
	if r.Do == opReplace {
		c.deleteAlarms()
		c.pauseKey(r.Paused)
	}
	for _, e := range r.Entries {
		if r.Do == opAdd {
			if _, err := readEntry(c.stored, c.key, e.Name); !errors.Is(err, ErrAbsent) {
				c.keep(err)
				continue // it was scheduled after the first record, so it is newer
			}
		}
		c.add(e)
	}
}

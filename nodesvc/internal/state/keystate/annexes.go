package keystate

import (
	"errors"
	"io/fs"
	"iter"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/annexkey"
)

// DeleteAnnex yields the records that delete the usage or the log of a key, if it has one. name is the key of that value.
func (s *Store) DeleteAnnex(slot api.Slot, name []byte) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		switch _, err := s.Value(slot, name); {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil || annexkey.Log.Has(name):
			yield(ValueRecord(name, nil), err)
		default:
			s.Install(slot, name, nil)(yield) // a rebuild has given it a stamp
		}
	}
}

// ViewValues returns a function that calls do for the values whose keys have a prefix, as they are now. The caller calls end.
func (s *Store) ViewValues(slot api.Slot, prefix []byte) (each func(do func(key, value []byte) error) error, end func(), err error) {
	view, err := s.OpenView(slot)
	each = func(do func(key, value []byte) error) error {
		for entry, err := range view.Range(valueKey(prefix), after(valueKey(prefix))) {
			var value []byte
			if err == nil {
				value, err = unpackValue(entry.Value)
			}
			if err == nil {
				err = do(append([]byte(nil), entry.Key[1:]...), value)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
	return each, func() { _ = view.Close() }, err // it has only read
}

package alarms

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// imageHead begins an image, which has the alarms of a key and names neither the key nor its slot. An image is lines of JSON: the head,
// and then each entry in the order of the names. Equal alarms have equal images. Archives keep images: never change the format.
type imageHead struct {
	Form   int  `json:"stead_alarms"`
	Count  int  `json:"count"`
	Paused bool `json:"paused,omitempty"`
}

const imageForm = 1

var errImage = errors.New("the image of the alarms is damaged, or one of another version")

// KeysOf yields the keys of a slot that have alarms or are paused. The caller may keep them.
func (s *Store) KeysOf(slot api.Slot) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		slots := s.slots()
		if slots == nil {
			return
		}
		for stored, err := range slots.Slot(slot).Range([]byte{keyPart}, []byte{keyPart + 1}) {
			var key []byte
			if err == nil {
				key, _, err = cutKey(stored.Key[1:])
			}
			if !yield(bytes.Clone(key), err) || err != nil {
				return
			}
		}
	}
}

// ViewKey returns the alarms of a key as they are now. Its WriteTo writes an image, which has all that later records of the key depend
// on. The error is fs.ErrNotExist if the key has no alarm and is not paused.
func (s *Store) ViewKey(slot api.Slot, key []byte) (replication.View, error) {
	slots := s.slots()
	if slots == nil {
		return nil, fs.ErrNotExist
	}
	view, err := slots.OpenView(slot)
	if err != nil {
		return nil, err
	}
	info, err := readInfo(view, key)
	if err == nil && info == (keyInfo{}) {
		err = fs.ErrNotExist
	}
	if err != nil {
		_ = view.Close() // it has only read
		return nil, err
	}
	return &keyView{View: view, entries: keyed(entryPart, key), info: info}, nil
}

// keyView is the alarms of a key at one moment.
type keyView struct {
	slotstore.View
	entries []byte // what their database keys begin with
	info    keyInfo
}

// WriteTo writes the image. It encodes each entry again, because another version may have stored it.
func (v *keyView) WriteTo(w io.Writer) (written int64, err error) {
	writeLine := func(value any) error {
		line, err := json.Marshal(value)
		if err != nil {
			return err
		}
		count, err := w.Write(append(line, '\n'))
		written += int64(count)
		return err
	}
	if err := writeLine(imageHead{Form: imageForm, Count: int(v.info.waiting + v.info.dead), Paused: v.info.paused}); err != nil {
		return written, err
	}
	for stored, err := range v.Range(v.entries, after(v.entries)) {
		var e entry
		if err == nil {
			err = json.Unmarshal(stored.Value, &e)
		}
		if err == nil {
			err = writeLine(e)
		}
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// Image reads what the view of a key has written.
type Image struct {
	Count  int  // of its alarms
	Paused bool // an operator had paused the key

	in *json.Decoder
}

// ReadImage reads the beginning of an image. A nil reader is an image without alarms.
func ReadImage(r io.Reader) (*Image, error) {
	if r == nil {
		return &Image{}, nil
	}
	var head imageHead
	in := json.NewDecoder(r)
	if err := in.Decode(&head); err != nil {
		return nil, fmt.Errorf("cannot read the image of the alarms: %w", err)
	}
	if head.Form != imageForm || head.Count < 0 {
		return nil, errImage
	}
	return &Image{Count: head.Count, Paused: head.Paused, in: in}, nil
}

// Alarms reads the rest of the image, and yields its alarms as operators see them.
func (i *Image) Alarms() iter.Seq2[api.Alarm, error] {
	return func(yield func(api.Alarm, error) bool) {
		for e, err := range i.entries() {
			if !yield(e.latest().shown(i.Paused, e.latest().At), err) {
				return
			}
		}
	}
}

// entries reads the image to its end. Nothing follows an error.
func (i *Image) entries() iter.Seq2[*entry, error] {
	return func(yield func(*entry, error) bool) {
		last := ""
		for range i.Count {
			e := new(entry)
			err := i.in.Decode(e)
			if err != nil {
				err = fmt.Errorf("cannot read the image of the alarms: %w", err)
			} else if e.Name <= last || len(e.Name) > api.AlarmNameMax {
				err = errImage
			}
			if last = e.Name; !yield(e, err) || err != nil {
				return
			}
		}
		if i.in == nil {
			return
		}
		if _, err := i.in.Token(); err != io.EOF {
			yield(new(entry), errors.Join(errImage, err))
		}
	}
}
